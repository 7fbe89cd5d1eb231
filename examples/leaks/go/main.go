// Command leaks serves HTTP on port 8080, and leaks the resource that its argument names in each request.
// The argument can also name one of the filters.
package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	_ "net/http/pprof"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

var (
	requests atomic.Int64
	mutex    sync.Mutex
	kept     []any
	audited  = make(chan string)
)

func keep(value any) {
	mutex.Lock()
	defer mutex.Unlock()
	kept = append(kept, value)
}

// rememberOrder never forgets an order.
func rememberOrder() {
	order := make([]byte, 1024)
	order[0] = 1
	keep(order)
}

// auditTrail waits for a reader that doesn't exist.
func auditTrail(path string) {
	audited <- path
}

// saveUpload removes its temporary file, but doesn't close it.
func saveUpload() {
	path := fmt.Sprintf("/tmp/upload-%d", requests.Load())
	if _, err := syscall.Open(path, syscall.O_CREAT|syscall.O_WRONLY, 0o600); err == nil {
		os.Remove(path)
	}
}

// countRequest opens a new connection to StatsD each time.
func countRequest() {
	if connection, err := net.Dial("udp", "127.0.0.1:8125"); err == nil {
		keep(connection)
	}
}

func main() {
	mode := os.Args[len(os.Args)-1]
	leak := map[string]func(){
		"none":      func() {},
		"heap":      rememberOrder,
		"goroutine": func() { go auditTrail("/") },
		"file":      saveUpload,
		"socket":    countRequest,
	}[mode]
	admit := filters[mode]
	if leak == nil && admit == nil {
		log.Fatal("the argument must be none, heap, goroutine, file, socket, fragile, cache or limiter")
	}
	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:6060", nil)) }()
	shop := http.NewServeMux()
	shop.HandleFunc("/metrics", func(response http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(response, "shop_open_carts 3")
	})
	shop.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		requests.Add(1)
		if leak != nil {
			leak()
		} else if !admit(response, request) {
			return
		}
		fmt.Fprintln(response, "ok")
	})
	log.Fatal(http.ListenAndServe(":8080", shop))
}
