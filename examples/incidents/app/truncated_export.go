package main

import (
	"fmt"
	"net/http"
	"time"
)

// reportShop streams a table, whose rows it reads in pages.
func reportShop(mux *http.ServeMux) {
	mux.HandleFunc("GET /reports/{id}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "order,amount")
		for page := 1; ; page++ {
			rows, err := call(r.Context(), time.Second, "GET", fmt.Sprintf("/rows/%s/%d", r.PathValue("id"), page), nil)
			if err != nil && fixed {
				panic(http.ErrAbortHandler)
			}
			if len(rows) == 0 {
				return
			}
			w.Write(rows)
		}
	})
}

func rows(mux *http.ServeMux) {
	mux.HandleFunc("GET /rows/{id}/{page}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("page") != "1" {
			return
		}
		for row := range 20 {
			fmt.Fprintf(w, "%s-%d,%d\n", r.PathValue("id"), row, 3*row)
		}
	})
}
