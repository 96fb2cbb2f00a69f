package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/node"
)

func demoCommand() *cobra.Command {
	o := node.DemoOptions{Version: version}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a complete cluster with sample data in one process",
		Long: `Run a complete cluster in one process, on loopback only: one observer, three shards (a
primary and a standby each) and a router. The demo loads 10,000 word vectors and prints a
psql command to connect with. Without --data, it deletes its data on exit.`,
		Example: `  helios demo
  helios demo --data ./cluster --listen 127.0.0.1:6543`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Shards < 1 {
				return fmt.Errorf("--shards %d: a cluster needs at least one shard", o.Shards)
			}
			if err := applyMemory(cmd.Flags(), 2*o.Shards+1); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			processors, unwatch := watchMachine()
			defer unwatch()
			o.Turns = processors.turns()
			return node.Demo(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:5432", "address on which the router accepts SQL clients")
	f.StringVar(&o.HTTP, "http", "127.0.0.1:0", "address of the web console and the router's metrics; port 0 picks a free one")
	f.StringVar(&o.DataDir, "data", "", "directory that keeps the data between runs (default a temporary directory)")
	f.StringVar(&o.PasswordFile, "password-file", "", "file with the password of user helios; created with a random password if missing")
	f.IntVar(&o.Shards, "shards", 3, "number of shards of a new cluster")
	memoryFlag(f, fmt.Sprintf("%s for %d shards, and %s for each further one", minimumMemory(2*o.Shards+1), o.Shards, minimumMemory(2)))
	featuresFlag(f, &o.Features)
	connectionsFlag(f, &o.MaxConnections, "1000")
	f.StringVar(&o.DefaultStrategy, "default-strategy", "hash", "strategy of tables without placement options: hash spreads them at once, auto when they grow")
	f.BoolVar(&o.Empty, "empty", false, "do not load the sample data")
	f.StringVar(&o.LogLevel, "log-level", "warn", "minimum log level: debug, info, warn or error")
	return cmd
}
