package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"time"
)

// preloadingShop reads 100 pages of the catalog before it opens its port.
func preloadingShop(mux *http.ServeMux) {
	pages := 0
	for pages < 100 {
		if _, err := call(context.Background(), 2*time.Second, "GET", fmt.Sprintf("/catalog/%d", pages), nil); err != nil {
			log.Printf("waiting for the catalog: %v", err)
			time.Sleep(time.Second)
			continue
		}
		pages++
	}
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "Item %s of %d pages", r.PathValue("id"), pages)
	})
}

func catalog(mux *http.ServeMux) {
	mux.HandleFunc("GET /catalog/{page}", func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(100 * time.Millisecond)
		fmt.Fprintf(w, "Page %s", r.PathValue("page"))
	})
}
