package stores

import (
	"net/url"
	"strings"
	"testing"
)

func TestURLWithAnotherReadingIsNotEscaped(t *testing.T) {
	t.Parallel()
	for _, rawURL := range []string{
		"postgres://db:5432/jobs@eu",
		"postgres://[::1]/jobs@eu",
		"postgres://db:$PORT/jobs?password=P@ss",
		"postgres://app:a/b@c?d_e=f@db/jobs",
		"redis+sentinel://a:port/main?sentinel_password=P@ss",
		"redis://:pw@cache?client_name=a@b",
		"unix://localhost:/run/redis@main/socket",
	} {
		if got := escapePassword(rawURL); got != rawURL {
			t.Errorf("got %s, want %s", got, rawURL)
		}
	}
}

// A URL is escaped several times on its way to a client. If it already has a valid login and a valid
// host, both must stay the same.
func FuzzEscapePassword(f *testing.F) {
	for _, rest := range []string{"app:a/b+c=@db/0", ":50%@db", "app:P@s%2Fs!@db:1/x", "app:pw@db/a@b", "db:1?user=a@b"} {
		f.Add(rest)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		escaped := escapePassword("mysql://" + rest)
		if again := escapePassword(escaped); again != escaped {
			t.Errorf("got %q from escaping %q again, want no change", again, escaped)
		}
		want, err := url.Parse("mysql://" + rest)
		if err != nil || (want.User == nil && strings.Contains(rest, "@")) {
			return
		}
		if got, err := url.Parse(escaped); err != nil || got.String() != want.String() {
			t.Errorf("got %v and error %v, want %v", got, err, want)
		}
	})
}
