//go:build unix

package e2e

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/leaderelection/cmd/leader/internal/cli"
	"example.com/leaderelection/cmd/leader/internal/settings"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests put a secret where it does not belong, and search everything that leader prints.
// SECURITY.md tells users about the exceptions.

// publicSettings get no secret, because leader shows their values on purpose.
var publicSettings = map[string]string{
	"key":      "names the election in every report",
	"info-key": "names a key in the store",
	"id":       "names this instance in the status and the history",
	"address":  "is published for other instances",
	"by":       "is recorded in the history",
}

// quotedSettings may show a password, which looks like any other word, but never a key.
var quotedSettings = map[string]string{
	"listen":          "an invalid address is quoted",
	"schedule":        "an invalid schedule is quoted",
	"on-lose":         "an unknown signal is quoted",
	"on-stuck":        "an unknown signal is quoted",
	"stop-signal":     "an unknown signal is quoted",
	"tls-server-name": "the error compares the name with those in the certificate",
}

// mayQuotePassword reports whether a password in flag may appear in an error.
func mayQuotePassword(flag *pflag.Flag) bool {
	// Users need to see what spoils a duration, a number or a switch, such as a comment or ${TTL}.
	isParsed := flag.Value.Type() != "string"
	return isParsed || quotedSettings[flag.Name] != ""
}

const misplacedPassword = "Hunter2Hunter2"

// secretScene has the secrets, and a server that no client trusts, so that every command fails soon.
type secretScene struct {
	addr    string
	client  redistest.KeyPair
	secrets map[string]string // by their form
	markers []string          // parts of the secrets that survive quoting and wrapping
}

func newSecretScene(t *testing.T) secretScene {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{NextProtos: []string{"http/1.1", "postgresql"}}
	server.StartTLS()
	t.Cleanup(server.Close)
	client := redistest.NewCertificates(t).Client
	key := contentOf(client.KeyFile)
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	return secretScene{
		addr:    server.Listener.Addr().String(),
		client:  client,
		secrets: map[string]string{"PEM": key, "base64": encoded, "password": misplacedPassword},
		markers: slices.Concat(piecesOf(strings.Split(key, "\n")[1]), piecesOf(encoded[60:160]), []string{misplacedPassword}),
	}
}

// piecesOf returns the long parts of base64 text between the characters that a path or a URL changes.
func piecesOf(text string) []string {
	pieces := strings.FieldsFunc(text, func(r rune) bool { return r == '/' || r == '+' })
	return slices.DeleteFunc(pieces, func(piece string) bool { return len(piece) < 8 })
}

// expectHidden runs leader until it exits, rejects the server or serves the dashboard, and checks its output.
func (s secretScene) expectHidden(t *testing.T, env []string, args ...string) {
	t.Helper()
	p := start(t, env, args...)
	output := func() string { return p.stdout.String() + p.stderr.String() }
	await(t, "an error", func() bool {
		select {
		case <-p.Ended:
			return true
		default:
			return strings.Contains(output(), "x509: ") || strings.Contains(output(), "The dashboard is at")
		}
	})
	p.terminate()
	p.status()
	isShown := func(marker string) bool { return strings.Contains(output(), marker) }
	if output() == "" || slices.ContainsFunc(s.markers, isShown) {
		t.Errorf("leader %s: got the following output, want some without the secret:\n%s", args[0], output())
	}
}

// reports lists the ways in which leader prints the error of a store that it cannot open.
var reports = [][]string{
	{"status"},
	{"run", "--log-format", "json", "--verbose", "--", "true"},
	{"doctor"},
	{"doctor", "--output", "json"},
}

func TestNoSettingShowsASecret(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	scene := newSecretScene(t)
	commands := commandsByFlag()
	for _, name := range slices.Concat(slices.Collect(maps.Keys(publicSettings)), slices.Collect(maps.Keys(quotedSettings))) {
		if commands[name] == nil {
			t.Errorf("got an exception for --%s, want none for a flag that does not exist", name)
		}
	}
	for name, accepting := range commands {
		if name == "help" || publicSettings[name] != "" {
			continue
		}
		// leader run has the most logs, and the doctor has its own way to print errors.
		tried := slices.DeleteFunc(slices.Clone(accepting), func(cmd *cobra.Command) bool {
			return cmd.Name() != "run" && cmd.Name() != "doctor"
		})
		if len(tried) == 0 {
			tried = accepting[:1]
		}
		for form, secret := range scene.secrets {
			if form == "password" && mayQuotePassword(tried[0].Flags().Lookup(name)) {
				continue
			}
			t.Run(name+"/"+form, func(t *testing.T) {
				for _, cmd := range tried {
					scene.trySetting(t, cmd, name, secret, false)
					scene.trySetting(t, cmd, name, secret, true)
				}
			})
		}
	}
}

// commandsByFlag returns the commands that accept each setting.
func commandsByFlag() map[string][]*cobra.Command {
	commands := make(map[string][]*cobra.Command)
	for _, cmd := range cli.New().Commands() {
		if settings.AppliesTo(cmd) {
			cmd.Flags().VisitAll(func(flag *pflag.Flag) { commands[flag.Name] = append(commands[flag.Name], cmd) })
		}
	}
	return commands
}

// trySetting runs cmd with the secret as the value of a setting. Normally the value is in a variable.
// With inFile, it is in the config file instead, and the log is JSON.
func (s secretScene) trySetting(t *testing.T, cmd *cobra.Command, name, secret string, inFile bool) {
	t.Helper()
	values := map[string]string{
		"store":    "rediss://" + s.addr,
		"tls-cert": s.client.CertFile,
		"tls-key":  s.client.KeyFile,
		"listen":   "127.0.0.1:0",
	}
	if inFile {
		values[settings.LogFormatFlag] = "json"
	}
	if cmd.Name() == "once" && name != "schedule" && name != "due" {
		values["per"] = "1h"
	}
	if name == "sentinel-password-file" {
		values["store"] = "rediss+sentinel://" + s.addr + "/main"
	}
	values[name] = secret

	var env []string
	args := []string{cmd.Name()}
	for setting, value := range values {
		switch flag := cmd.Flags().Lookup(setting); {
		case flag == nil:
		case flag.Annotations[settings.CommandLineOnly] != nil:
			args = append(args, "--"+setting+"="+value)
		case inFile && setting == name && name != "config":
			env = append(env, "LEADER_CONFIG="+writeConfig(t, fmt.Sprintf("%s: %q", setting, value)))
		default:
			env = append(env, settings.VariableOf(setting)+"="+value)
		}
	}
	if strings.Contains(cmd.Use, "COMMAND") {
		args = append(args, "--", "true")
	}
	s.expectHidden(t, env, args...)
}

func TestNoFileOfAClientShowsASecret(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	scene := newSecretScene(t)
	postgres := "LEADER_STORE=postgres://app@" + scene.addr + "/jobs?sslmode=verify-full&sslnegotiation=direct"
	certificate := []string{postgres, "PGSSLCERT=" + scene.client.CertFile, "PGSSLKEY=" + scene.client.KeyFile}
	for form, secret := range scene.secrets {
		escaped := url.QueryEscape(secret)
		environments := map[string][]string{
			"PGSERVICEFILE": {postgres, "PGSERVICE=jobs", "PGSERVICEFILE=" + secret},
			"servicefile":   {postgres + "&service=jobs&servicefile=" + escaped},
			"KUBECONFIG":    {"LEADER_STORE=kubernetes://jobs", "KUBECONFIG=" + secret},
			"kubeconfig":    {"LEADER_STORE=kubernetes://jobs?kubeconfig=" + escaped},
		}
		for _, name := range []string{"sslkey", "sslcert", "sslrootcert", "passfile"} {
			variable := "PG" + strings.ToUpper(name)
			environments[variable] = slices.Concat(certificate, []string{variable + "=" + secret})
			environments[name] = slices.Concat(certificate, []string{postgres + "&" + name + "=" + escaped})
		}
		for name, env := range environments {
			t.Run(name+"/"+form, func(t *testing.T) {
				for _, args := range reports {
					scene.expectHidden(t, env, args...)
				}
			})
		}
	}
}

func TestNoKubeconfigShowsASecret(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	scene := newSecretScene(t)
	kubeconfig := func(cluster, user string) string {
		return fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: 'https://%s', %s}}]
users: [{name: a, user: {%s}}]
`, scene.addr, cluster, user)
	}
	for form, secret := range scene.secrets {
		for name, text := range map[string]string{
			"certificate-authority": kubeconfig(fmt.Sprintf("certificate-authority: %q", secret), ""),
			"client-certificate":    kubeconfig("", fmt.Sprintf("client-certificate: %q, client-key: %q", secret, scene.client.KeyFile)),
			"client-key":            kubeconfig("", fmt.Sprintf("client-certificate: %q, client-key: %q", scene.client.CertFile, secret)),
			"client-key-data":       kubeconfig("", fmt.Sprintf("client-certificate: %q, client-key-data: %q", scene.client.CertFile, secret+"!")),
			"tokenFile":             kubeconfig("", fmt.Sprintf("tokenFile: %q", secret)),
			"repeated user":         kubeconfig("", fmt.Sprintf("}}, {name: a, user: {}}, {name: other, user: {token: %q", secret)),
			"list":                  kubeconfig("", fmt.Sprintf("token: [%q]", secret)),
			"alias":                 kubeconfig("", "token: *"+secret),
			"two logins":            kubeconfig("", fmt.Sprintf("token: %q, username: a, password: %[1]q", secret)),
		} {
			t.Run(name+"/"+form, func(t *testing.T) {
				env := []string{"LEADER_STORE=kubernetes://jobs", "KUBECONFIG=" + writeConfig(t, text)}
				for _, args := range reports {
					scene.expectHidden(t, env, args...)
				}
			})
		}
	}
	text := kubeconfig("certificate-authority-data: "+scene.secrets["base64"], "token: "+misplacedPassword)
	for _, args := range reports {
		scene.expectHidden(t, []string{"LEADER_STORE=kubernetes://jobs", "KUBECONFIG=" + text}, args...)
	}
}
