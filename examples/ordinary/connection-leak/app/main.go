// A service whose tracer keeps each query with its connection, so that a reset of the connections frees the leak.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	_ "net/http/pprof"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// entry is the note about one query.
type entry struct {
	previous *entry
	text     [632]byte
}

type tracer struct{ keepsQueries bool }

func (t tracer) TraceQueryStart(ctx context.Context, conn *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	data, latest := conn.PgConn().CustomData(), &entry{}
	copy(latest.text[:], query.SQL)
	if t.keepsQueries {
		latest.previous, _ = data["queries"].(*entry)
	}
	data["queries"] = latest
	return ctx
}

func (tracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func main() {
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	config.ConnConfig.Tracer = tracer{keepsQueries: os.Getenv("KEEP_QUERIES") == "true"}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/items/{id}", func(w http.ResponseWriter, r *http.Request) {
		var name string
		if err := pool.QueryRow(r.Context(), "select $1::text", r.PathValue("id")).Scan(&name); err != nil {
			log.Print(err)
			http.Error(w, "no database", http.StatusServiceUnavailable)
			return
		}
		json.NewEncoder(w).Encode(name)
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
