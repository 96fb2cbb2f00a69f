package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// refuseUnknownSubcommands makes each command that only groups others fail for a word that is none of them. Cobra
// would print its help and exit with 0, so that a script with a misspelled subcommand went on.
func refuseUnknownSubcommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if refuseUnknownSubcommands(cmd); cmd.Runnable() {
			continue
		}
		cmd.SuggestionsMinimumDistance = 2
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			remedy := fmt.Sprintf("%q lists its commands", cmd.CommandPath()+" --help")
			if alike := cmd.SuggestionsFor(args[0]); len(alike) > 0 {
				remedy = fmt.Sprintf("did you mean %q?", alike[0])
			}
			return fmt.Errorf("unknown command %q for %q: %s", args[0], cmd.CommandPath(), remedy)
		}
	}
}

// flagTopic is a section of a command's help.
type flagTopic struct {
	title string
	flags []string
}

var serverTopics = []flagTopic{
	{"Node", []string{"data", "node-id", "database", "listen", "http", "max-connections", "features", "max-protocol"}},
	{"Memory and disk", []string{"memory", "cache-size", "transaction-memory", "free-space-min", "file-check-interval", "max-slot-wal-keep-size"}},
	{"Security", []string{"password-file", "cluster-secret-file", "hba-file", "http-allow", "tls-ca", "tls-cert", "tls-key"}},
	{"Cluster", []string{
		"ha-mode", "first-primary", "ha-bind", "advertise", "observers", "cluster", "shard", "zone", "weight", "convert-standalone",
	}},
	{"Replication and failover", []string{
		"ha-primary", "ha-upstream", "ha-sync-mode", "ha-sync-count", "ha-quorum-size", "failover", "ha-profile", "drain-timeout", "reconnect-backoff",
	}},
	{"Regions", []string{"ha-region", "ha-peers", "ha-conflict", "ha-max-regions", "ha-secret-file"}},
	{"Logging", []string{"log-level", "log-statement", "log-min-duration-statement", "log-lock-waits"}},
}

// groupFlags makes a command's help list its flags by topic. Those of no topic come last.
func groupFlags(cmd *cobra.Command, topics []flagTopic) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		listed := map[string]bool{}
		for _, topic := range append(slices.Clip(topics), flagTopic{title: "Other"}) {
			set := pflag.NewFlagSet(topic.title, pflag.ContinueOnError)
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !listed[f.Name] && (topic.flags == nil || slices.Contains(topic.flags, f.Name)) {
					set.AddFlag(f)
					listed[f.Name] = true
				}
			})
			fmt.Fprintf(&text, "\n%s flags:\n%s", topic.title, set.FlagUsages())
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}
