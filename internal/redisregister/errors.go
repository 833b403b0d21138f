package redisregister

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/errkind"
)

// permanent lists the errors that retrying cannot mend (F18). Redis begins them with this
// code, or quotes it if a script raised them.
// Everything else is an unknown outcome: time-outs, connections that break, and
// the answers of a server that is loading, read-only, out of memory, busy,
// without its replicas or its cluster (F17).
var permanent = []struct {
	kind                  errkind.Kind
	code, problem, remedy string
}{
	{errkind.Login, "WRONGPASS", "Redis refuses the user name or password", "set the right Username and Password in the client's options"},
	{errkind.Login, "NOAUTH", "Redis asks for a password", "set Username and Password in the client's options"},
	{errkind.Login, "ERR Protocol error: unauthenticated", "Redis asks for a password", "set Username and Password in the client's options"}, // instead of NOAUTH, where a command has more than ten arguments
	{errkind.Login, "ERR invalid password", "Redis refuses the password", "set the right Password in the client's options"},
	{errkind.UnusedLogin, "ERR AUTH <password> called without any password", "Redis has no password set, but the client sends one", "remove Password from the client's options"},
	{errkind.Permission, "WAIT: NOPERM", "the Redis user may not use WAIT, which WithReplicaAcks needs", "grant it with ACL SETUSER, as in docs/redis.md, or leave WithReplicaAcks out"},
	{errkind.Other, "WAIT: ERR unknown command", "Redis, or a proxy in front of it, has no WAIT, which WithReplicaAcks needs", "leave WithReplicaAcks out, and read in docs/redis.md what it guards against"},
	{errkind.Permission, "NOPERM", "the Redis user lacks a permission, or one for the keys <keys>", "grant it with ACL SETUSER, as in docs/redis.md"},
	{errkind.Permission, "The user executing the script can't", "the Redis user lacks a permission that the scripts need, or one for the keys <keys>", "grant it with ACL SETUSER, as in docs/redis.md"},
	{errkind.Permission, "ACL failure in script", "the Redis user lacks a permission that the scripts need, or one for the keys <keys>", "grant it with ACL SETUSER, as in docs/redis.md"}, // since 7.2
	{errkind.NotSentinel, "unknown command 'sentinel'", "the address of a sentinel leads to a Redis that is no sentinel", "set SentinelAddrs in the client's options to those of sentinels (their port is 26379 by default), or use a client of one server"},
	{errkind.NotSentinel, "unknown command `sentinel`", "the address of a sentinel leads to a Redis that is no sentinel", "set SentinelAddrs in the client's options to those of sentinels (their port is 26379 by default), or use a client of one server"}, // 6.2
	{errkind.NoSuchDatabase, "DB index is out of range", "Redis has no database of that number", "set DB in the client's options to a lower one, 0 for the first, or raise databases in redis.conf"},
	{errkind.IsCluster, "SELECT is not allowed in cluster mode", "Redis is a node of a Cluster, which has database 0 only", "leave DB out of the client's options, and use a client of a Cluster"},
	{errkind.NotCluster, "This instance has cluster support disabled", "the client is one of a Cluster, but Redis is a single server", "use a client of one server, or the addresses of a Cluster's nodes"},
	{errkind.Other, "ERR unknown command", "Redis lacks a command that the election on key <key> needs", "allow EVALSHA and EVAL, and what else docs/redis.md lists"},
	{errkind.Other, "Unknown Redis command called from", "Redis lacks a command that the election on key <key> needs", "allow the commands in docs/redis.md"},
	{errkind.Other, "Unknown command called from", "Redis lacks a command that the election on key <key> needs", "allow the commands in docs/redis.md"},         // Valkey 8
	{errkind.Other, "ERR Could not find scripting engine", "Valkey has no engine for Lua scripts, which elections need", "install or load Valkey's Lua module"}, // since 9.1, that may be a package of its own
	{errkind.Other, "This Redis command is not allowed from script", notInScripts, notInScriptsRemedy},
	{errkind.Other, "This Valkey command is not allowed from script", notInScripts, notInScriptsRemedy},
	{errkind.Other, "CROSSSLOT", "Redis Cluster finds the keys <keys> in different slots", "use a RedisKeyName without braces, or with one pair around its beginning"},
}

// The server does not name the command. TIME is the one that managed services are known to refuse.
const (
	notInScripts       = "Redis does not allow scripts to call a command that the election on key <key> needs, probably TIME"
	notInScriptsRemedy = "use a server whose scripts may call the commands listed in docs/redis.md"
)

// namedKey finds the number that a script has put in place of a key's name.
var namedKey = regexp.MustCompile(`WRONGTYPE key (\d) (.*)`)

// Classify returns a *contract.ConfigurationError if retrying cannot mend the error. Every
// other error stays as it is, and means an unknown outcome. If Redis quotes a command, Classify
// removes the quotation, since it may contain a password.
func Classify(err error, keyNames ...string) error {
	if err == nil {
		return nil
	}
	err = withoutArguments(err)
	text := err.Error()
	if match := namedKey.FindStringSubmatch(text); match != nil {
		return &contract.ConfigurationError{
			Problem: fmt.Sprintf("key %q %s", nameOf(match[1], keyNames), match[2]),
			Remedy:  "nothing was overwritten; choose another key name, or look what it is and delete it",
			Err:     err,
		}
	}
	for _, h := range permanent {
		if mentions(text, h.code) {
			quoted := strings.Trim(fmt.Sprintf("%q", keyNames), "[]")
			problem := strings.NewReplacer("<keys>", quoted, "<key>", strconv.Quote(nameOf("1", keyNames))).Replace(h.problem)
			remedy := h.remedy
			if strings.Contains(text, "all sentinels") { // which have logins of their own
				remedy = strings.NewReplacer("Username", "SentinelUsername", "Password", "SentinelPassword").Replace(remedy)
			}
			return &contract.ConfigurationError{Problem: problem, Remedy: remedy, Err: err}
		}
	}
	if misspelt := (*net.AddrError)(nil); errors.As(err, &misspelt) {
		return &contract.ConfigurationError{
			Problem: "the address of Redis is not valid", Remedy: "write it as host:port in the client's options, without redis://", Err: err,
		}
	}
	return client.Explain(err)
}

// KindOf returns the kind of an error that Redis replied with, if [Classify] knows that error.
func KindOf(err error) errkind.Kind {
	for _, known := range permanent {
		if mentions(err.Error(), known.code) {
			return known.kind
		}
	}
	return errkind.Other
}

// client is that of Redis, for go-redis and rueidis alike.
var client = dialerr.Client{
	Store:       "Redis",
	CAs:         "RootCAs in the TLSConfig of the client's options",
	Name:        "ServerName in the TLSConfig of the client's options",
	Certificate: "Certificates in the TLSConfig of the client's options",
	Plaintext:   "leave TLSConfig out of the client's options (redis:// instead of rediss://)",
	Encrypted:   "set TLSConfig in the client's options (rediss:// instead of redis://)",
	HungUp:      "if Redis expects TLS, set TLSConfig in the client's options, or use rediss://; if it has as many clients as it takes, raise maxclients",
}

// suspect finds out why a connection broke, if Redis has never answered yet. Else it adds to the error what may be wrong.
func (r *Register) suspect(ctx context.Context, err error) error {
	if err == nil {
		r.heard.Store(true)
	}
	if r.heard.Load() {
		return err
	}
	suspected := client.Suspect(err)
	if server, ok := r.server.(interface {
		WhoAnswers(ctx context.Context) error
	}); ok && suspected != err { //nolint:errorlint // the very same
		if wrong := server.WhoAnswers(ctx); wrong != nil {
			return client.Explain(wrong)
		}
	}
	return suspected
}

// withoutArguments removes the arguments that Redis quotes of an unknown command: of AUTH,
// they are the password. It does not wrap the original error, which would show them.
func withoutArguments(err error) error {
	if before, _, quotes := strings.Cut(err.Error(), ", with args beginning with"); quotes {
		return errors.New(before)
	}
	return err
}

// mentions reports whether an error begins with a code, or quotes one that begins
// so, as an error of a script does: ERR Error running script (...): NOPERM ...
func mentions(text, code string) bool {
	return strings.HasPrefix(text, code) || strings.Contains(text, ": "+code) || strings.Contains(text, "ERR "+code)
}

func nameOf(number string, keyNames []string) string {
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > len(keyNames) {
		return "number " + number
	}
	return keyNames[n-1]
}
