// A service that keeps the results of a slow query in Redis. The sales never change, so the entries don't expire.
package main

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"
)

const (
	shops          = 100
	poolSize       = 8
	requestTimeout = 3 * time.Second
	// A load can wait for those of all other shops.
	loadTimeout = time.Minute
	// The sleep replaces the work of a real query.
	reportQuery = `SELECT json_build_object('shop', $1::int, 'sales', count(*), 'cents', sum(cents))::text
		FROM sales WHERE shop = $1 AND (SELECT true FROM pg_sleep(2.5))`
)

var pool = connect("pool_min_conns=1&pool_max_conn_idle_time=10s&pool_health_check_period=5s&pool_max_conns="+strconv.Itoa(poolSize),
	"CREATE TABLE IF NOT EXISTS sales AS SELECT n % 100 + 1 AS shop, 350 + n % 23 * 100 AS cents FROM generate_series(1, 1000) n")

var cache = redis.NewClient(&redis.Options{
	Addr:                  env("REDIS_ADDRESS", "redis:6379"),
	PoolSize:              10,
	DialTimeout:           time.Second,
	ReadTimeout:           time.Second,
	ContextTimeoutEnabled: true,
})

var flights singleflight.Group

func key(shop int) string {
	return "report:" + strconv.Itoa(shop)
}

// query computes a report. The database enforces the deadline, so that a timeout neither leaves a running query nor costs a connection.
func query(ctx context.Context, connection *pgxpool.Conn, shop int) (report string, err error) {
	deadline, _ := ctx.Deadline()
	limit := min(max(time.Until(deadline), time.Millisecond), 5*time.Second)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit+time.Second)
	defer cancel()
	if _, err = connection.Exec(ctx, "SET statement_timeout = "+strconv.FormatInt(limit.Milliseconds(), 10)); err == nil {
		err = connection.QueryRow(ctx, reportQuery, shop).Scan(&report)
	}
	return report, err
}

// load computes a report and stores it, unless another request or pod has stored it during the wait for a connection.
func load(ctx context.Context, shop int) (string, error) {
	connection, err := pool.Acquire(ctx)
	if err != nil {
		return "", err
	}
	defer connection.Release()
	report, err := cache.Get(ctx, key(shop)).Result()
	if !errors.Is(err, redis.Nil) {
		return report, err
	}
	if report, err = query(ctx, connection, shop); err != nil {
		return "", err
	}
	return report, cache.Set(ctx, key(shop), report, 0).Err()
}

// loadOnce lets all requests for a report share one load, which continues after they have timed out.
func loadOnce(ctx context.Context, shop int) (string, error) {
	flight := flights.DoChan(key(shop), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
		defer cancel()
		return load(ctx, shop)
	})
	select {
	case result := <-flight:
		return result.Val.(string), result.Err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func find(ctx context.Context, shop int) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch report, err := cache.Get(ctx, key(shop)).Result(); {
	case !errors.Is(err, redis.Nil):
		return report, err
	case fixed:
		return loadOnce(ctx, shop)
	default:
		return load(ctx, shop)
	}
}

// warm loads the missing reports. The order is random, so that pods that start together share the work.
func warm() error {
	var group errgroup.Group
	group.SetLimit(poolSize)
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	defer cancel()
	if err := cache.Ping(ctx).Err(); err != nil {
		return err
	}
	for _, index := range rand.Perm(shops) {
		group.Go(func() error {
			_, err := load(ctx, index+1)
			return err
		})
	}
	return group.Wait()
}

func main() {
	for err := warm(); err != nil; err = warm() {
		log.Printf("failed to warm the cache: %v", err)
		time.Sleep(time.Second)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /reports/{id}", func(w http.ResponseWriter, r *http.Request) {
		shop, err := strconv.Atoi(r.PathValue("id"))
		if err != nil || shop < 1 || shop > shops {
			http.NotFound(w, r)
			return
		}
		report, err := find(r.Context(), shop)
		if err != nil {
			if !errors.Is(err, context.Canceled) {
				log.Printf("request failed: %v", err)
			}
			http.Error(w, "unavailable", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write([]byte(report))
	})
	serve(mux)
}
