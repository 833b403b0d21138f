package stores

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

func openPostgres(l Location) (Store, error) {
	if l.TLS != (TLSFiles{}) {
		return Store{}, errors.New("the flags --tls-… are not for PostgreSQL: put sslrootcert=FILE, sslcert=FILE and sslkey=FILE into its URL")
	}
	address, own, err := takeOwn(l.URL)
	if err != nil {
		return Store{}, errPostgresURL
	}
	config, err := pgx.ParseConfig(address)
	beforeParameters, parameters, _ := strings.Cut(address, "?")
	name, _, _ := strings.Cut(parameters, "=") // a value may have an @
	if isCutShort(beforeParameters) || strings.ContainsAny(name, "@#") {
		return Store{}, errPostgresURL
	}
	if err != nil {
		return Store{}, wrongParameter(parameters, err)
	}
	if err := l.checkPasswordFile(); err != nil {
		return Store{}, err
	}
	hasOthers := slices.ContainsFunc(config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.Host != config.Host || f.Port != config.Port })
	if hasOthers && config.ConnectTimeout == 0 {
		config.ConnectTimeout = time.Second // or a host that is silent takes all of a renewal's time, and the next one is never tried
	}
	server := dialerr.Server{Name: "PostgreSQL", TLS: config.SSLNegotiation == "direct"}
	config.DialFunc = pgconn.DialFunc(server.By(dialerr.Dial(config.DialFunc)))
	reload := l.reloadPostgres(address, config)
	db := stdlib.OpenDB(*config, reload)
	db.SetMaxOpenConns(8) // as many as a Store needs for any number of elections
	db.SetMaxIdleConns(1) // a server has few for all its clients. With the one that listens, that makes two
	listenAt := address
	if own.Has("listen") {
		host, port, err := net.SplitHostPort(own.Get("listen"))
		if err != nil {
			return Store{}, errListen
		}
		listenAt += "&" + url.Values{"host": {host}, "port": {port}}.Encode()
	}
	listenConfig, err := pgx.ParseConfig(listenAt)
	if err != nil {
		return Store{}, errListen
	}
	if listenAt != address { // the passfile may have another password for that host
		reload = l.reloadPostgres(listenAt, listenConfig)
	}
	listenConfig.ConnectTimeout = cmp.Or(listenConfig.ConnectTimeout, Timeout) // or a silent host would block the others
	listenDB := stdlib.OpenDB(*listenConfig, reload)
	listenDB.SetMaxIdleConns(0)
	options := []postgresstore.Option{pgxlisten.On(listenDB)}
	if own.Has("schema") {
		options = append(options, postgresstore.WithSchema(own.Get("schema")))
	}
	return Store{Postgres{postgresstore.New(db, options...), db, own.Get("schema")}, func() { Disconnect(db); Disconnect(listenDB) }}, nil
}

var errListen = errors.New("the URL of PostgreSQL: write listen=HOST:PORT")

// reloadPostgres updates the login and the TLS files for each new connection. pgx reads those files
// and the passfile when it parses a URL, so the URL is parsed again. first is the result at the start.
func (l Location) reloadPostgres(address string, first *pgx.ConnConfig) stdlib.OptionOpenDB {
	_, parameters, _ := strings.Cut(address, "?")
	last := &lastGood[*pgx.ConnConfig]{value: first}
	parse := func(previous *pgx.ConnConfig) (*pgx.ConnConfig, error) {
		current, err := pgx.ParseConfig(l.withCurrentLogin(address))
		switch {
		case err != nil:
			return nil, wrongParameter(parameters, err)
		case !slices.Equal(postgresHosts(current), postgresHosts(first)): // pgx also reads its service file again
			return nil, fmt.Errorf("the hosts of PostgreSQL: %w", errAddressChanged)
		case current.Password == "" && previous.Password != "" && !l.hasPasswordFile(): // pgx ignores errors of the passfile
			return nil, errors.New("PostgreSQL's passfile is missing, or has no password for this connection")
		}
		return current, nil
	}
	return stdlib.OptionBeforeConnect(func(_ context.Context, next *pgx.ConnConfig) error {
		current := last.reload(parse)
		next.TLSConfig, next.Fallbacks = current.TLSConfig, current.Fallbacks // which have a TLSConfig for each host
		next.User, next.Password = current.User, cmp.Or(l.filePassword(), current.Password)
		next.Database = cmp.Or(first.Database, first.User) // the server's default would follow a changed user
		return nil
	})
}

// postgresHosts returns the addresses that pgx tries, in order.
func postgresHosts(config *pgx.ConnConfig) []string {
	hosts := make([]string, 0, 1+len(config.Fallbacks))
	hosts = append(hosts, fmt.Sprint(config.Host, ":", config.Port))
	for _, fallback := range config.Fallbacks {
		hosts = append(hosts, fmt.Sprint(fallback.Host, ":", fallback.Port))
	}
	return slices.Compact(hosts)
}

// wrongParameter says what pgx finds wrong in a URL, if that can't be a part of the password.
func wrongParameter(parameters string, err error) error {
	text := err.Error()
	text = text[strings.LastIndex(text, "`: ")+1:] // behind the URL
	if strings.Contains(text, "parse as URL") || strings.Contains(text, "invalid port") {
		return errPostgresURL
	}
	values, _ := url.ParseQuery(parameters)
	files := TLSFiles{CA: values.Get("sslrootcert"), Cert: values.Get("sslcert"), Key: values.Get("sslkey")}
	if wrong := files.applyAs(TLSFiles{CA: "sslrootcert", Cert: "sslcert", Key: "sslkey"}, new(tls.Config)); wrong != nil { // which says more than pgx
		text = ": " + wrong.Error()
	} else if strings.Contains(text, "unable to") {
		text += ": if Windows has saved the file, save it as UTF-8 without a byte-order mark"
	}
	return errors.New("the URL of PostgreSQL" + text)
}

// takeOwn takes the parameters out of a URL that PostgreSQL doesn't know: the schema, and where to listen.
func takeOwn(rawURL string) (rest string, own url.Values, err error) {
	address, parameters, _ := strings.Cut(rawURL, "?")
	own = url.Values{}
	others := slices.DeleteFunc(strings.Split(parameters, "&"), func(parameter string) bool {
		name, escaped, _ := strings.Cut(parameter, "=")
		if name != "schema" && name != "listen" {
			return false
		}
		value, wrong := url.QueryUnescape(escaped)
		err = errors.Join(err, wrong)
		own.Set(name, value)
		return true
	})
	return address + "?" + strings.Join(others, "&"), own, err
}
