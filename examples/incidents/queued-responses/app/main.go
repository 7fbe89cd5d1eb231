package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

var events = make(chan []byte, 200)

// audit passes the response to the workers, without delaying the client.
func audit(event []byte) {
	if !fixed {
		go func() { events <- event }()
		return
	}
	select {
	case events <- event:
	default: // A full queue drops the event.
	}
}

func deliver() {
	for event := range events {
		for {
			_, err := call(context.Background(), 2*time.Second, "POST", "/events", bytes.NewReader(event))
			if err == nil {
				break
			}
			log.Printf("audit: %v", err)
			time.Sleep(time.Second)
		}
	}
}

func main() {
	mux := http.NewServeMux()
	if len(os.Args) > 1 {
		mux.HandleFunc("POST /events", func(w http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
		serve(mux)
		return
	}
	for range 4 {
		go deliver()
	}
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		page := bytes.Repeat(fmt.Appendf(nil, "%-31.31s\n", "Item "+r.PathValue("id")), 1000)
		audit(page)
		w.Write(page)
	})
	serve(mux)
}
