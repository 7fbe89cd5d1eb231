package main

import (
	"fmt"
	"net/http"
	"time"
)

// shop has no mistake in its code. The pairs that use it have one in their manifest.
func shop(mux *http.ServeMux) {
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(30 * time.Millisecond)
		fmt.Fprintf(w, "Item %s", r.PathValue("id"))
	})
}
