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
	switch kind {
	case "postgres":
		return postgresstore.New(must(sql.Open("pgx", address)), pgxlisten.To(address))
	case "mariadb":
		return mysqlstore.New(must(sql.Open("mysql", address)))
	default:
		return etcdstore.New(must(clientv3.New(clientv3.Config{Endpoints: []string{address}})))
	}
}
