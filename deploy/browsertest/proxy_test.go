package browsertest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

// Every button works behind a reverse proxy with a login and a custom host name, using the nginx
// configuration from docs/operations/dashboard.md.
func TestEveryButtonWorksBehindNginx(t *testing.T) {
	nginx := find(t, "nginx", "/usr/sbin/nginx")
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	const token = "a-token-of-our-own"
	t.Setenv("LEADER_STEERING_TOKEN", token)
	_, address := openDashboard(t, server, "--allowed-hosts", "leader.example.com", "--user-header", "X-Forwarded-User")
	if strings.Contains(address, "token") {
		t.Errorf("the printed URL contains the token: %s", address)
	}
	plain, encrypted := startNginx(t, nginx, address)
	for name, page := range map[string]string{
		"over plain HTTP":        fmt.Sprintf("http://alice:secret@leader.example.com:%d/", plain),
		"over TLS, below a path": fmt.Sprintf("https://alice:secret@leader.example.com:%d/leader/", encrypted),
	} {
		t.Run(name, func(t *testing.T) {
			b := openBrowser(t)
			service, job := "service "+name, "job "+name
			lead(t, store, service, "worker-1")
			lead(t, store, service, "worker-2")
			_, err := elect(t, store, job, "vm-1").Once(t.Context(), time.Hour, func(context.Context) error { return nil })
			must.Succeed(t, err)
			press := func(button, consequence string) {
				t.Helper()
				b.do(chromedp.Click(chromedp.CSS("[data-do=" + button + "]")))
				b.awaitText("consequence", consequence)
				if b.evaluate(`String(document.getElementById("token").hidden)`) == "false" {
					b.do(chromedp.SendKeys(chromedp.CSS("[name=token]"), token))
				}
				if button == "pause" {
					b.do(chromedp.SendKeys(chromedp.CSS("[name=reason]"), "ticket 4711"))
				}
				b.picture(strings.ReplaceAll(button+" "+name, " ", "-"))
				b.awaitReady("#confirm")
				b.do(chromedp.Click(chromedp.CSS("#confirm")))
				b.await(`!document.getElementById("dialog").open`)
			}
			b.do(chromedp.Navigate(page))
			b.awaitText("list", service)
			b.click(fmt.Sprintf(`#list a[title^=%q]`, service))
			b.awaitText("leader", " is the leader")
			press("step-down", "stops its work")
			b.awaitText("why", "stepped down, requested by alice")
			press("pause", "No new leader is elected until the pause ends")
			b.awaitText("next", `"alice, ticket 4711" paused the election`)
			b.picture("paused-" + strings.ReplaceAll(name, " ", "-"))
			press("resume", "A candidate can be elected immediately")
			b.awaitText("leader", " is the leader")
			b.click(fmt.Sprintf(`#list a[title^=%q]`, job))
			b.awaitText("leader", "Done")
			press("forget", "will run again the next time")
			b.awaitText("leader", "There is no such election")
		})
	}
}

// startNginx starts nginx as a proxy for the dashboard at address, with the login alice:secret.
func startNginx(t *testing.T, nginx, address string) (plain, encrypted int) {
	t.Helper()
	block := docexample.Block(t, "../../docs/operations/dashboard.md", "location /leader/")
	dir := t.TempDir()
	users := filepath.Join(dir, "users")
	block = strings.NewReplacer("http://127.0.0.1:4041/", address, "/etc/nginx/leader.users", users).Replace(block)
	plain, encrypted = servertest.FreePort(), servertest.FreePort()
	certificate := redistest.NewCertificates(t).Server
	config := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; events {}
http {
	access_log off;
	client_body_temp_path %[1]s/1; proxy_temp_path %[1]s/2; fastcgi_temp_path %[1]s/3; uwsgi_temp_path %[1]s/4; scgi_temp_path %[1]s/5;
	server { listen 127.0.0.1:%[2]d; %[3]s }
	server { listen 127.0.0.1:%[4]d ssl; ssl_certificate %[5]s; ssl_certificate_key %[6]s; %[7]s }
}`, dir, plain, strings.Replace(block, "/leader/", "/", 1), encrypted, certificate.CertFile, certificate.KeyFile, block)
	for file, text := range map[string]string{users: "alice:{PLAIN}secret\n", filepath.Join(dir, "nginx.conf"): config} {
		must.Succeed(t, os.WriteFile(file, []byte(text), 0o600))
	}
	server := servertest.New(t)
	server.Command = func() *exec.Cmd { return exec.Command(nginx, "-e", "stderr", "-c", filepath.Join(dir, "nginx.conf")) }
	server.IsReady = func() bool {
		conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", encrypted))
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
	server.Start()
	return plain, encrypted
}
