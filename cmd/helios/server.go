package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/node"
)

const serverHelp = `Run one node. Without --ha-mode it is a database of its own (standalone). A primary
and its standbys form a shard; observers keep the control store that decides who is
primary, and nodes of a shard must name them (--observers). A shard without a number
(--shard) is a cluster by itself; a router makes a cluster of several.

Nodes with addresses beyond this machine encrypt what they say to one another, and know
one another by the cluster's secret: give all of them the same, and addresses that other
machines can use.

One observer is safe; three go on when one of them is lost. Several are told of one
another: each gets the same list of --observers, in which its own --ha-bind stands. They
talk to one another on the port after it. The list is fixed when they first start.`

const serverExample = `  helios server --data ./pg

  # a pair with one observer; the primary prints the password of user helios at its first start
  (umask 077; head -c 24 /dev/urandom | base64 > ./secret)
  helios server --ha-mode observer --ha-bind 127.0.0.1:7000 --cluster-secret-file ./secret --data ./o
  helios server --ha-mode primary --observers 127.0.0.1:7000 --cluster-secret-file ./secret --data ./a
  helios server --ha-mode standby --observers 127.0.0.1:7000 --cluster-secret-file ./secret --data ./b \
    --listen 127.0.0.1:5442 --ha-bind 127.0.0.1:5443 --ha-primary 127.0.0.1:5433`

func serverCommand() *cobra.Command {
	var o node.ServerOptions
	var later laterFlags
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
			if err := later.refuse(o.Mode); err != nil {
				return err
			}
			if o.Database == "" {
				return errors.New("--database: the name is empty")
			}
			if err := refuseUnused(cmd, o.Mode); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			busy, unwatch := watchMachine()
			defer unwatch()
			o.Busy = busy
			adviseHugePages()
			return node.Server(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	memberFlags(f, &o.Common)
	nodeFlags(f, &o)
	haFlags(f, &o)
	listEnvironment(cmd)
	later.add(f, "ha-region", "multi-primary regions")
	later.add(f, "ha-peers", "multi-primary regions")
	return cmd
}

// nodeFlags say where a node is and what it has.
func nodeFlags(f *pflag.FlagSet, o *node.ServerOptions) {
	f.StringVar(&o.DataDir, "data", "helios-data", "data directory")
	f.StringVar(&o.Listen, "listen", "", "address for SQL (default: port 5432, where --ha-bind is)")
	f.StringVar(&o.HTTP, "http", "", "address for health (/health, /ready) and metrics, such as 127.0.0.1:8080 (default: none)")
	f.StringVar(&o.NodeID, "node-id", "", "name of the node (default: host name and port)")
	f.StringVar(&o.Database, "database", "heliosdb", "name of the database")
	f.StringVar(&o.PasswordFile, "password-file", "", "file with the password that user helios has when the cluster is first started; later ALTER ROLE changes it")
	connectionsFlag(f, &o.MaxConnections, "500; connections of routers, proxies and other nodes do not count")
	f.StringVar(&o.FreeSpaceMin, "free-space-min", "", "free space on the disk below which writes are refused, such as 512MB; 0 for none (default 5% of the disk, 256MB to 1GB)")
	f.StringVar(&o.CacheSize, "cache-size", "", "memory for data that was read, such as 512MB (default a sixteenth of the memory, 64MB to 1GB)")
	f.StringVar(&o.TxMemory, "transaction-memory", "", "memory for changes and locks of all open transactions, such as 512MB, at least 64MB (default an eighth of the memory)")
}

// haFlags say what part a node plays among others.
func haFlags(f *pflag.FlagSet, o *node.ServerOptions) {
	f.StringVar(&o.Mode, "ha-mode", "standalone", "standalone, primary, standby or observer")
	f.StringVar(&o.Native, "ha-bind", "", "address for other nodes: log stream, copies, control store (default: port 5433, on loopback, or on all addresses if the primary or an observer is on another machine); a primary without --observers keeps that itself, at the two ports after this one")
	f.StringVar(&o.Host, "advertise", "", "name or address by which other machines reach this one (default: its host name)")
	f.StringVar(&o.Primary, "ha-primary", "", "where a standby looks for its primary until the cluster map says")
	f.StringVar(&o.Upstream, "ha-upstream", "", "name of a standby that this one takes the log from, to spare the primary; it is asynchronous then")
	f.StringVar(&o.SyncMode, "ha-sync-mode", "", "async, semi-sync, sync or quorum; primary: what commits wait for (default as before, semi-sync at first); standby: for which of these rules its disk counts (default semi-sync)")
	f.IntVar(&o.SyncCount, "ha-sync-count", 0, "standbys that each commit waits for in mode sync (default 1)")
	f.IntVar(&o.QuorumSize, "ha-quorum-size", 0, "copies, the primary's among them, that each commit needs in mode quorum (default a majority)")
	f.StringVar(&o.Failover, "failover", "", "auto: a published standby takes over when its primary is gone; manual: only the primary itself comes back (default auto)")
	f.DurationVar(&o.DrainTimeout, "drain-timeout", 5*time.Second, "how long a switchover waits for transactions that are open, while new ones wait; then it ends them with SQLSTATE 40001, to be run again")
	f.StringVar(&o.Profile, "ha-profile", "default", "lease times: default (10 s) or fast (1.2 s)")
	f.DurationSliceVar(&o.Backoff, "reconnect-backoff", nil, "pauses between a standby's attempts to reach its primary, give or take a tenth; the last one stays (default 5s,10s,20s,40s,1m)")
	f.StringVar(&o.SlotSize, "max-slot-wal-keep-size", "", "log that is kept for standbys that are behind or away, at least 64MB; one further behind gets a base copy (default 4GB)")
	f.Uint16Var(&o.Shard, "shard", 0, "number of the node's shard in a cluster with routers (default: the shard is the cluster)")
	f.StringVar(&o.Zone, "zone", "", "zone of a new shard, for tables that are placed by zones (helios.strategy = 'geo'); a shard that is in the cluster keeps its own")
}

func routerCommand() *cobra.Command {
	var o node.RouterOptions
	cmd := &cobra.Command{
		Use:   "router --config cluster.yaml",
		Short: "Run a router in front of the shards",
		Long: `Run a router in front of the shards. The cluster file says where the observers are. Its
slots and shards only found a new cluster: the router warns where a running one differs.

With --check the router only checks the file and, given the cluster secret, compares it with
the running cluster. The exit code is 1 for a fault in the file and 3 for a difference.`,
		Example: "  helios router --config cluster.yaml\n  helios router --config cluster.yaml --cluster-secret-file ./secret --check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags()); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			_, unwatch := watchMachine()
			defer unwatch()
			return node.Router(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	commonFlags(f, &o.Common)
	f.StringVar(&o.Config, "config", "", "the cluster file")
	switchFlag(f, &o.Check, "check", "check the cluster file, compare it with the running cluster, and exit")
	f.StringVar(&o.Listen, "listen", "", "address for SQL (default: the cluster file's)")
	connectionsFlag(f, &o.MaxConnections, "limits.max_connections of the cluster file, else 1000")
	f.StringVar(&o.DataDir, "data", "", "directory for temporary files, and for a certificate and rules of the router's own, which are made at the first start")
	listEnvironment(cmd)
	return cmd
}

// refuseUnused names a flag that the node's mode has no use for: whoever gives one counts
// on it.
func refuseUnused(cmd *cobra.Command, mode string) error {
	unused := map[string][]string{
		"standalone": {"ha-bind", "advertise", "ha-primary", "observers", "ha-sync-mode", "ha-sync-count", "ha-quorum-size", "failover", "drain-timeout", "ha-profile", "reconnect-backoff", "shard", "zone", "cluster-secret-file", "max-slot-wal-keep-size", "ha-upstream", "max-protocol"},
		"observer":   {"listen", "max-connections", "http-allow", "free-space-min", "cache-size", "transaction-memory", "ha-primary", "ha-sync-mode", "ha-sync-count", "ha-quorum-size", "failover", "drain-timeout", "ha-profile", "reconnect-backoff", "shard", "zone", "database", "password-file", "tls-cert", "tls-key", "tls-ca", "hba-file", "max-slot-wal-keep-size", "ha-upstream", "max-protocol"},
		"primary":    {"ha-primary", "ha-upstream"},
		"standby":    {"ha-sync-count", "ha-quorum-size"}, // its primary's go on when it takes over
	}
	for _, name := range unused[mode] {
		if !cmd.Flags().Changed(name) {
			continue
		}
		if mode == "standalone" {
			return fmt.Errorf("--%s: a node without --ha-mode is a database of its own and has no use for it", name)
		}
		return fmt.Errorf("--%s: a node with --ha-mode %s has no use for it", name, mode)
	}
	return nil
}

// laterFlags are flags of the documents that do nothing yet: giving one is an error that
// names it.
type laterFlags []laterFlag

type laterFlag struct {
	name, what string
	value      *string
}

func (l *laterFlags) add(f *pflag.FlagSet, name, what string) {
	value := f.String(name, "", what+" (not yet)")
	_ = f.MarkHidden(name)
	*l = append(*l, laterFlag{name, what, value})
}

func (l laterFlags) refuse(mode string) error {
	for _, f := range l {
		if *f.value != "" {
			return fmt.Errorf("--%s: %s do not exist yet", f.name, f.what)
		}
	}
	if strings.EqualFold(mode, "multi-primary") {
		return fmt.Errorf("--ha-mode multi-primary: multi-primary regions do not exist yet")
	}
	return nil
}
