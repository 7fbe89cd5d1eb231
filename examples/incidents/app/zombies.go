package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os/exec"
	"sync/atomic"
	"time"
)

// Like git, the tool leaves its maintenance to a helper that outlives it.
const syncScript = "date +%s; sleep 1 > /dev/null 2>&1 &"

// syncingShop runs a tool every 10 seconds, and waits for it.
func syncingShop(mux *http.ServeMux) {
	var revision atomic.Value
	revision.Store("none")
	go func() {
		for range time.Tick(10 * time.Second) {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			output, err := exec.CommandContext(ctx, "sh", "-c", syncScript).Output()
			cancel()
			if err != nil {
				log.Printf("failed to sync: %v", err)
				continue
			}
			revision.Store(string(output))
		}
	}()
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "Item %s at revision %s", r.PathValue("id"), revision.Load())
	})
}
