package main

import (
	"fmt"
	"net/http"
	"time"
)

// cachedShop works without its cache, but /ready fails then.
func cachedShop(mux *http.ServeMux) {
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, r *http.Request) {
		if _, err := call(r.Context(), time.Second, "GET", "/healthz", nil); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		// The cache only saves time.
		item, err := call(r.Context(), 200*time.Millisecond, "GET", "/values/"+r.PathValue("id"), nil)
		if err != nil {
			item = fmt.Appendf(nil, "Item %s", r.PathValue("id"))
		}
		w.Write(item)
	})
}

func cache(mux *http.ServeMux) {
	mux.HandleFunc("GET /values/{id}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "Item %s", r.PathValue("id"))
	})
}
