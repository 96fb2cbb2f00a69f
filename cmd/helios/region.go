package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/node"
	"github.com/heliosdb/helios/region"
)

// regionOnly names the flags of regionFlags.
var regionOnly = []string{"ha-region", "ha-peers", "ha-secret-file", "ha-conflict", "ha-max-regions"}

// regionFlags are those that a multi-primary server and a router share.
func regionFlags(f *pflag.FlagSet, o *node.RegionOptions) {
	f.StringVar(&o.Name, "ha-region", "", "name of the multi-primary region, such as us-east")
	f.StringVar(&o.Peers, "ha-peers", "", "comma-separated --ha-bind addresses of other regions")
	f.StringVar(&o.SecretFile, "ha-secret-file", "", "file with the secret that all regions share (default the cluster secret)")
	f.StringVar(&o.Conflict, "ha-conflict", "", "conflict strategy with which a new group of regions begins: last_write_wins, branch_wins or merge (default last_write_wins)")
	f.IntVar(&o.MaxRegions, "ha-max-regions", 0, "number of regions, 2 to 16, among which a new group divides the values of sequences (default 8)")
}

// invocation is a run of a command that has connected to a server.
type invocation struct {
	*client
	cmd  *cobra.Command
	conn *pgx.Conn
	args []string
}

// connectedCommand returns a command that takes the arguments named in use, and connects before it runs.
func connectedCommand(use, short, example string, run func(context.Context, invocation) error) *cobra.Command {
	var c client
	cmd := &cobra.Command{Use: use, Short: short, Example: "  " + example, Args: cobra.ExactArgs(len(strings.Fields(use)) - 1)}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		conn, err := c.connect(cmd.Context(), func(notice string) { fmt.Fprintln(cmd.ErrOrStderr(), notice) })
		if err != nil {
			return err
		}
		defer conn.Close(cmd.Context())
		return run(cmd.Context(), invocation{&c, cmd, conn, args})
	}
	c.flags(cmd)
	return cmd
}

// show prints the rows of a query, unless what came before has failed.
func (in invocation) show(ctx context.Context, failed error, query string) error {
	if failed != nil {
		return failed
	}
	return in.table(ctx, in.conn, in.cmd.OutOrStdout(), query)
}

func regionCommand() *cobra.Command {
	const list = "SELECT region, endpoint, role, state, is_local, lag_ms, error FROM helios.regions ORDER BY number"
	var force bool
	remove := connectedCommand("remove NAME", "Take a region out, once its writes are merged", "helios region remove eu-west", func(ctx context.Context, in invocation) error {
		return in.show(ctx, region.Coordinator{Conn: in.conn}.Remove(ctx, in.args[0], force), list)
	})
	remove.Flags().BoolVar(&force, "force", false, "remove an unreachable region, and give up its unmerged writes")
	cmd := &cobra.Command{Use: "region", Short: "Manage multi-primary regions", Args: cobra.NoArgs, RunE: showHelp}
	cmd.AddCommand(remove,
		connectedCommand("list", "Show the regions with their roles, states and lag", "helios region list", func(ctx context.Context, in invocation) error {
			return in.show(ctx, nil, list)
		}),
		connectedCommand("add NAME ENDPOINT", "Have an empty region copy the database and join", "helios region add eu-west eu-west.example.com:5433", func(ctx context.Context, in invocation) error {
			return in.show(ctx, region.Coordinator{Conn: in.conn}.Add(ctx, in.args[0], in.args[1]), list)
		}),
		connectedCommand("promote", "Make the region of --url the trunk", `helios region promote --url "$EU_WEST"`, func(ctx context.Context, in invocation) error {
			return in.show(ctx, region.Coordinator{Conn: in.conn}.Promote(ctx), list)
		}),
		connectedCommand("verify", "Compare the tables of all regions; exit with 3 if any differ", "helios region verify", verifyRegions),
	)
	return cmd
}

var errRegionsDiffer = errors.New("the regions differ")

func verifyRegions(ctx context.Context, in invocation) error {
	rows, _ := in.conn.Query(ctx, "SELECT region, table_name, rows, result FROM helios.verify_regions()") // readAll reports the error
	names, values, err := readAll(rows)
	if err != nil {
		return err
	}
	output := printTable
	if in.json {
		output = printJSON
	}
	err = output(in.cmd.OutOrStdout(), names, values)
	for _, row := range values {
		if row[3] == "different" {
			return errRegionsDiffer
		}
	}
	return err
}
