// Command moduleproxy writes one version of a module to a directory in the layout of a module proxy, so
// that the go command can fetch an unpublished version with GOPROXY=file://DIRECTORY. It prints the
// version's go.sum lines.
//
//	moduleproxy REPOSITORY REVISION MODULE-FOLDER VERSION DIRECTORY
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/zip"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "proxy:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 5 {
		return errors.New("usage: proxy REPOSITORY REVISION MODULE-FOLDER VERSION DIRECTORY")
	}
	repository, revision, folder, number, directory := args[0], args[1], args[2], args[3], args[4]
	goMod, err := exec.Command("git", "-C", repository, "show", revision+":"+filepath.ToSlash(filepath.Join(folder, "go.mod"))).Output()
	if err != nil {
		return fmt.Errorf("reading go.mod of %q in %s: %w", folder, revision, err)
	}
	version := module.Version{Path: modfile.ModulePath(goMod), Version: number}
	if err := module.Check(version.Path, version.Version); err != nil {
		return err // includes v2 and later, which need a path suffix such as /v2
	}
	escaped, err := module.EscapePath(version.Path)
	if err != nil {
		return err
	}
	directory = filepath.Join(directory, escaped, "@v")
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	file := filepath.Join(directory, number)
	if err := writeZip(file+".zip", version, repository, revision, strings.TrimPrefix(folder, ".")); err != nil {
		return err
	}
	info, err := json.Marshal(map[string]string{"Version": number})
	if err != nil {
		return err
	}
	for name, content := range map[string][]byte{file + ".mod": goMod, file + ".info": info, filepath.Join(directory, "list"): []byte(number + "\n")} {
		if err := os.WriteFile(name, content, 0o644); err != nil {
			return err
		}
	}
	return printSums(version, file)
}

func writeZip(name string, version module.Version, repository, revision, folder string) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(zip.CreateFromVCS(file, version, repository, revision, folder), file.Close())
}

func printSums(version module.Version, file string) error {
	whole, err := dirhash.HashZip(file+".zip", dirhash.Hash1)
	if err != nil {
		return err
	}
	goMod, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) { return os.Open(file + ".mod") })
	if err != nil {
		return err
	}
	fmt.Printf("%s %s %s\n%s %s/go.mod %s\n", version.Path, version.Version, whole, version.Path, version.Version, goMod)
	return nil
}
