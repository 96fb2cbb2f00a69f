package main

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/node"
)

const serverHelp = `Run one node. Without --ha-mode, it is a standalone database.

A primary and its standbys form a shard. Observers run the control store, which records the
current primary; list them in --observers on every node. Without --shard, the shard is a
complete cluster. With --shard, it is one of several behind a router.

A primary without --observers runs the control store itself, on the two ports after
--ha-bind. Automatic failover is then not possible.

With --ha-mode multi-primary, the node is a standalone database that replicates with the
regions in --ha-peers, all of which take writes.

One observer is enough for correctness; three tolerate the loss of one. Give every observer
the same --observers list, which includes its own --ha-bind address. Observers also use the
port after that address. After their first start, change the list by "helios observer".

Processes authenticate each other with the cluster secret, so give all of them the same one.
On non-loopback addresses they also encrypt their traffic.`

const serverExample = `  helios server --data ./pg

  # A primary, a standby and an observer. At its first start, the primary prints the password of user helios.
  (umask 077; head -c 24 /dev/urandom | base64 > ./secret)
  helios server --ha-mode observer --ha-bind 127.0.0.1:7000 --cluster-secret-file ./secret --data ./o
  helios server --ha-mode primary --observers 127.0.0.1:7000 --cluster-secret-file ./secret --data ./a
  helios server --ha-mode standby --observers 127.0.0.1:7000 --cluster-secret-file ./secret --data ./b \
    --listen 127.0.0.1:5442 --ha-bind 127.0.0.1:5443 --ha-primary 127.0.0.1:5433`

func serverCommand() *cobra.Command {
	var o node.ServerOptions
	var firstPrimary string
	cmd := &cobra.Command{
		Use:     "server",
		Short:   "Run one node: standalone, primary, standby or observer",
		Long:    serverHelp,
		Example: serverExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags()); err != nil {
				return err
			}
			if o.Database == "" {
				return errors.New("--database must not be empty")
			}
			if err := applyFirstPrimary(cmd, &o, firstPrimary); err != nil {
				return err
			}
			if err := refuseUnused(cmd, o.Mode); err != nil {
				return err
			}
			if err := applyMemory(cmd.Flags(), 1); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			processors, unwatch := watchMachine()
			defer unwatch()
			o.Busy, o.Turns = processors.busy.Load, processors.turns()
			adviseHugePages()
			return node.Server(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	memberFlags(f, &o.Common)
	nodeFlags(f, &o)
	haFlags(f, &o)
	f.StringVar(&firstPrimary, "first-primary", "", "in place of --ha-mode, for nodes that share one command line: the node with this --node-id starts as primary, and any other as standby")
	regionFlags(f, &o.Region)
	listEnvironment(cmd)
	groupFlags(cmd, serverTopics)
	return cmd
}

// applyFirstPrimary derives the mode from the node's name, because the pods of a StatefulSet differ in
// nothing else. As with --ha-mode primary, the named node initializes only a shard that never had a primary.
func applyFirstPrimary(cmd *cobra.Command, o *node.ServerOptions, name string) error {
	switch {
	case name == "":
	case cmd.Flags().Changed("ha-mode") || o.Mode != "standalone":
		if cmd.Flags().Changed("first-primary") { // the variable may be meant for other processes
			return errors.New("--first-primary replaces --ha-mode: give only one of them")
		}
	case o.NodeID == "":
		return errors.New("--first-primary needs --node-id")
	case o.NodeID == name:
		o.Mode = "primary"
	default:
		o.Mode = "standby"
	}
	return nil
}

// nodeFlags say where a node is and what it has.
func nodeFlags(f *pflag.FlagSet, o *node.ServerOptions) {
	f.StringVar(&o.DataDir, "data", "helios-data", "data directory")
	f.StringVar(&o.Listen, "listen", "", "address for SQL clients (default port 5432 on the host of --ha-bind)")
	f.StringVar(&o.HTTP, "http", "", "HTTP address for /health, /ready and /metrics, such as 127.0.0.1:8080 (default none)")
	f.StringVar(&o.NodeID, "node-id", "", "node name, unique in the cluster (default host name and port)")
	f.StringVar(&o.Database, "database", "heliosdb", "name of the initial database")
	f.StringVar(&o.PasswordFile, "password-file", "", "file with the initial password of user helios; change it later with ALTER ROLE (default a random password, printed once)")
	connectionsFlag(f, &o.MaxConnections, "500; connections from routers, proxies and other nodes do not count")
	f.StringVar(&o.FreeSpaceMin, "free-space-min", "", "free disk space below which writes are refused, such as 512MB; 0 disables the check (default 5% of the disk, between 256MB and 1GB)")
	f.StringVar(&o.CacheSize, "cache-size", "", "size of the block cache, such as 512MB (default 1/16 of --memory, between 16MB and 1GB)")
	f.StringVar(&o.TxMemory, "transaction-memory", "", "memory limit for the writes and locks of all open transactions, such as 512MB; at least 64MB (default 1/8 of --memory)")
}

// haFlags say what part a node plays among others.
func haFlags(f *pflag.FlagSet, o *node.ServerOptions) {
	f.StringVar(&o.Mode, "ha-mode", "standalone", "role at the first start: standalone, primary, standby, observer or multi-primary")
	f.StringVar(&o.Native, "ha-bind", "", "address for replication and base backups, for other regions, or for the control store on an observer (default port 5433: on loopback, or on all interfaces if the primary, an observer or a peer is remote)")
	f.StringVar(&o.Host, "advertise", "", "host name or IP address at which other machines reach this node (default the host name)")
	f.StringVar(&o.Primary, "ha-primary", "", "the primary's --ha-bind address, which a standby uses until the cluster map names a primary")
	f.StringVar(&o.Upstream, "ha-upstream", "", "name of another standby to replicate from instead of the primary; cascading replication is asynchronous")
	f.StringVar(&o.SyncMode, "ha-sync-mode", "", "async, semi-sync, sync or quorum: on a primary, what a commit waits for; on a standby, async means that no commit waits for it, and sync that a sync primary prefers it (default semi-sync; a restarted primary keeps its mode)")
	f.IntVar(&o.SyncCount, "ha-sync-count", 0, "number of standbys that must acknowledge a commit in sync mode (default 1)")
	f.IntVar(&o.QuorumSize, "ha-quorum-size", 0, "number of nodes, including the primary, that must store a commit in quorum mode (default a majority)")
	f.StringVar(&o.Failover, "failover", "", "auto: a standby in the sync set is promoted when the primary fails; manual: only an operator promotes a standby (default auto; manual without --observers)")
	f.DurationVar(&o.DrainTimeout, "drain-timeout", 5*time.Second, "how long a switchover waits for open transactions before it aborts them with SQLSTATE 40001")
	f.StringVar(&o.Profile, "ha-profile", "default", "failure detection timing: default (10 s lease) or fast (1.2 s lease)")
	f.DurationSliceVar(&o.Backoff, "reconnect-backoff", nil, "delays between a standby's attempts to reconnect to its primary, with 10% jitter; the last one repeats. An empty list means 5s,10s,20s,40s,1m")
	f.DurationVar(&o.FileCheck, "file-check-interval", 7*24*time.Hour, "time within which all files are read in the background to find damage")
	f.StringVar(&o.SlotSize, "max-slot-wal-keep-size", "", "write-ahead log retained for lagging or disconnected standbys, at least 64MB; a standby further behind takes a new base backup (default 4GB)")
	f.Uint16Var(&o.Shard, "shard", 0, "number of the node's shard in a sharded cluster (default unsharded)")
	f.BoolVar(&o.ConvertStandalone, "convert-standalone", false, "make the data directory of a standalone server that of this primary, the first of a new cluster; this cannot be undone")
	f.StringVar(&o.Zone, "zone", "", "zone of a new shard, for tables with helios.strategy = 'geo'; a shard that has joined the cluster keeps its zone")
	f.IntVar(&o.Weight, "weight", 0, "weight of a new shard, 1 to 10000, which sets its share of the data; a shard that has joined the cluster keeps its weight (default 100)")
}

func routerCommand() *cobra.Command {
	var o node.RouterOptions
	cmd := &cobra.Command{
		Use:   "router --config cluster.yaml",
		Short: "Run a router, the SQL entry point of a sharded cluster",
		Long: `Run a router, the SQL entry point of a sharded cluster. The cluster file lists the observers.
Its slots and shards are used only to create a new cluster; the router logs a warning where
they differ from a running one.

With --check, the router validates the file and exits. Given the cluster secret, it also
compares the file with the running cluster. The exit code is 1 for an invalid file and 3 for
a difference.`,
		Example: "  helios router --config cluster.yaml\n  helios router --config cluster.yaml --cluster-secret-file ./secret --check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags()); err != nil {
				return err
			}
			if err := applyMemory(cmd.Flags(), 1); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			if o.Region.Name == "" && !slices.ContainsFunc(append([]string{"ha-bind"}, regionOnly...), cmd.Flags().Changed) {
				o.Region = node.RegionOptions{Advertise: o.Region.Advertise} // the other variables are meant for other processes
				if _, _, err := net.SplitHostPort(o.Region.Advertise); err == nil && !cmd.Flags().Changed("advertise") {
					o.Region.Advertise = "" // so is one with a port
				}
			}
			_, unwatch := watchMachine()
			defer unwatch()
			return node.Router(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	commonFlags(f, &o.Common)
	f.StringVar(&o.Config, "config", "", "path of the cluster file (required)")
	switchFlag(f, &o.Check, "check", "validate the cluster file, compare it with the running cluster, and exit")
	f.StringVar(&o.Listen, "listen", "", "address for SQL clients (default listen in the cluster file, else 127.0.0.1:5432)")
	connectionsFlag(f, &o.MaxConnections, "limits.max_connections in the cluster file, else 1000")
	f.StringVar(&o.DataDir, "data", "", "directory for temporary files, and for the TLS certificate and HBA rules generated at the first start")
	regionFlags(f, &o.Region)
	f.StringVar(&o.Region.Bind, "ha-bind", "", "address for other regions (default port 5433: on loopback, or on all interfaces if a peer is remote)")
	f.StringVar(&o.Region.Advertise, "advertise", "", "HOST at which other routers reach this one; with --ha-region, HOST or HOST:PORT at which other regions do (default the host name)")
	listEnvironment(cmd)
	return cmd
}

// refuseUnused names a flag that the node's mode has no use for: whoever gives one counts
// on it.
func refuseUnused(cmd *cobra.Command, mode string) error {
	unused := map[string][]string{
		"standalone": {"convert-standalone", "ha-bind", "advertise", "ha-primary", "observers", "ha-sync-mode", "ha-sync-count", "ha-quorum-size", "failover", "drain-timeout", "ha-profile", "reconnect-backoff", "shard", "zone", "weight", "cluster-secret-file", "max-slot-wal-keep-size", "ha-upstream"},
		"observer":   {"features", "convert-standalone", "listen", "max-connections", "http-allow", "free-space-min", "file-check-interval", "cache-size", "transaction-memory", "ha-primary", "ha-sync-mode", "ha-sync-count", "ha-quorum-size", "failover", "drain-timeout", "ha-profile", "reconnect-backoff", "shard", "zone", "weight", "database", "password-file", "tls-cert", "tls-key", "tls-ca", "hba-file", "max-slot-wal-keep-size", "ha-upstream", "max-protocol"},
		"primary":    {"ha-primary", "ha-upstream"},
		"standby":    {"convert-standalone", "ha-sync-count", "ha-quorum-size"}, // its primary's go on when it takes over
	}
	unused["multi-primary"] = slices.DeleteFunc(slices.Clone(unused["standalone"]), func(name string) bool {
		return name == "ha-bind" || name == "advertise" || name == "cluster-secret-file"
	})
	if mode != "multi-primary" {
		unused[mode] = append(unused[mode], regionOnly...)
	}
	for _, name := range unused[mode] {
		if !cmd.Flags().Changed(name) {
			continue
		}
		if mode == "standalone" {
			return fmt.Errorf("--%s: does not apply to a standalone node (one without --ha-mode)", name)
		}
		return fmt.Errorf("--%s: does not apply to a node with --ha-mode %s", name, mode)
	}
	return nil
}
