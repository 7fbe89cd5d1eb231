package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

func write(value string, at time.Duration) operation {
	return operation{Key: "k", IsWrite: true, Value: value, Call: at, Return: at + 1}
}

func unknownWrite(value string, at time.Duration) operation {
	op := write(value, at)
	op.IsUnknown = true
	return op
}

func read(value string, at time.Duration) operation {
	return operation{Key: "k", Value: value, Call: at, Return: at + 1}
}

func TestHistoriesGetTheirResult(t *testing.T) {
	manyUnknown := []operation{write("a", 0), write("b", 100), read("a", 110)}
	for i := range 60 {
		manyUnknown = append(manyUnknown, unknownWrite(fmt.Sprint(i), time.Duration(10+i)))
	}
	cases := map[string]struct {
		operations []operation
		expected   porcupine.CheckResult
	}{
		"current read":                    {[]operation{read("", 0), write("a", 10), read("a", 20)}, porcupine.Ok},
		"stale read":                      {[]operation{write("a", 0), write("b", 10), read("a", 20)}, porcupine.Illegal},
		"invented value":                  {[]operation{read("a", 0)}, porcupine.Illegal},
		"unknown write happens later":     {[]operation{unknownWrite("a", 0), write("b", 10), read("a", 20)}, porcupine.Ok},
		"unknown write never happens":     {[]operation{write("a", 0), unknownWrite("b", 10), read("a", 20)}, porcupine.Ok},
		"unknown write happens twice":     {[]operation{unknownWrite("a", 0), read("a", 10), write("b", 20), read("a", 30)}, porcupine.Illegal},
		"stale read after unknown writes": {manyUnknown, porcupine.Illegal},
	}
	for name, c := range cases {
		if result, _, _ := check(c.operations, time.Minute); result != c.expected {
			t.Errorf("%s: got %s instead of %s", name, result, c.expected)
		}
	}
}

func TestOnlySuccessesWithinFaultCount(t *testing.T) {
	h := history{StartedAt: time.Unix(100, 0), Operations: []operation{write("a", 0), read("a", 20), unknownWrite("b", 22), read("a", 40)}}
	if count := h.countSucceeded(h.StartedAt.Add(10), h.StartedAt.Add(30)); count != 1 {
		t.Errorf("got %d operations during the fault", count)
	}
	if count := h.countSucceeded(time.Time{}, time.Time{}); count != 3 {
		t.Errorf("got %d operations without bounds", count)
	}
}
