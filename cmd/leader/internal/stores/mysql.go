package stores

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"net"
	"net/url"
	"strings"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/mysqlstore"
)

// tlsModes are what providers write into URLs as ssl-mode, as the mysql program has it, and the driver's words for that.
var tlsModes = map[string]string{
	"DISABLED": "false", "PREFERRED": "preferred", "REQUIRED": "skip-verify", "VERIFY_CA": "true", "VERIFY_IDENTITY": "true",
}

func openMySQL(l Location) (Store, error) {
	config, err := mysqlConfig(l.URL)
	if err != nil {
		return Store{}, err
	}
	if err := cmp.Or(l.TLS.apply(config.TLS), l.checkPasswordFile()); err != nil {
		return Store{}, err
	}
	config.Logger = &mysql.NopLogger{} // errors say the same
	currentTLS := l.TLS.renewed(config.TLS)
	err = config.Apply(mysql.BeforeConnect(func(_ context.Context, next *mysql.Config) error {
		next.User, next.Passwd = l.login()
		if next.TLS != nil {
			next.TLS = currentTLS()
		}
		return nil
	}))
	connector, wrong := mysql.NewConnector(config)
	if err != nil || wrong != nil {
		return Store{}, errMySQLURL
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(6) // as many as a Store needs for any number of elections
	return Store{MySQL{mysqlstore.New(db), db}, func() { Disconnect(db) }}, nil
}

// mysqlConfig reads a URL as other programs have it: the driver has a form of its own.
func mysqlConfig(rawURL string) (*mysql.Config, error) {
	at, err := url.Parse(rawURL)
	if err != nil || at.User == nil || at.Fragment != "" {
		return nil, errMySQLURL
	}
	parameters, err := url.ParseQuery(at.RawQuery)
	if err != nil {
		return nil, errMySQLURL
	}
	if mode := cmp.Or(parameters.Get("ssl-mode"), parameters.Get("sslmode")); mode != "" {
		word, known := tlsModes[strings.ReplaceAll(strings.ToUpper(mode), "-", "_")]
		if !known {
			return nil, errors.New("the URL of MySQL: write ssl-mode=VERIFY_IDENTITY, REQUIRED, PREFERRED or DISABLED")
		}
		parameters.Set("tls", word)
	}
	network, address := "tcp", net.JoinHostPort(cmp.Or(at.Hostname(), "localhost"), cmp.Or(at.Port(), "3306"))
	if socket := parameters.Get("socket"); socket != "" {
		network, address = "unix", socket
	}
	for _, own := range []string{"ssl-mode", "sslmode", "socket"} {
		parameters.Del(own)
	}
	config, err := mysql.ParseDSN(network + "(" + address + ")/?" + parameters.Encode())
	if err != nil {
		return nil, errors.New("the URL of MySQL: " + err.Error()) // it knows no password
	}
	config.User, config.DBName = at.User.Username(), strings.TrimPrefix(at.Path, "/")
	config.Passwd, _ = at.User.Password()
	return config, nil
}
