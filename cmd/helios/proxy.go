package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/node"
)

func proxyCommand() *cobra.Command {
	var (
		o        node.ProxyOptions
		primary  string
		standbys []string
	)
	cmd := &cobra.Command{
		Use:   "proxy",
		Short: "Run a proxy in front of a primary and its standbys",
		Long: `Run a proxy in front of one shard: a primary and its standbys. Clients connect to it as to
a database. What writes goes to the primary, wherever that is; while there is none, it
waits, and fails with 57P03 after --write-timeout. What reads goes to each node in turn that
is up, and sees at least what its session has seen and written before.

The proxy finds the nodes by the observers. Where --observers is not given, the nodes of
--primary and --standby are asked for them; who is primary later on is not theirs to say.

The admin address answers /health, /ready, /ready?role=primary, /nodes and /metrics.`,
		Example: `  helios proxy --observers 127.0.0.1:7000 --cluster-secret-file ./secret --listen 127.0.0.1:6432
  helios proxy --primary 127.0.0.1:5432 --standby 127.0.0.1:5442 --cluster-secret-file ./secret`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags()); err != nil {
				return err
			}
			if primary != "" {
				o.Nodes = append(o.Nodes, primary)
			}
			o.Nodes = append(o.Nodes, standbys...)
			o.Out = cmd.OutOrStdout()
			_, unwatch := watchMachine()
			defer unwatch()
			return node.Proxy(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	memberFlags(f, &o.Common)
	f.StringVar(&o.Listen, "listen", "127.0.0.1:6432", "address for SQL")
	f.StringVar(&o.Admin, "admin", "127.0.0.1:9090", "address for health, nodes and metrics")
	f.StringVar(&primary, "primary", "", "SQL address of the primary, to be asked for the observers where --observers is not given")
	f.StringSliceVar(&standbys, "standby", nil, "SQL address of a standby, to be asked when the primary does not answer; may be repeated")
	f.DurationVar(&o.WriteTimeout, "write-timeout", 30*time.Second, "how long a statement waits for a primary")
	f.IntVar(&o.MaxConnections, "max-connections", 1000, "clients at a time; more are refused with 53300")
	f.StringVar(&o.DataDir, "data", "", "directory for temporary files, and for a certificate and rules of the proxy's own, which are made at the first start")
	listEnvironment(cmd)
	return cmd
}

// healthCommand asks a process of this machine how it is, for images that have nothing but
// helios in them.
func healthCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "health [URL]",
		Short:   "Ask an HTTP port whether clients can be served; the exit code tells",
		Example: "  helios health http://127.0.0.1:8080/ready",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			url := "http://127.0.0.1:8080/ready"
			if len(args) > 0 {
				url = args[0]
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Second)
			defer cancel()
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			if err != nil {
				return err
			}
			answer, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			body, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
			if err != nil {
				return err
			}
			if answer.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", answer.Status, strings.TrimSpace(string(body)))
			}
			_, err = cmd.OutOrStdout().Write(body)
			return err
		},
	}
	return cmd
}
