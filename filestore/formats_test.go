//go:build linux || darwin || windows

package filestore

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
)

// In an example, each file starts with a line that has "==", its name and its modification time.
func TestStoredFormats(t *testing.T) {
	t.Parallel()
	formats.Election(t, "files.txt", func(t *testing.T) formats.Server {
		dir := fastDir(t)
		save := func() []byte {
			names, err := filepath.Glob(filepath.Join(dir, "*", "*"))
			must.Succeed(t, err)
			var dump []byte
			for _, name := range names {
				text, err := os.ReadFile(name)
				must.Succeed(t, err)
				info, err := os.Stat(name)
				must.Succeed(t, err)
				dump = fmt.Appendf(dump, "== %s %s\n%s\n", name[len(dir)+1:], info.ModTime().UTC().Format(time.RFC3339), text)
			}
			return regexp.MustCompile(`"Clock":"[^"]*"`).ReplaceAll(dump, []byte(`"Clock":"an earlier boot"`))
		}
		load := func(dump []byte) {
			for _, file := range strings.Split(string(dump), "== ")[1:] {
				header, text, _ := strings.Cut(strings.TrimSuffix(file, "\n"), "\n")
				name, modified, _ := strings.Cut(header, " ")
				var kind any = new(stored)
				if strings.Contains(name, "/"+memberPrefix) {
					kind = new(member)
				}
				for line := range strings.Lines(text) {
					formats.Rewrite(t, []byte(line), kind)
					kind = new(storedEvent)
				}
				at, err := time.Parse(time.RFC3339, modified)
				must.Succeed(t, err)
				name = filepath.Join(dir, name)
				must.Succeed(t, os.MkdirAll(filepath.Dir(name), 0o700))
				must.Succeed(t, os.WriteFile(name, []byte(text), 0o600))
				must.Succeed(t, os.Chtimes(name, at, at))
			}
		}
		return formats.Server{Store: New(dir), Save: save, Load: load, ListsFollowers: true}
	})
}
