package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"time"
)

// client sends each request once: Go repeats a POST only if no byte of it was sent.
var client = http.Client{Timeout: time.Second, Transport: &http.Transport{}}

// member is the JSON gateway of one etcd process.
type member struct{ host string }

// get returns the value of a key, or an empty string if the key doesn't exist.
func (m member) get(key string, serializable bool) (string, error) {
	var response struct{ Kvs []struct{ Value []byte } }
	err := m.call("range", map[string]any{"key": []byte(key), "serializable": serializable}, &response)
	if err != nil || len(response.Kvs) == 0 {
		return "", err
	}
	return string(response.Kvs[0].Value), nil
}

func (m member) put(key, value string) error {
	return m.call("put", map[string]any{"key": []byte(key), "value": []byte(value)}, &struct{}{})
}

func (m member) deleteKeys(keys []string) error {
	for _, key := range keys {
		err := retry(func() error { return m.call("deleterange", map[string]any{"key": []byte(key)}, &struct{}{}) })
		if err != nil {
			return fmt.Errorf("failed to delete %s: %w", key, err)
		}
	}
	return nil
}

func (m member) call(method string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	url := fmt.Sprintf("http://%s/v3/kv/%s", net.JoinHostPort(m.host, "2379"), method)
	answer, err := client.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s responded with %s", url, answer.Status)
	}
	return json.NewDecoder(answer.Body).Decode(response)
}

// retry repeats a request that is not part of a concurrent history.
func retry(request func() error) (err error) {
	for range 20 {
		if err = request(); err == nil {
			break
		}
		time.Sleep(250 * time.Millisecond)
	}
	return err
}
