// Package pgsettings finds the TLS settings that pgx would use for a connection string, which pgx
// does not export, and makes pgx check the CA that they name. The leader command and package
// pgxlisten share it.
package pgsettings

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// A ServiceReader returns the settings of a service in a service file.
type ServiceReader func(file, service string) (map[string]string, error)

// Resolve returns the TLS settings, among others, for a URL or a keyword/value string. It follows
// pgx's order of precedence: the string, its service, and the environment. It omits the default
// certificate files, such as ~/.postgresql/root.crt, which the user has not named.
func Resolve(address string, readService ServiceReader) (map[string]string, error) {
	settings := map[string]string{"servicefile": defaultServiceFile()}
	for _, name := range []string{"sslcert", "sslkey", "sslpassword", "sslrootcert", "sslmode", "passfile", "service", "servicefile"} {
		if value := os.Getenv("PG" + strings.ToUpper(name)); value != "" {
			settings[name] = value
		}
	}
	parameters := Parameters(address)
	maps.Copy(settings, parameters) // the parameters can name the service to read below
	name, hasService := settings["service"]
	if !hasService {
		return settings, nil
	}
	service, err := readService(settings["servicefile"], name)
	if err != nil {
		return nil, err
	}
	maps.Copy(settings, service)
	maps.Copy(settings, parameters)
	return settings, nil
}

// defaultServiceFile returns the service file that pgx reads if nothing names one.
func defaultServiceFile() string {
	if runtime.GOOS == "windows" {
		file := filepath.Join(os.Getenv("APPDATA"), "postgresql", ".pg_service.conf")
		if _, err := os.Stat(file); err == nil {
			return file
		}
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, ".pg_service.conf")
}

// EnforceCA returns a connection string with which pgx verifies the server if the settings, which
// are from [Resolve], name a CA. In the modes allow and prefer, which is the default, pgx would send
// the password to any server.
//
// sslmode=disable overrides PGSSLROOTCERT, which may be meant for another server. Together with a
// CA that is named for this server, that mode is an error.
func EnforceCA(address string, settings map[string]string) (string, error) {
	ca := settings["sslrootcert"]
	mode := cmp.Or(settings["sslmode"], "prefer")
	switch {
	case mode == "disable" && ca != "" && ca != os.Getenv("PGSSLROOTCERT"):
		return "", errors.New("invalid PostgreSQL settings: sslrootcert names a CA, but sslmode=disable would not check it; remove one of them")
	case mode == "disable":
		return withParameter(address, "sslrootcert", ""), nil // pgx would read the file, and would use TLS for "system"
	case ca != "" && (mode == "prefer" || mode == "allow"):
		return withParameter(address, "sslmode", "verify-ca"), nil
	default:
		return address, nil
	}
}
