package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

var upstream = env("UPSTREAM_URL", "http://upstream:8080")

var client = &http.Client{Transport: &http.Transport{
	DialContext:         (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
	MaxIdleConnsPerHost: 10,
	IdleConnTimeout:     30 * time.Second,
}}

// call sends a request to the dependency, and returns the body of its response.
func call(ctx context.Context, timeout time.Duration, method, path string, body io.Reader) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, upstream+path, body)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, response.Status)
	}
	return data, err
}
