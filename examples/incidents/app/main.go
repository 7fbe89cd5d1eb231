// Services with a mistake that incident reports often name, and their dependencies. The argument selects one.
package main

import (
	"log"
	"net/http"
	"os"
)

var programs = map[string]func(*http.ServeMux){
	"cached-shop":     cachedShop,
	"cache":           cache,
	"retrying-shop":   retryingShop,
	"prices":          prices,
	"audited-shop":    auditedShop,
	"audit":           audit,
	"shop":            shop,
	"syncing-shop":    syncingShop,
	"exporting-shop":  exportingShop,
	"preloading-shop": preloadingShop,
	"catalog":         catalog,
	"account-shop":    accountShop,
	"users":           users,
	"report-shop":     reportShop,
	"rows":            rows,
	"notes":           notes,
	"store":           store,
}

func main() {
	if len(os.Args) != 2 || programs[os.Args[1]] == nil {
		log.Fatal("the argument must be the name of a program")
	}
	mux := http.NewServeMux()
	programs[os.Args[1]](mux)
	serve(mux)
}
