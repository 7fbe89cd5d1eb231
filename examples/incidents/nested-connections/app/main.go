// A shop that reads an item in a transaction, and its price with another query.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
)

// With the keepalives, the database frees the places of dead connections.
var pool = connect("pool_min_conns=20&pool_max_conns=20&tcp_keepalives_idle=10&tcp_keepalives_interval=2&tcp_keepalives_count=3", `
	CREATE TABLE IF NOT EXISTS items AS SELECT n AS id, 'Item ' || n AS name FROM generate_series(1, 100) n;
	CREATE TABLE IF NOT EXISTS prices AS SELECT n AS item, 350 + n % 23 * 100 AS cents FROM generate_series(1, 100) n`)

type item struct {
	ID    int64  `json:"id"`
	Name  string `json:"name"`
	Cents int    `json:"cents"`
}

const priceQuery = "SELECT cents FROM prices WHERE item = $1"

func find(ctx context.Context, id int64) (item, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	found := item{ID: id}
	err := pgx.BeginFunc(ctx, pool, func(transaction pgx.Tx) error {
		// The sleep replaces the work of a real query.
		if err := transaction.QueryRow(ctx, "SELECT name FROM items, pg_sleep(0.02) WHERE id = $1", id).Scan(&found.Name); err != nil {
			return err
		}
		if fixed {
			return transaction.QueryRow(ctx, priceQuery, id).Scan(&found.Cents)
		}
		return priceOf(id, &found.Cents)
	})
	return found, err
}

// priceOf reads a price with a connection from the pool. Its caller can pass neither a transaction nor a deadline.
func priceOf(id int64, cents *int) error {
	return pool.QueryRow(context.Background(), priceQuery, id).Scan(cents)
}

func main() {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseInt(r.PathValue("id"), 10, 32)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		// A canceled query closes its connection, so a client that leaves doesn't cancel it.
		switch found, err := find(context.WithoutCancel(r.Context()), id); {
		case errors.Is(err, pgx.ErrNoRows):
			http.NotFound(w, r)
		case err != nil:
			log.Printf("request failed: %v", err)
			http.Error(w, "unavailable", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(found)
		}
	})
	serve(mux)
}
