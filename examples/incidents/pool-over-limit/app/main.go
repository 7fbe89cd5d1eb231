// A service with a pool of 25 connections, or of 10 in the fixed variant. Its database allows 50.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
)

func main() {
	db, err := sql.Open("pgx", "postgres://app@postgres:5432/postgres?sslmode=disable&connect_timeout=2")
	if err != nil {
		log.Fatal(err)
	}
	size := 25
	if os.Getenv("VARIANT") == "fixed" {
		size = 10
	}
	db.SetMaxOpenConns(size)
	db.SetMaxIdleConns(size)
	db.SetConnMaxLifetime(30 * time.Minute)
	http.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 3*time.Second)
		defer cancel()
		var name string
		row := db.QueryRowContext(ctx, "SELECT 'Item ' || $1::text FROM pg_sleep(0.05)", r.PathValue("id"))
		if err := row.Scan(&name); err != nil {
			log.Printf("failed to query: %v", err)
			http.Error(w, "no database", http.StatusServiceUnavailable)
			return
		}
		w.Write([]byte(name))
	})
	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 75 * time.Second}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	stop, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	<-stop.Done()
	server.Shutdown(context.Background())
}
