package doctor

import (
	"net/url"
	"strings"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestSQLVersions(t *testing.T) {
	for _, test := range []struct {
		product, version string
		want             Status
		wantText         string
	}{
		{product: "MySQL", version: "10.5.23-MariaDB-0+deb11u1", want: Warn, wantText: "require MariaDB 10.6"},
		{product: "MySQL", version: "10.6.0-MariaDB", want: OK, wantText: "MariaDB 10.6.0"},
		{product: "MySQL", version: "10.11.6-MariaDB-log", want: OK, wantText: "MariaDB 10.11.6"},
		{product: "MySQL", version: "11.4.2-MariaDB", want: OK, wantText: "MariaDB 11.4.2"},
		{product: "MySQL", version: "5.7.44-log", want: Warn, wantText: "require MySQL 8.0"},
		{product: "MySQL", version: "8.0.46-38.1", want: OK, wantText: "MySQL 8.0.46"},
		{product: "MySQL", version: "custom", want: Warn, wantText: "recognizable"},
		{product: "PostgreSQL", version: "12.22", want: Warn, wantText: "require PostgreSQL 13"},
		{product: "PostgreSQL", version: "13.0 (Debian 13.0-1)", want: OK, wantText: "PostgreSQL 13.0"},
		{product: "PostgreSQL", version: "19beta1", want: OK, wantText: "PostgreSQL 19beta1"},
	} {
		got := Result{Status: OK}
		judgeSQLVersion(&got, test.product, test.version)
		if got.Status != test.want || !strings.Contains(got.Found, test.wantText) {
			t.Errorf("%s: got %s with %q, want %s with %q", test.version, got.Status, got.Found, test.want, test.wantText)
		}
	}
}

func TestTLSOfSQLStores(t *testing.T) {
	t.Parallel()
	const (
		postgres = "postgres://app@127.0.0.1:1/db?" // the check does not connect
		mysql    = "mysql://app@127.0.0.1:1/db?"
		verified = "TLS is required, and the client verifies the server certificate"
	)
	ca := redistest.NewCertificates(t).CAFile
	root := "&sslrootcert=" + url.PathEscape(ca)
	for _, test := range []struct {
		url, ca string
		want    Status
		found   string
	}{
		{url: postgres, want: OK, found: "may be unencrypted"},
		{url: postgres + "sslmode=allow", want: OK, found: "may be unencrypted"},
		{url: postgres + "sslmode=disable", want: OK, found: "not in use"},
		{url: postgres + "sslmode=require", want: OK, found: "accepts any certificate"},
		{url: postgres + "sslmode=require" + root, want: OK, found: "but not its name"},
		{url: postgres + "sslmode=verify-ca" + root, want: OK, found: "but not its name"},
		{url: postgres + "sslmode=verify-ca", want: OK, found: verified},
		{url: postgres + "sslmode=verify-full", want: OK, found: verified},
		{url: postgres + "sslrootcert=system", want: OK, found: verified},
		{url: postgres + "host=/none&sslmode=verify-full" + root, want: OK, found: "not in use"},
		{url: postgres + "host=/none,127.0.0.1&sslmode=verify-full" + root, want: OK, found: "Unix socket do not use TLS"},
		{url: postgres + "host=/none&listen=127.0.0.1:1" + root, want: OK, found: "but not its name"},
		{url: postgres + root[1:], want: OK, found: "but not its name"},
		{url: postgres + "sslmode=allow" + root, want: OK, found: "but not its name"},

		{url: mysql, want: OK, found: "not in use"},
		{url: mysql + "ssl-mode=PREFERRED", want: OK, found: "may be unencrypted"},
		{url: mysql + "ssl-mode=REQUIRED", want: OK, found: "accepts any certificate"},
		{url: mysql + "ssl-mode=VERIFY_CA", ca: ca, want: OK, found: verified},
		{url: mysql + "ssl-mode=VERIFY_CA", ca: ca, want: OK, found: "without names is accepted"},
		{url: mysql + "ssl-mode=VERIFY_IDENTITY", want: OK, found: verified},
		{url: mysql + "tls=true&allowFallbackToPlaintext=true", want: OK, found: "may be unencrypted"},
		{url: mysql + "tls=true&allowFallbackToPlaintext=true", ca: ca, want: OK, found: verified},
		{url: mysql + "ssl-mode=PREFERRED", ca: ca, want: OK, found: "but not its name"},
		{url: mysql + "ssl-mode=REQUIRED", ca: ca, want: OK, found: "but not its name"},
		{url: mysql + "tls=skip-verify", ca: ca, want: OK, found: "but not its name"},
	} {
		store, err := stores.Location{URL: test.url, TLS: stores.TLSFiles{CA: test.ca}}.Open()
		must.Succeed(t, err)
		got := Result{Status: OK}
		for _, c := range (otherTarget{target: &target{store: store}}).checks() {
			if c.name == "tls" {
				c.run(t.Context(), &got)
			}
		}
		store.Close()
		if got.Status != test.want || !strings.Contains(got.Found, test.found) {
			t.Errorf("%s with CA %q: got %s %q, want %s with %q", test.url, test.ca, got.Status, got.Found, test.want, test.found)
		}
	}
}
