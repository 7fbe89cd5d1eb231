package main

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"os"
)

// exportingShop writes each response to a temporary file first. Only the fixed variant deletes it.
func exportingShop(mux *http.ServeMux) {
	rows := bytes.Repeat([]byte("item,1,9.90,EUR\n"), 250)
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, _ *http.Request) {
		export, err := os.CreateTemp("", "export-*.csv")
		if err != nil {
			log.Printf("failed to export: %v", err)
			http.Error(w, "no export", http.StatusInternalServerError)
			return
		}
		defer export.Close()
		if fixed {
			defer os.Remove(export.Name())
		}
		export.Write(rows)
		export.Seek(0, io.SeekStart)
		io.Copy(w, export)
	})
}
