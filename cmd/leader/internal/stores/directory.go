package stores

import (
	"errors"
	"net/url"
	"path/filepath"
	"strings"

	"example.com/leaderelection/filestore"
)

// Directory is a store in a local directory.
type Directory struct {
	*filestore.Store
	Path string
}

func (l Location) isDirectory() bool { return strings.HasPrefix(strings.ToLower(l.URL), "file:") }

func openDirectory(l Location) (Store, error) {
	if l.TLS != (TLSFiles{}) || l.hasPasswordFile() {
		return Store{}, errors.New("--password-file and the --tls-… flags do not apply to a file:// store: the directory's permissions control access")
	}
	dir, err := directoryOf(l.URL)
	if err != nil {
		return Store{}, err
	}
	return Store{Directory{filestore.New(dir), dir}, func() {}}, nil
}

// directoryOf returns the path in a file URL. It rejects a relative path, because instances with
// different working directories would each elect their own leader. It does not clean the path,
// because the meaning of ".." depends on symbolic links.
func directoryOf(fileURL string) (string, error) {
	scheme, path, _ := strings.Cut(fileURL, ":")
	if rest, hasHost := strings.CutPrefix(path, "//"); hasHost {
		path = strings.TrimPrefix(rest, "localhost")
	}
	if rest := strings.TrimPrefix(path, "/"); filepath.VolumeName(rest) != "" { // file:///C:/leader on Windows
		path = rest
	}
	if !strings.EqualFold(scheme, "file") || !filepath.IsAbs(path) {
		return "", errRelativeDirectory
	}
	dir, err := url.PathUnescape(path)
	if err != nil || strings.Contains(path, "?") || strings.Contains(dir, "\x00") {
		return "", errDirectoryURL
	}
	return dir, nil
}
