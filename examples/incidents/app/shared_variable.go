package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"
)

// accounts serves all requests, so its field doesn't belong to one of them.
type accounts struct {
	user atomic.Value
}

func (a *accounts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user := r.PathValue("id")
	a.user.Store(user)
	if _, err := call(r.Context(), 2*time.Second, "GET", "/permissions/"+user, nil); err != nil {
		http.Error(w, "unavailable", http.StatusServiceUnavailable)
		return
	}
	if !fixed {
		user = a.user.Load().(string)
	}
	json.NewEncoder(w).Encode(map[string]any{"id": user, "email": "user" + user + "@example.com", "at": time.Now()})
}

func accountShop(mux *http.ServeMux) {
	mux.Handle("GET /accounts/{id}", &accounts{})
}

func users(mux *http.ServeMux) {
	mux.HandleFunc("GET /permissions/{id}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "read")
	})
}
