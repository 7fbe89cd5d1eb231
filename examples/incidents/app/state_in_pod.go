package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"
)

// notes keeps its data in the pod. The fixed variant leaves that to a store, which the test doesn't restart.
func notes(mux *http.ServeMux) {
	if !fixed {
		store(mux)
		return
	}
	address, _ := url.Parse(upstream)
	proxy := httputil.NewSingleHostReverseProxy(address)
	proxy.Transport = client.Transport
	proxy.ErrorHandler = func(w http.ResponseWriter, r *http.Request, err error) { w.WriteHeader(http.StatusServiceUnavailable) }
	mux.Handle("/", http.TimeoutHandler(proxy, 2*time.Second, "unavailable"))
}

func store(mux *http.ServeMux) {
	var all sync.Map
	mux.HandleFunc("POST /notes", func(w http.ResponseWriter, r *http.Request) {
		note, err := io.ReadAll(r.Body)
		if err != nil || !json.Valid(note) {
			http.Error(w, "the note must be JSON", http.StatusBadRequest)
			return
		}
		id := rand.Text()
		all.Store(id, note)
		w.Header().Set("Location", "/notes/"+id)
		w.WriteHeader(http.StatusCreated)
	})
	mux.HandleFunc("GET /notes/{id}", func(w http.ResponseWriter, r *http.Request) {
		if note, ok := all.Load(r.PathValue("id")); ok {
			w.Write(note.([]byte))
		} else {
			http.NotFound(w, r)
		}
	})
	mux.HandleFunc("DELETE /notes/{id}", func(w http.ResponseWriter, r *http.Request) { all.Delete(r.PathValue("id")) })
	mux.HandleFunc("GET /count", func(w http.ResponseWriter, r *http.Request) {
		count := 0
		for range all.Range {
			count++
		}
		fmt.Fprint(w, count)
	})
}
