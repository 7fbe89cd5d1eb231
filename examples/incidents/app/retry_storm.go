package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"sync/atomic"
	"time"
)

// Each request earns a tenth of a retry. Only the fixed variant looks at this budget.
var budget atomic.Int64

func price(ctx context.Context, id string) (data []byte, err error) {
	if budget.Load() < 100 {
		budget.Add(1)
	}
	for attempt := 1; ; attempt++ {
		data, err = call(ctx, 400*time.Millisecond, "GET", "/prices/"+id, nil)
		if err == nil || attempt == 5 || ctx.Err() != nil {
			return data, err
		}
		if fixed {
			if budget.Load() < 10 {
				return nil, err
			}
			budget.Add(-10)
		}
	}
}

// prices is the dependency: 10 workers handle 250 requests per second, and 400 more requests can wait.
func prices(mux *http.ServeMux) {
	queue := make(chan chan struct{}, 400)
	for range 10 {
		go func() {
			for done := range queue {
				time.Sleep(40 * time.Millisecond)
				close(done)
			}
		}()
	}
	mux.HandleFunc("GET /prices/{id}", func(w http.ResponseWriter, r *http.Request) {
		done := make(chan struct{})
		select {
		case queue <- done:
			<-done
			fmt.Fprint(w, "9.90")
		default:
			http.Error(w, "busy", http.StatusServiceUnavailable)
		}
	})
}

// retryingShop asks for each price up to five times, without a pause.
func retryingShop(mux *http.ServeMux) {
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		amount, err := price(r.Context(), r.PathValue("id"))
		if err != nil {
			log.Printf("price: %v", err)
			http.Error(w, "no price", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "Item %s costs %s", r.PathValue("id"), amount)
	})
}
