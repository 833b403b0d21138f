package redisregister

import (
	"errors"
	"strings"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/errkind"
)

func TestF18PermanentErrorsNameWhatToChange(t *testing.T) {
	t.Parallel()
	keyNames := NamesOf("jobs").Keys()
	for text, want := range map[string]string{
		"WRONGPASS invalid username-password pair or user is disabled.":                                    "Password",
		"NOAUTH Authentication required.":                                                                  "Password",
		"redis: all sentinels specified in configuration are unreachable: NOAUTH Authentication required.": "SentinelPassword",
		"ERR Protocol error: unauthenticated multibulk length":                                             "Password",
		"ERR invalid password": "Password",
		"ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?": "remove Password",
		"NOPERM this user has no permissions to run the 'evalsha' command":                                                             `"jobs" "{jobs}:record"`,
		"NOPERM No permissions to access a key":                                                                                        `"jobs" "{jobs}:record"`,
		"ERR Error running script (call to f_0): @user_script:5: NOPERM this user has no permissions":                                  "ACL SETUSER",
		"ERR ACL failure in script: User x has no permissions to run the 'mget' command script: 5fa1, on @user_script:5.":              "ACL SETUSER",                // 7.2
		"ACL failure in script: No permissions to access a key script: 5fa1, on @user_script:5.":                                       "ACL SETUSER",                // 7.2, as rueidis reports it
		"ERR Unknown command called from script script: 5fa1, on @user_script:5.":                                                      "docs/stores/redis-users.md", // Valkey 8
		"ERR Could not find scripting engine 'lua'":                                                                                    "Lua module",                 // Valkey 9.1
		"ERR This Redis command is not allowed from script script: 5fa1, on @user_script:5.":                                           "TIME",
		"ERR This Valkey command is not allowed from script script: 5fa1, on @user_script:5.":                                          "TIME",
		"ERR Error running script (call to f_0): @user_script:5: @user_script: 5: This Redis command is not allowed from scripts":      "TIME", // 6.2
		"CROSSSLOT Keys in request don't hash to the same slot":                                                                        `"jobs" "{jobs}:record"`,
		"ERR unknown command 'evalsha', with args beginning with: ''":                                                                  "EVALSHA",
		"ERR unknown command `evalsha`, with args beginning with: `5fa1`, ":                                                            "redis+sentinel://",
		"NOPERM No permissions to access database":                                                                                     "db=NUMBER", // Valkey 9.1
		"ERR DB index is out of range":                                                                                                 "DB",
		"DB index is out of range":                                                                                                     "DB", // as rueidis reports it
		"ERR SELECT is not allowed in cluster mode":                                                                                    "Cluster client",
		"ERR This instance has cluster support disabled":                                                                               "single-server client",
		"redis: all sentinels specified in configuration are unreachable: ERR unknown command 'sentinel', with args beginning with: 'get-master-addr-by-name' 'main' ":   "26379",
		"redis: all sentinels specified in configuration are unreachable: ERR unknown command `sentinel`, with args beginning with: `get-master-addr-by-name`, `main`, ": "26379",
		"remote error: tls: certificate required":                                                                               "requires a client certificate",
		"remote error: tls: unknown certificate authority":                                                                      "does not trust the CA of the client's certificate",
		"remote error: tls: expired certificate":                                                                                "rejected the client's certificate as expired",
		"x509: certificate is valid for redis-2, not redis-1":                                                                   "clear ServerName",
		"remote error: tls: bad certificate":                                                                                    "TLSConfig",
		"remote error: tls: unsupported certificate":                                                                            "TLSConfig",
		"remote error: tls: revoked certificate":                                                                                "TLSConfig",
		"write tcp 127.0.0.1:2->127.0.0.1:1: remote error: tls: protocol version not supported":                                 "TLS 1.2 or newer",
		"tls: first record does not look like a TLS handshake":                                                                  "remove TLSConfig",
		"ERR Unknown Redis command called from script script: 5fa1, on @user_script:5.":                                         "docs/stores/redis-users.md",
		"ERR Error running script (call to f_0): @user_script:5: @user_script: 5: Unknown Redis command called from Lua script": "docs/stores/redis-users.md", // 6.2
		"ERR Error running script (call to f_0): @user_script:5: @user_script: 5: The user executing the script can't run this command or subcommand": "ACL SETUSER", // 6.2
		"WAIT: ERR unknown command 'WAIT', with args beginning with: '1' ":                                                                            "WithReplicaAcks",
		"WRONGTYPE key 2 does not hold a string":                                                                                                      `"{jobs}:record" does not hold a string`,
		"WRONGTYPE key 3 does not hold a hash script: 00, on @user_script:3.":                                                                         `"{jobs}:copy" does not hold a hash`,
		"WRONGTYPE key 9 is not there":                                                                                                                "number 9",
	} {
		cause := withoutArguments(errors.New(text))
		err := Classify(cause, keyNames...)
		if _, permanent := errors.AsType[*leaderelection.ConfigurationError](err); !permanent || !errors.Is(err, cause) || !strings.Contains(err.Error(), want) {
			t.Errorf("Classify(%q) = %v, want a ConfigurationError that wraps it and contains %q", text, err, want)
		}
	}
}

func TestUnknownCommandInAScriptNamesTheLikelyCommands(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"ERR Error running script (call to f_0): @user_script:5: @user_script: 5: Unknown Redis command called from Lua script", // 6.2
		"ERR Unknown Redis command called from script script: 5fa1, on @user_script:5.",
		"ERR Unknown command called from script script: 5fa1, on @user_script:5.", // Valkey 8
	} {
		got := Classify(errors.New(text)).Error()
		for _, want := range []string{"rename-command", "DEL", "PEXPIRE"} {
			if !strings.Contains(got, want) {
				t.Errorf("Classify(%q) = %s, want it to name %s", text, got, want)
			}
		}
	}
}

func TestErrorOfACommandWithoutKeysNamesNone(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"NOPERM this user has no permissions to run the 'scan' command": "the Redis user lacks permission for a command",
		"ERR unknown command 'scan'":                                    "Redis lacks a command that the election needs",
		"CROSSSLOT Keys in request don't hash to the same slot":         "the keys are in different Redis Cluster slots",
	} {
		err := Classify(errors.New(text))
		if got, ok := errors.AsType[*leaderelection.ConfigurationError](err); !ok || got.Problem != want {
			t.Errorf("Classify(%q) = %v, want the problem %q", text, err, want)
		}
	}
}

// Redis quotes the arguments of an unknown command in its error.
func TestPasswordQuotedByRedisIsRemoved(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"ERR unknown command 'auth', with args beginning with: 'user' 'secret' ",
		"ERR unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `default`, `secret`, ",
		"LOADING: whatever, with args beginning with: 'secret'",
	} {
		for err := Classify(errors.New(text)); err != nil; err = errors.Unwrap(err) {
			if strings.Contains(err.Error(), "secret") {
				t.Errorf("Classify(%q) has %q in its chain, want no password", text, err)
			}
		}
	}
}

func TestF17OtherErrorsAreUnchanged(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "LOADING Redis is loading", "ERR something", "i/o timeout", "EOF", "dial tcp: connection refused", "NOSCRIPT No matching script", "user NOPERM", "key WRONGPASS is unknown"} {
		cause := errors.New(text)
		if err := Classify(cause); err != cause { //nolint:errorlint // checks identity
			t.Errorf("Classify(%q) = %v, want it unchanged", text, err)
		}
	}
	if Classify(nil) != nil {
		t.Error("Classify(nil) returned an error, want nil")
	}
}

// Otherwise the log would say that the store cannot be reached.
func TestTooFewAcknowledgmentsAreARejection(t *testing.T) {
	if !errkind.IsRejection(errTooFewAcks) {
		t.Errorf("IsRejection(%q) = false, want true", errTooFewAcks)
	}
}
