package main

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// memoryFlag adds --memory. The budget belongs to the process, so it is not among a node's options.
func memoryFlag(f *pflag.FlagSet, minimum string) {
	f.String("memory", "", "memory budget of the process, such as 4GB, for caches, statements, transactions and the heap; at least "+minimum+" (default 90% of the cgroup's limit or of the machine's memory)")
}

// minimumMemory formats the smallest budget for a number of nodes.
func minimumMemory(nodes int) string { return fmt.Sprintf("%dMB", int64(nodes)*memlimit.MinBudget>>20) }

// applyMemory sets the budget of a process that runs a number of nodes.
func applyMemory(f *pflag.FlagSet, nodes int) error {
	text := f.Lookup("memory").Value.String()
	if text == "" {
		return nil
	}
	bytes, err := memlimit.ParseSize(text)
	if err != nil {
		return fmt.Errorf("--memory %q: %w", text, err)
	}
	if bytes < int64(nodes)*memlimit.MinBudget {
		return fmt.Errorf("--memory %q: must be at least %s", text, minimumMemory(nodes))
	}
	memlimit.SetBudget(bytes)
	return nil
}
