package stores

import (
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

var directoryURLs = []struct {
	url, dir string
	err      error
}{
	{"file:///var/lib/leader", "/var/lib/leader", nil},
	{"FILE:///var/lib/leader/", "/var/lib/leader", nil},
	{"file:/var/lib/leader", "/var/lib/leader", nil},
	{"file://localhost/var/lib/leader", "/var/lib/leader", nil},
	{"file:///my files/a+b#1", "/my files/a+b#1", nil},
	{"file:///my%20files/100%25%3F", "/my files/100%?", nil},
	{"file:///home/ann@example.com/leader", "/home/ann@example.com/leader", nil},
	{"file://", "", errRelativeDirectory},
	{"file:state", "", errRelativeDirectory},
	{"file://./state", "", errRelativeDirectory},
	{"file://~/state", "", errRelativeDirectory},
	{"file://var/lib/leader", "", errRelativeDirectory},
	{"file://localhost2/leader", "", errRelativeDirectory},
	{"file:///100%", "", errDirectoryURL},
	{"file:///a%00", "", errDirectoryURL},
	{"file:///leader?mode=0700", "", errDirectoryURL},
}

func TestDirectoryURLs(t *testing.T) {
	for _, test := range directoryURLs {
		location := Location{URL: test.url}
		if _, err := location.Open(); !errors.Is(err, test.err) {
			t.Errorf("Open of %s: got error %v, want %v", test.url, err, test.err)
		}
		if got := location.Name(); test.err == nil && got != test.dir {
			t.Errorf("%s names the directory %q, want %q", test.url, got, test.dir)
		}
	}
}

func TestDirectoryRejectsTheFlagsOfServers(t *testing.T) {
	for flag, location := range map[string]Location{
		"--password-file": {Credentials: &Credentials{PasswordFile: "password"}},
		"--tls-":          {TLS: TLSFiles{CA: "ca.pem"}},
		"--replica-acks":  {ReplicaAcks: 1},
	} {
		location.URL = "file:///var/lib/leader"
		if _, err := location.Open(); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("got error %v, want one that names %s", err, flag)
		}
	}
}

func FuzzDirectoryURL(f *testing.F) {
	for _, test := range directoryURLs {
		f.Add(test.url)
	}
	f.Fuzz(func(t *testing.T, text string) {
		dir, err := directoryOf(text)
		if err != nil {
			return
		}
		escaped := (&url.URL{Scheme: "file", Path: dir}).String()
		if again, err := directoryOf(escaped); !filepath.IsAbs(dir) || again != dir {
			t.Errorf("%q names %q, and %q names %q (error %v); want the same absolute path", text, dir, escaped, again, err)
		}
	})
}
