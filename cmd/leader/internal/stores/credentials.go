package stores

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Credentials names the files that supply the user and password for each new connection. All stores
// that a process opens share one Credentials, so they share the values that were last read
// successfully, and warn only once if a file becomes unreadable.
type Credentials struct {
	PasswordFile         string // --password-file, or ""
	SentinelPasswordFile string // --sentinel-password-file, or ""
	SettingsFile         string // the config file, if the URL came from it

	// ReadURL returns the store URL in a config file. It is required if SettingsFile is set.
	ReadURL func(settingsFile string) (string, error) `json:"-"`

	// These are the last good contents of the files. They are exported only so that they can be
	// passed to the guardian as JSON.
	LastPassword, LastSentinelPassword, LastURL lastGood[string]
}

func (l Location) hasPasswordFile() bool {
	return l.Credentials != nil && l.Credentials.PasswordFile != ""
}

// checkPasswordFile validates --password-file. It returns an error if the URL also contains a
// password, or if the file is unusable and no password was read from it earlier.
func (l Location) checkPasswordFile() error {
	if !l.hasPasswordFile() {
		return nil
	}
	if splitURL(l.URL).hasPassword() {
		return errors.New(`both --password-file and the --store URL supply a password: remove the password from the URL, or pass --password-file ""`)
	}
	return loadPassword(&l.Credentials.LastPassword, "--password-file", l.Credentials.PasswordFile)
}

// loadPassword reads a password file into last, unless last already has a password.
func loadPassword(last *lastGood[string], flag, file string) error {
	if last.get() != "" {
		return nil
	}
	password, err := readPassword(flag, file)
	if err == nil {
		last.set(password)
	}
	return err
}

// login returns the user and password for a new connection. The caller must have validated the URL.
// PostgreSQL has more sources of credentials and uses reloadPostgres instead.
func (l Location) login() (user, password string) {
	userinfo, _ := splitURL(l.withCurrentLogin(l.URL)).parseUserinfo()
	password, _ = userinfo.Password()
	return userinfo.Username(), cmp.Or(l.filePassword(), password)
}

// filePassword returns the current password from --password-file, or "" if that flag is not set.
func (l Location) filePassword() string {
	if !l.hasPasswordFile() {
		return ""
	}
	return l.Credentials.LastPassword.reload(l.reloadTimeout(), func(string) (string, error) {
		return readPassword("--password-file", l.Credentials.PasswordFile)
	})
}

// withCurrentLogin rereads the store URL from the config file, and returns url with its user and
// password replaced by those in the file. The rest of url is kept, so that editing the file cannot
// move a running instance to another store. If the URL did not come from a config file, url is
// returned unchanged.
func (l Location) withCurrentLogin(url string) string {
	c := l.Credentials
	if c == nil || c.SettingsFile == "" {
		return url
	}
	current := c.LastURL.reload(l.reloadTimeout(), func(string) (string, error) {
		next, err := c.ReadURL(c.SettingsFile)
		if err != nil || next == l.URL {
			return next, err
		}
		if err := splitURL(next).checkReplaces(splitURL(l.URL)); err != nil {
			return "", fmt.Errorf("store in %s: %w", c.SettingsFile, err)
		}
		return next, nil
	})
	if current == "" || current == l.URL {
		return url
	}
	return splitURL(url).withLoginOf(splitURL(current))
}

// readPassword returns the single line of a password file without the white space around it. Its
// errors never quote the contents.
func readPassword(flag, file string) (string, error) {
	invalid := func(reason string) (string, error) { return "", fmt.Errorf("%s %s: %s", flag, file, reason) }
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() { // opening a named pipe would block
		return invalid("not a regular file; use a regular file, because the password is read again for each connection")
	}
	text, err := ReadFile(flag, file)
	if err != nil {
		return "", err
	}
	password := strings.TrimSpace(string(text))
	switch {
	case password == "":
		return invalid("the file is empty")
	case strings.ContainsAny(password, "\r\n"):
		return invalid("the file has more than one line; it must contain only the password")
	case !utf8.ValidString(password) || strings.ContainsFunc(password, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }):
		return invalid("the file is incomplete or not text; save it as UTF-8")
	}
	return password, nil
}
