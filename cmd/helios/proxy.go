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
		Long: `Run a proxy that gives clients one address for an unsharded primary and its standbys.

Writes go to the current primary. While there is none, they wait up to --write-timeout and
then fail with SQLSTATE 57P03. Reads go round-robin to the available nodes, and see at least
what their session has already read or written.

The proxy learns the nodes and their roles from the observers. Without --observers, it asks
the nodes in --primary and --standby for the observers' addresses.

The admin address serves /health, /ready, /ready?role=primary, /nodes and /metrics.`,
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
			if err := applyMemory(cmd.Flags(), 1); err != nil {
				return err
			}
			o.Out = cmd.OutOrStdout()
			_, unwatch := watchMachine()
			defer unwatch()
			return node.Proxy(cmd.Context(), o)
		},
	}
	f := cmd.Flags()
	memberFlags(f, &o.Common)
	f.StringVar(&o.Listen, "listen", "127.0.0.1:6432", "address for SQL clients")
	f.StringVar(&o.Admin, "admin", "127.0.0.1:9090", "HTTP address for health checks, the node list and metrics")
	f.StringVar(&primary, "primary", "", "SQL address of the primary, used to discover the observers if --observers is not set")
	f.StringSliceVar(&standbys, "standby", nil, "SQL address of a standby, used for discovery if the primary does not respond; repeatable")
	f.DurationVar(&o.WriteTimeout, "write-timeout", 30*time.Second, "maximum time that a statement waits for a primary")
	f.IntVar(&o.MaxConnections, "max-connections", 1000, "maximum number of client connections; further clients get SQLSTATE 53300")
	f.StringVar(&o.DataDir, "data", "", "directory for temporary files, and for the TLS certificate and HBA rules generated at the first start")
	listEnvironment(cmd)
	return cmd
}

// healthCommand asks a process of this machine how it is, for images that have nothing but
// helios in them.
func healthCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health [URL]",
		Short: "Check the HTTP health endpoint of a process",
		Long: `Request URL (default http://127.0.0.1:8080/ready) and print the response. The exit code
is 0 if the response is 200 OK and arrives within 5 seconds, and 1 otherwise.`,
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
