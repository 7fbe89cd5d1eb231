package main

import (
	"container/list"
	"net/http"
	"strings"
	"sync"
	"time"
)

// A filter sees each request before the shop does, and returns whether the shop may answer it.
type filter func(http.ResponseWriter, *http.Request) bool

// filters are the modes for runs with faults. Only "fragile" has bugs.
var filters = map[string]filter{
	"fragile": fragile(),
	"cache":   boundedCache(700),
	"limiter": rateLimiter(80, time.Minute),
}

// fragile leaves a goroutine for each unknown path, and hangs for good after a request for /reindex.
func fragile() filter {
	var index sync.RWMutex
	return func(_ http.ResponseWriter, request *http.Request) bool {
		switch path := request.URL.Path; path {
		case "/":
			readIndex(&index)
		case "/reindex":
			go index.Lock()
		default:
			go auditTrail(path)
		}
		return true
	}
}

func readIndex(index *sync.RWMutex) {
	index.RLock()
	defer index.RUnlock()
}

// boundedCache keeps the pages of the latest paths, also of unknown ones.
func boundedCache(size int) filter {
	var mutex sync.Mutex
	pages, order := map[string]string{}, list.New()
	return func(_ http.ResponseWriter, request *http.Request) bool {
		mutex.Lock()
		defer mutex.Unlock()
		if path := request.URL.Path; pages[path] == "" {
			pages[path] = strings.Repeat("page", 1024)
			order.PushBack(path)
		}
		if order.Len() > size {
			delete(pages, order.Remove(order.Front()).(string))
		}
		return true
	}
}

// rateLimiter refuses the requests above a number per second, and remembers each refused one for a while.
func rateLimiter(perSecond int, memory time.Duration) filter {
	var mutex sync.Mutex
	var second int64
	var count int
	return func(response http.ResponseWriter, _ *http.Request) bool {
		mutex.Lock()
		defer mutex.Unlock()
		if now := time.Now().Unix(); now != second {
			second, count = now, 0
		}
		if count++; count <= perSecond {
			return true
		}
		go rememberRefusal(make([]byte, 4096), memory)
		http.Error(response, "too many requests", http.StatusTooManyRequests)
		return false
	}
}

func rememberRefusal(record []byte, memory time.Duration) {
	time.Sleep(memory)
	clear(record)
}
