package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	keyCount = 4
	// pause is the time between two operations of a client.
	pause = 50 * time.Millisecond
)

// history contains the operations of all clients.
type history struct {
	StartedAt  time.Time   `json:"startedAt"`
	Keys       []string    `json:"keys"`
	Operations []operation `json:"operations"`
}

// operation is a read or a write. Its times are measured from the start of the history with one monotonic clock.
type operation struct {
	Client  int           `json:"client"`
	Member  string        `json:"member"`
	Key     string        `json:"key"`
	IsWrite bool          `json:"isWrite"`
	Value   string        `json:"value"`
	Call    time.Duration `json:"callNanoseconds"`
	Return  time.Duration `json:"returnNanoseconds"`
	// IsUnknown marks a write without a response, which etcd can execute at any later time.
	IsUnknown bool `json:"isUnknown,omitempty"`
}

// record runs one client for each member until the context ends. A client stays with its member, even if that is cut off.
func record(ctx context.Context, members []member, prefix string, serializable bool) history {
	h := history{StartedAt: time.Now()}
	for i := range keyCount {
		h.Keys = append(h.Keys, fmt.Sprintf("%s/%d", prefix, i))
	}
	recorded := make([][]operation, len(members))
	var clients sync.WaitGroup
	for i, m := range members {
		clients.Go(func() {
			for client, number := i, 0; ctx.Err() == nil; number++ {
				op, err := h.execute(m, client, fmt.Sprintf("%d.%d", i, number), serializable)
				// A failed read has no effect.
				if err == nil || op.IsWrite {
					recorded[i] = append(recorded[i], op)
				}
				// A client has one operation at a time, and an unknown write never ends.
				if op.IsUnknown {
					client += len(members)
				}
				time.Sleep(pause)
			}
		})
	}
	clients.Wait()
	h.Operations = slices.Concat(recorded...)
	return h
}

// execute reads a random key, or writes a unique value to it.
func (h *history) execute(m member, client int, value string, serializable bool) (op operation, err error) {
	op = operation{Client: client, Member: m.host, Key: h.Keys[rand.IntN(len(h.Keys))], IsWrite: rand.IntN(3) == 0}
	op.Call = time.Since(h.StartedAt)
	if op.IsWrite {
		op.Value, err = value, m.put(op.Key, value)
	} else {
		op.Value, err = m.get(op.Key, serializable)
	}
	op.Return, op.IsUnknown = time.Since(h.StartedAt), op.IsWrite && err != nil
	return op, err
}

func readHistory(path string) (*history, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var h history
	return &h, json.Unmarshal(content, &h)
}

// appendFinalReads reads each key. The recording has ended, so these reads follow all other operations without a look at a clock.
func (h *history) appendFinalReads(m member) error {
	end, client := lastReturn(h.Operations), 0
	for _, op := range h.Operations {
		client = max(client, op.Client+1)
	}
	for _, key := range h.Keys {
		op := operation{Client: client, Member: m.host, Key: key, Call: end + 1, Return: end + 2}
		if err := retry(func() (err error) { op.Value, err = m.get(key, false); return err }); err != nil {
			return fmt.Errorf("failed to read %s: %w", key, err)
		}
		h.Operations, end = append(h.Operations, op), op.Return
	}
	return nil
}

// countSucceeded returns the number of operations that succeeded within a period. A zero time is no bound.
func (h *history) countSucceeded(from, until time.Time) (count int) {
	for _, op := range h.Operations {
		if !op.IsUnknown && !h.StartedAt.Add(op.Call).Before(from) && (until.IsZero() || h.StartedAt.Add(op.Return).Before(until)) {
			count++
		}
	}
	return count
}

func lastReturn(operations []operation) (last time.Duration) {
	for _, op := range operations {
		last = max(last, op.Return)
	}
	return last
}
