package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file has an application for each kind of server. It used the server before the election did,
// and has its own data, user and client.

// An application records a visit, and returns the number of its orders.
type application func(ctx context.Context) (int, error)

// allOrders is the number of orders that an application stores when it starts.
const allOrders = 100

// checkApplication checks that the application's client works, and that its data is complete.
func (f *fleet) checkApplication(when string) {
	f.Helper()
	if f.application == nil {
		return
	}
	ctx, cancel := context.WithTimeout(f.Context(), 2*testTimeout)
	defer cancel()
	orders, err := f.application(ctx)
	for deadline := time.Now().Add(testTimeout); err != nil && time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond) // the client may have to reconnect
		orders, err = f.application(ctx)
	}
	if err != nil || orders != allOrders {
		f.problemf("the application %s: got %d orders and error %v, want %d orders", when, orders, err, allOrders)
	}
}

// redisOrders is the key of the orders. On a Cluster, the election's primary holds it.
const redisOrders = "{jobs}orders"

// addRedisApplicationUser creates the application's user, who is no administrator.
func addRedisApplicationUser(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	redisusers.Change(t, "ACL SETUSER app on >app ~* &* +@all -@admin", servers...)
}

// startRedisApplication starts an application whose client has the given addresses.
func startRedisApplication(t *testing.T, options *redis.UniversalOptions, servers ...*redistest.Server) application {
	t.Helper()
	addRedisApplicationUser(t, servers...)
	options.Username = "app"
	options.Password = "app"
	options.TLSConfig = servers[0].TLSConfig()
	options.ReadTimeout = testTimeout
	client := redis.NewUniversalClient(options)
	t.Cleanup(func() { _ = client.Close() })

	for id := range allOrders {
		must.Succeed(t, client.SAdd(t.Context(), redisOrders, id).Err())
	}
	return func(ctx context.Context) (int, error) {
		if err := client.Incr(ctx, "{jobs}visits").Err(); err != nil {
			return 0, err
		}
		count, err := client.SCard(ctx, redisOrders).Result()
		return int(count), err
	}
}

// applicationTables is the SQL that creates the application's tables.
const applicationTables = "CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE visits (page int); "

func postgresApplicationURL(addr string) string {
	return "postgres://app:app@" + addr + "/postgres?sslmode=disable"
}

// startPostgresApplication starts an application that reaches the server at addr.
func startPostgresApplication(t *testing.T, server *postgrestest.Server, addr string) application {
	t.Helper()
	psql(t, server.URL(), "CREATE USER app PASSWORD 'app'; GRANT CREATE ON SCHEMA public TO app")
	psql(t, server.URL(), applicationTables+"GRANT ALL ON orders, visits TO app")
	return startSQLApplication(t, sqltest.Open(t, "pgx", postgresApplicationURL(addr)))
}

func mysqlApplicationDSN(addr string) string { return "app:app@tcp(" + addr + ")/jobs" }

// startMySQLApplication starts an application that reaches the server at addr.
func startMySQLApplication(t *testing.T, server *mysqltest.Server, addr string) application {
	t.Helper()
	mysql(t, server, "CREATE DATABASE IF NOT EXISTS jobs; USE jobs; "+applicationTables)
	mysql(t, server, "CREATE USER app IDENTIFIED BY 'app'; GRANT ALL ON jobs.* TO app")
	return startSQLApplication(t, sqltest.Open(t, "mysql", mysqlApplicationDSN(addr)))
}

func startSQLApplication(t *testing.T, db *sql.DB) application {
	t.Helper()
	db.SetConnMaxLifetime(defaultTTL / 2) // so that it follows a host name, and has to log in again
	for id := range allOrders {
		sqltest.Execute(t, db, fmt.Sprintf("INSERT INTO orders VALUES (%d)", id))
	}
	return func(ctx context.Context) (orders int, err error) {
		if _, err := db.ExecContext(ctx, "INSERT INTO visits VALUES (1)"); err != nil {
			return 0, err
		}
		err = db.QueryRowContext(ctx, "SELECT count(*) FROM orders").Scan(&orders)
		return orders, err
	}
}

// orderLines is the data of the applications that have no tables.
var orderLines = strings.Repeat("order\n", allOrders)

// startEtcdApplication starts an application whose client is etcdctl. The member must require logins.
func startEtcdApplication(t *testing.T, member *servertest.Member) application {
	t.Helper()
	for _, command := range []string{
		"role add app",
		"role grant-permission app --prefix=true readwrite shop/",
		"user add app:app",
		"user grant-role app app",
	} {
		etcdctl(t, member, strings.Fields(command)...)
	}
	const login = "--user=app:app"
	etcdctl(t, member, login, "put", "shop/orders", orderLines)
	return func(context.Context) (int, error) {
		if err := etcdctlCommand(t, member, login, "put", "shop/visit", "1").Run(); err != nil {
			return 0, err
		}
		orders, err := etcdctlCommand(t, member, login, "get", "--print-value-only", "shop/orders").Output()
		return strings.Count(string(orders), "order"), err
	}
}

// startFileApplication starts an application that keeps its files in dir.
func startFileApplication(t *testing.T, dir string) application {
	t.Helper()
	orders := write(t, dir, "orders", orderLines, 0o600)
	return func(context.Context) (int, error) {
		err := os.WriteFile(filepath.Join(dir, "visit"), nil, 0o600)
		return strings.Count(contentOf(orders), "order"), err
	}
}
