package jobresult

import (
	"errors"
	"io"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestOf(t *testing.T) {
	for _, test := range []struct{ message, want string }{
		{message: "panic: boom\ngoroutine 1", want: "panic: boom"},
		{message: "mail to a@b failed? code=5", want: "mail to a@b failed? code=5"},
		{message: "GET http://[::1]:80/users/a@b: 404", want: "GET http://[::1]:80/users/a@b: 404"},
		{message: `Get "http://h/x?user=shop&key=a \"b": EOF`, want: `Get "http://h/x?user=***&key=***": EOF`},
		{message: "https://h:443/?to=a@b&key=secret: EOF", want: "https://h:443/?to=***&key=***: EOF"},
		{message: "https://h?secret&c2VjcmV0cw==", want: "https://h?***&***"},
		{message: "(https://h/#token=secret)", want: "(https://h/#token=***)"},
		{message: "copy https://token@a/x to s3://id:se/cret@b/y", want: "copy https://***@a/x to s3://***@b/y"},
		{message: "redis://:7+se/cret@cache", want: "redis://***@cache"},
		{message: "postgres://a:1,b:2/jobs@eu", want: "postgres://a:1,b:2/jobs@eu"},
		{message: "postgres://app:P@ss@db/jobs?password=x", want: "postgres://***@db/jobs?password=***"},
		{message: "https://app:secret@h?key=P@ss failed", want: "https://*** failed"},
		{message: "http://a/,http://app:secret@b/", want: "http://***@b/"},
		{message: "redis://:" + strings.Repeat("x", maxBytes) + "@h", want: "redis://***@h"},
		{message: strings.Repeat("語", maxBytes), want: strings.Repeat("語", maxBytes/3)},
		{message: "caf\xe9", want: "caf\uFFFD"},
	} {
		if got := Of(errors.New(test.message)); got != test.want {
			t.Errorf("Of(%q) = %q, want %q", test.message, got, test.want)
		}
	}
}

func FuzzOf(f *testing.F) {
	for _, text := range []string{"", "a b", `"`, "@", "://", "?#&=", "\xff", strings.Repeat("語", 200)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := Of(errors.New(text)); len(got) > maxBytes || !utf8.ValidString(got) {
			t.Errorf("Of(%q) = %q, want at most %d bytes of UTF-8", text, got, maxBytes)
		}
		secret := "hunter" + text + "hunter"
		address := url.URL{Scheme: "https", User: url.UserPassword("app", secret), Host: "h", RawQuery: "key=" + url.QueryEscape(secret)}
		if got := Of(&url.Error{Op: "Get", URL: address.String(), Err: io.EOF}); got != `Get "https://***@h?key=***": EOF` {
			t.Errorf("%s: got %q, want only the login and the value hidden", &address, got)
		}
	})
}
