// Command etcd-history records what concurrent clients of etcd observe, and checks that this history is linearizable.
//
// Exit status: 0 if the history is linearizable, 1 if it is not, 2 after an error, and 3 if the check has no result.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
)

var (
	errIllegal   = errors.New("the history is not linearizable")
	errUndecided = errors.New("the check has no result")
)

func main() {
	err := errors.New("the command must be record or check")
	if len(os.Args) > 1 && os.Args[1] == "record" {
		err = recordCommand(os.Args[2:])
	} else if len(os.Args) > 1 && os.Args[1] == "check" {
		err = checkCommand(os.Args[2:])
	}
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "etcd-history:", err)
	switch {
	case errors.Is(err, errIllegal):
		os.Exit(1)
	case errors.Is(err, errUndecided):
		os.Exit(3)
	default:
		os.Exit(2)
	}
}

// recordCommand reads and writes until SIGTERM, and then stores the history.
func recordCommand(arguments []string) error {
	flags := flag.NewFlagSet("record", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "Hosts of the members, separated by commas.")
	path := flags.String("history", "", "File to write.")
	prefix := flags.String("prefix", "", "Prefix of the keys, which no earlier history has used.")
	serializable := flags.Bool("serializable", false, "Let members answer reads without asking the leader.")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	return writeJSON(*path, record(ctx, members(*endpoints), *prefix, *serializable))
}

// checkCommand completes a history with a read of each key, stores it among the results, and checks it.
func checkCommand(arguments []string) error {
	flags := flag.NewFlagSet("check", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "Hosts of the members, separated by commas.")
	path := flags.String("history", "", "File that record has written.")
	results := flags.String("results", "/results", "Directory for history.json and counterexample.html.")
	timeout := flags.Duration("timeout", 30*time.Second, "Time limit of the check.")
	minimum := flags.Int("min-operations", 10, "Minimum number of operations that succeed during the fault.")
	var from, until time.Time
	flags.Func("fault-start", "Time in RFC 3339. Defaults to the start of the history.", optionalTime(&from))
	flags.Func("fault-end", "Time in RFC 3339. Defaults to the end of the history.", optionalTime(&until))
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	history, err := readHistory(*path)
	if err != nil {
		return err
	}
	duringFault, member := history.countSucceeded(from, until), members(*endpoints)[0]
	if err := history.appendFinalReads(member); err != nil {
		return err
	}
	if err := writeJSON(filepath.Join(*results, "history.json"), history); err != nil {
		return err
	}
	if err := member.deleteKeys(history.Keys); err != nil {
		return err
	}

	result, key, info := check(history.Operations, *timeout)
	outputs := map[string]any{"operations": len(history.Operations), "operationsDuringFault": duringFault}
	switch {
	case result == porcupine.Illegal:
		outputs["linearizable"] = false
		err = fmt.Errorf("%w for the key %s; see counterexample.html", errIllegal, key)
		err = errors.Join(err, porcupine.VisualizePath(register, info, filepath.Join(*results, "counterexample.html")))
	case result == porcupine.Unknown:
		err = fmt.Errorf("%w after %s", errUndecided, *timeout)
	case duringFault < *minimum:
		err = fmt.Errorf("%w: only %d operations succeeded during the fault", errUndecided, duringFault)
	default:
		outputs["linearizable"] = true
	}
	if err != nil {
		outputs["message"] = err.Error()
	}
	return errors.Join(err, writeJSON("/dev/termination-log", outputs))
}

func members(endpoints string) []member {
	var all []member
	for host := range strings.SplitSeq(endpoints, ",") {
		all = append(all, member{host})
	}
	return all
}

func optionalTime(target *time.Time) func(string) error {
	return func(text string) error {
		if text == "" {
			return nil
		}
		return target.UnmarshalText([]byte(text))
	}
}

func writeJSON(path string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
