//go:build linux || darwin

package mysqlstore_test

import (
	"fmt"
	"testing"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/mysqlstore"
)

func TestRotationToANewUser(t *testing.T) {
	t.Parallel()
	server := start(t)
	root := open(t, "root@tcp("+server.Addr()+")/jobs?multiStatements=true")
	rotation := &storecases.Rotation{
		AddUser: func(user, password string) {
			execute(t, root, fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'", user, password), mysqlstore.Grants(user))
		},
		RemoveUser: func(user string) { execute(t, root, "DROP USER "+user) },
	}
	currentLogin = rotation.Login
	rotation.Run(t, func() contract.Store {
		config, err := mysql.ParseDSN("tcp(" + server.Addr() + ")/jobs")
		must.Succeed(t, err)
		db, err := openMySQL(config)
		must.Succeed(t, err)
		t.Cleanup(func() { _ = db.Close() })
		db.SetMaxIdleConns(6)
		return mysqlstore.New(db)
	})
}

func TestSessionOfADroppedUserIsRecognized(t *testing.T) {
	t.Parallel()
	server := start(t)
	root := open(t, "root@tcp("+server.Addr()+")/jobs")
	execute(t, root, "CREATE USER worker")
	conn, err := open(t, "worker@tcp("+server.Addr()+")/").Conn(t.Context())
	must.Succeed(t, err)
	defer conn.Close()
	if mysqlstore.IsDropped(t.Context(), conn) {
		t.Error("a user without privileges: got IsDropped = true, want false")
	}
	execute(t, root, "DROP USER worker")
	if !mysqlstore.IsDropped(t.Context(), conn) {
		t.Error("after DROP USER: got IsDropped = false, want true")
	}
}
