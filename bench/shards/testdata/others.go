package main

import (
	"database/sql"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/etcdstore"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

func open(kind, address string) contract.Store {
	pool := func(driver string) *sql.DB {
		db := must(sql.Open(driver, address))
		db.SetMaxOpenConns(8)
		db.SetMaxIdleConns(8)
		return db
	}
	switch kind {
	case "postgres":
		return postgresstore.New(pool("pgx"), pgxlisten.To(address))
	case "mariadb":
		return mysqlstore.New(pool("mysql"))
	default:
		return etcdstore.New(must(clientv3.New(clientv3.Config{Endpoints: []string{address}})))
	}
}
