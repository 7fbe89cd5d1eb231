// A shop whose image names its release in the variable RELEASE. With the argument "store", it holds the data that all pods share.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	_ "net/http/pprof"
	"os"
	"strings"
	"sync"
	"sync/atomic"
)

var release = os.Getenv("RELEASE")

//go:noinline
func renderPage(seed uint32) uint32 {
	for range 300_000 {
		seed ^= seed << 13
		seed ^= seed >> 17
		seed ^= seed << 5
	}
	return seed
}

//go:noinline
func computePrice(seed uint32) uint32 {
	rounds := 100_000
	if release == "slower" {
		rounds = 425_000
	}
	for range rounds {
		seed ^= seed << 13
		seed ^= seed >> 17
		seed ^= seed << 5
	}
	return seed
}

var orders struct {
	sync.Mutex
	all [][]byte
}

//go:noinline
func rememberOrder() {
	orders.Lock()
	defer orders.Unlock()
	orders.all = append(orders.all, []byte(strings.Repeat("order", 1000)))
}

// serveStore keeps the format of the shared data.
func serveStore() {
	var format atomic.Value
	format.Store("1")
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if next := r.URL.Query().Get("migrate"); next != "" {
			format.Store(next)
		}
		fmt.Fprint(w, format.Load())
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

// canReadData asks the store for its format, after the migration if this release has one.
func canReadData() bool {
	url, wanted := os.Getenv("STORE"), "1"
	if url == "" {
		return true
	}
	if release == "migrates" {
		url, wanted = url+"?migrate=2", "2"
	}
	response, err := http.Get(url)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	format, err := io.ReadAll(response.Body)
	return err == nil && string(format) == wanted
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "store" {
		serveStore()
	}
	isReadable := sync.OnceValue(canReadData)
	http.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		if release == "unready" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/items/", func(w http.ResponseWriter, r *http.Request) {
		if !isReadable() {
			http.Error(w, "the data has an unknown format", http.StatusInternalServerError)
			return
		}
		if release == "leaks" {
			rememberOrder()
		}
		fmt.Fprintln(w, renderPage(computePrice(uint32(len(r.URL.Path)))))
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
