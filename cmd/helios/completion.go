package main

import "github.com/spf13/cobra"

// flagChoices lists the values that shells offer for flags with a fixed set of values. Cobra derives
// all other completions from the commands and flags.
var flagChoices = map[string][]string{
	"log-level":     {"debug", "info", "warn", "error"},
	"log-statement": {"none", "ddl", "mod", "all"},
	"ha-mode":       {"standalone", "primary", "standby", "observer", "multi-primary"},
	"ha-conflict":   {"last_write_wins", "branch_wins", "merge"},
	"ha-sync-mode":  {"async", "semi-sync", "sync", "quorum"},
	"ha-profile":    {"default", "fast"},
	"failover":      {"auto", "manual"},
	"index":         {"cosine", "l2", "ip", "l1"},
	"decimal":       {"point", "comma"},
	"date-order":    {"dmy", "mdy", "ymd"},
}

// completeChoices registers flagChoices with each subcommand of root that has the flag.
func completeChoices(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		for name, values := range flagChoices {
			// The call fails only if the command has no such flag.
			_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
		}
	}
}
