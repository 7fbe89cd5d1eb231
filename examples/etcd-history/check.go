package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// register is the model of one key: a read returns the value of the latest write.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		if op.IsWrite {
			return true, op.Value
		}
		return op.Value == state, state
	},
	DescribeOperation: func(input, _ any) string {
		op := input.(operation)
		if op.IsWrite {
			return fmt.Sprintf("put(%q) on %s", op.Value, op.Member)
		}
		return fmt.Sprintf("get() on %s: %q", op.Member, op.Value)
	},
}

// check judges each key alone. For an illegal history, it also returns the first such key and the data for its picture.
func check(operations []operation, timeout time.Duration) (porcupine.CheckResult, string, porcupine.LinearizationInfo) {
	keys, overall := partition(operations), porcupine.Ok
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		result, info := porcupine.CheckOperationsVerbose(register, keys[key], timeout/time.Duration(len(keys)))
		if result == porcupine.Illegal {
			return result, key, info
		}
		if result == porcupine.Unknown {
			overall = result
		}
	}
	return overall, "", porcupine.LinearizationInfo{}
}

// partition returns the operations of each key.
//
// An unknown write ends after all other operations, so each one multiplies the orders to try. Values are unique, so one that no client
// has read can be placed last, and is dropped.
func partition(operations []operation) map[string][]porcupine.Operation {
	wasRead := map[string]bool{}
	for _, op := range operations {
		wasRead[op.Value] = wasRead[op.Value] || !op.IsWrite
	}
	keys, never := map[string][]porcupine.Operation{}, lastReturn(operations)+1
	for _, op := range operations {
		if op.IsUnknown {
			op.Return = never
		}
		if !op.IsUnknown || wasRead[op.Value] {
			keys[op.Key] = append(keys[op.Key], porcupine.Operation{ClientId: op.Client, Input: op, Call: int64(op.Call), Return: int64(op.Return)})
		}
	}
	return keys
}
