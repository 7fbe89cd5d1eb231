package main

import (
	"context"
	"log"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// connect returns a pool with more options, after it has created the tables. The lock lets replicas start at the same time.
func connect(options, schema string) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(env("DATABASE_URL", "postgres://app@postgres:5432/postgres") + "?connect_timeout=2&sslmode=disable&" + options)
	if err != nil {
		log.Fatal(err)
	}
	config.PingTimeout = time.Second
	// A dead connection would otherwise keep its place in the pool for 15 seconds after its timeout.
	config.BeforeClose = func(connection *pgx.Conn) {
		if connection.IsClosed() {
			connection.PgConn().Conn().Close()
		}
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		log.Fatal(err)
	}
	for ; ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		_, err = pool.Exec(ctx, "SELECT pg_advisory_xact_lock(1); "+schema)
		cancel()
		if err == nil {
			return pool
		}
		log.Printf("waiting for the database: %v", err)
	}
}
