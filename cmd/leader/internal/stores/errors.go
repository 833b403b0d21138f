package stores

import (
	"errors"
	"fmt"
)

// No error here quotes a URL. The parsers of URLs quote what they can't read. If somebody has forgotten to
// escape a character in a password, that is the password.

// RedisVariable is taken for the URL if nothing else gives one.
const RedisVariable = "REDIS_URL"

var errNoStore = errors.New(`no store given: use --store, set LEADER_STORE or ` + RedisVariable + `, or write it into a file (leader help config), for example
  export LEADER_STORE=redis://localhost:6379`)

var errScheme = errors.New("the URL of --store is not valid: it looks like redis://host:port, postgres://…, mysql://…, etcd://… or kubernetes://…")

var (
	errRedisURL = notValid("the Redis URL", `redis://host:port/database, unix:///path/to/socket,
  redis+sentinel://host:port,host:port/master-name/database or redis+cluster://host:port,host:port.
  For TLS, write rediss. A login goes before the first host: user:password@`)
	errPostgresURL = notValid("the URL of PostgreSQL", "postgres://user:password@host:port/database?sslmode=verify-full")
	errMySQLURL    = notValid("the URL of MySQL", "mysql://user:password@host:port/database?tls=true")
	errEtcdURL     = notValid("the URL of etcd", "etcd://user:password@host:port,host:port. For TLS, write etcds")
)

func notValid(what, like string) error {
	return fmt.Errorf(`%s is not valid (it is not shown here, since it may hold a password)
  It looks like %s.
  In a password, write %% as %%25, / as %%2F, : as %%3A, @ as %%40, # as %%23, ? as %%3F and a space as %%20;
  in a parameter, also + as %%2B, & as %%26`, what, like)
}

var errKubernetesURL = errors.New("the URL of Kubernetes is not valid: it looks like kubernetes://NAMESPACE?context=NAME&kubeconfig=FILE, and may end after ://")
