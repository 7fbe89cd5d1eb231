package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// Only the fixed variant drops the events beyond this number.
const maxEvents = 200

// outbox has the events that the audit service has not accepted yet.
type outbox struct {
	mutex  sync.Mutex
	events [][]byte
}

func (o *outbox) add(event []byte) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if !fixed || len(o.events) < maxEvents {
		o.events = append(o.events, event)
	}
}

func (o *outbox) take() []byte {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if len(o.events) == 0 {
		return nil
	}
	event := o.events[0]
	o.events[0] = nil
	o.events = o.events[1:]
	return event
}

// deliver sends each event until it has arrived.
func (o *outbox) deliver() {
	for {
		event := o.take()
		if event == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		for {
			if _, err := call(context.Background(), time.Second, "POST", "/events", bytes.NewReader(event)); err == nil {
				break
			}
			time.Sleep(500 * time.Millisecond)
		}
	}
}

// auditedShop sends a copy of each page to the audit service in the background.
func auditedShop(mux *http.ServeMux) {
	var events outbox
	go events.deliver()
	mux.HandleFunc("GET /items/{id}", func(w http.ResponseWriter, r *http.Request) {
		page := bytes.Repeat(fmt.Appendf(nil, "<li>Item %.8s</li>\n", r.PathValue("id")), 2000)
		events.add(page)
		w.Write(page)
	})
}

func audit(mux *http.ServeMux) {
	mux.HandleFunc("POST /events", func(w http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
}
