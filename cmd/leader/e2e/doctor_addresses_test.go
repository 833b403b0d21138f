//go:build unix

package e2e

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
)

// expectDiagnosis checks that the doctor exits with status, and that its report contains want.
func expectDiagnosis(t *testing.T, url string, status int, want string, flags ...string) {
	t.Helper()
	expectIn(t, runDoctor(t, url, status, func(text string) bool { return strings.Contains(text, want) }, flags...), want)
}

func TestDoctorNamesAProxyThatSplitsReads(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	writer := mysqltest.Start(t, "--server-id=1")
	reader := mysqltest.Start(t, "--server-id=2")
	for _, server := range []*mysqltest.Server{writer, reader} {
		admin := sqltest.Open(t, "mysql", "root@tcp("+server.Addr()+")/?multiStatements=true")
		sqltest.Execute(t, admin, "CREATE DATABASE jobs; USE jobs;\n"+mysqlstore.Schema)
	}
	url := "mysql://root@" + mysqltest.SplitReads(t, writer, reader) + "/jobs"
	const cause = "splits reads from writes"
	expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "writes have no effect", cause)

	execute(t, session(t, "mysql://root@"+reader.Addr()+"/jobs"), "SET GLOBAL read_only = ON")
	expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "read-only", cause)

	unsplit := "mysql://root@" + mysqltest.SplitReads(t, writer, writer) + "/jobs"
	expectHeadline(t, unsplit, "nightly", 0, "a candidate can be elected")
}

// Behind Pgpool-II too, the driver finds its session read-only although the server is writable.
func TestDoctorExplainsARejectedSession(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := postgresWithTables(t) + "&target_session_attrs=read-write&default_transaction_read_only=on"
	expectDiagnosis(t, url, exit.CheckFailed, "Behind Pgpool-II, remove target_session_attrs", "-o", "json")
}

func TestDoctorOfEtcdNamesDeadAddresses(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	member := servertest.StartEtcd(t, 1).Members[0]
	dead := servertest.NewProxy(t, member.Addr())
	dead.Cut()
	url := "etcd://" + member.Addr() + "," + dead.Addr()
	startRun(t, url, append([]string{"--key", "nightly", "--ttl", "3s"}, readLineCommand...)...).awaitLog("leading")
	expectHeadline(t, url, "nightly", 0, "addresses in the URL do not respond", ": "+dead.Addr())
}

func TestDoctorOfEtcdAcceptsASlowAddress(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	certificates := redistest.NewCertificates(t)
	address := etcdWithCertificate(t, certificates.Server)
	slow := servertest.NewProxy(t, address)
	slow.Delay(125 * time.Millisecond) // in each direction
	url := "etcds://" + address + "," + slow.Addr()
	expectDiagnosis(t, url, 0, "OK    topology", "--tls-ca", certificates.CAFile)
}
