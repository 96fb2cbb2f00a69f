package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/node"
)

func observerCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "observer",
		Short: "List, add, remove or replace observers, or rebuild the control store",
		Long: `Change the observers, which hold the control store, while the cluster runs. To run an observer, use
"helios server --ha-mode observer". An observer is named by its address (--ha-bind) or its node ID.`,
	}
	cmd.AddCommand(
		observerChange("list", "Show the observers", "Show each observer, whether it votes, and whether it is up.", "list", "", cobra.NoArgs),
		observerChange("add ADDRESS", "Add an observer",
			`Add an observer. Start it, before or after this command, with an empty data directory and with
--observers listing the present observers and itself. It votes once it has caught up.`,
			"add 10.0.0.2:7400", "CALL helios.add_observer($1)", cobra.ExactArgs(1)),
		observerChange("remove OBSERVER", "Remove an observer",
			"Remove an observer; if it is running, it exits. A majority of the other observers must be up.",
			"remove 10.0.0.2:7400", "CALL helios.remove_observer($1)", cobra.ExactArgs(1)),
		observerChange("replace OBSERVER [ADDRESS]", "Replace an observer with an empty one",
			`Replace an observer with one that has an empty data directory, at ADDRESS or at the same address.
Start the new observer as for "helios observer add".`,
			"replace 10.0.0.2:7400", "CALL helios.replace_observer($1, $2)", cobra.RangeArgs(1, 2)),
		rebuildCommand(),
	)
	return cmd
}

// observerChange makes a subcommand that runs call, if there is one, and then lists the observers.
func observerChange(use, short, long, example, call string, args cobra.PositionalArgs) *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long, Example: "  helios observer " + example, Args: args,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) })
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if call != "" {
				params := []any{args[0], strings.Join(args[1:], "")}
				if _, err := conn.Exec(ctx, call, params[:strings.Count(call, "$")]...); err != nil {
					return err
				}
			}
			return c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios.observer_list()")
		},
	}
	c.flags(cmd)
	return cmd
}

func rebuildCommand() *cobra.Command {
	var c client
	var file node.RouterOptions
	var how admin.RebuildOptions
	cmd := &cobra.Command{
		Use:   "rebuild",
		Short: "Rebuild a lost control store from the shards",
		Long: `Rebuild the control store from the ownership that the shards have logged. First start the observers
with empty data directories. The command works through a running router (--url), or without one
(--config). If the nodes' reports conflict or leave a gap, it says so and changes nothing.`,
		Example: "  helios observer rebuild --config cluster.yaml --cluster-secret-file secret --dry-run",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var lines [][]any
			notice := func(text string) {
				if lines = append(lines, []any{text}); !c.json {
					fmt.Fprintln(cmd.OutOrStdout(), text)
				}
			}
			switch {
			case file.Config != "":
				err = node.RebuildControlStore(cmd.Context(), file, how, notice)
			case c.url == "":
				err = errors.New("pass --url of a running router, or --config and --cluster-secret-file")
			default:
				err = c.rebuild(cmd.Context(), how, notice)
			}
			if err != nil || !c.json {
				return err
			}
			return printJSON(cmd.OutOrStdout(), []string{"message"}, lines)
		},
	}
	c.flags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&file.Config, "config", "", "cluster file, to rebuild without a router")
	flags.StringVar(&file.SecretFile, "cluster-secret-file", "", "file with the cluster secret, for --config")
	flags.BoolVar(&how.DryRun, "dry-run", false, "show the map that would be stored, and change nothing")
	flags.StringSliceVar(&how.Without, "without", nil, "nodes that are lost for good; writes that only they had are lost")
	flags.Uint16Var(&how.AssignUnowned, "assign-unowned", 0, "shard that gets the slots and cells that no shard claims")
	return cmd
}

func (c *client) rebuild(ctx context.Context, how admin.RebuildOptions, notice func(string)) error {
	conn, err := c.connect(ctx, notice)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	_, err = conn.Exec(ctx, "CALL helios.rebuild_control_store($1, $2, $3)", how.DryRun, strings.Join(how.Without, ","), how.AssignUnowned)
	return err
}
