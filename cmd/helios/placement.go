package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

const (
	changesQuery = "SELECT * FROM helios.placement_changes ORDER BY table_name"
	rangesQuery  = "SELECT * FROM helios.ranges ORDER BY table_name, range"
)

func placementCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "placement", Short: "Change a table's placement while clients write it"}
	const example = ` orders "shard_key = 'tenant_id'"`
	plan := tableCall{use: "plan TABLE OPTIONS", short: "Show what a change would do", call: "alter_placement($1, $2, dry_run => true)", args: 2}.command()
	start := tableCall{use: "start TABLE OPTIONS", short: "Start a change", call: "alter_placement($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: changesQuery}.command()
	plan.Example, start.Example = "  helios placement plan"+example, "  helios placement start"+example+" --wait"
	cmd.AddCommand(plan, start,
		tableCall{use: "status", short: "List the changes under way", show: changesQuery}.command(),
		tableCall{use: "pause TABLE", short: "Stop copying rows", call: "placement_pause($1)", args: 1, show: changesQuery}.command(),
		tableCall{use: "resume TABLE", short: "Go on copying rows, or change the rate", call: "placement_resume($1, $2)", args: 1, rate: true, show: changesQuery}.command(),
		tableCall{use: "abort TABLE", short: "Abandon a change", call: "placement_abort($1)", args: 1, show: changesQuery}.command(),
	)
	return cmd
}

func rangeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "range", Short: "List, split, merge and drop the ranges of tables"}
	cmd.AddCommand(
		tableCall{use: "list", short: "List the ranges with their bounds", show: rangesQuery}.command(),
		tableCall{use: "split TABLE VALUE", short: "Add a split point", call: "split_range($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: rangesQuery}.command(),
		tableCall{use: "merge TABLE VALUE", short: "Remove a split point", call: "merge_ranges($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: rangesQuery}.command(),
		tableCall{use: "drop TABLE UPPER_BOUND", short: "Drop the range that ends at a bound, with its rows", call: "drop_range($1, $2)", args: 2, show: rangesQuery}.command(),
		tableCall{use: "maintain TABLE", short: "Apply the table's interval and retention at once", call: "maintain_ranges($1)", args: 1, show: rangesQuery}.command(),
	)
	return cmd
}

// tableCall is a command that calls a procedure of schema helios, then prints a query's result.
type tableCall struct {
	use, short string
	call       string // its parameters are the arguments, then --wait, then --rows-per-second; "" for none
	args       int
	wait, rate bool   // whether the command has the flag
	show       string // "" for none
}

func (t tableCall) command() *cobra.Command {
	var c client
	var wait bool
	var rate int64
	cmd := &cobra.Command{Use: t.use, Short: t.short, Args: cobra.ExactArgs(t.args)}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var params []any
		for _, arg := range args {
			params = append(params, arg)
		}
		if t.wait {
			params = append(params, wait)
		}
		if t.rate && cmd.Flags().Changed("rows-per-second") {
			params = append(params, rate)
		} else if t.rate {
			params = append(params, nil)
		}
		return t.run(cmd, &c, params)
	}
	c.flags(cmd)
	if t.wait {
		cmd.Flags().BoolVar(&wait, "wait", false, "print progress, and return when all rows are copied")
	}
	if t.rate {
		cmd.Flags().Int64Var(&rate, "rows-per-second", 0, "limit on the rows copied; 0 is none")
	}
	return cmd
}

func (t tableCall) run(cmd *cobra.Command, c *client, params []any) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	var notices [][]any
	conn, err := c.connect(ctx, func(text string) {
		if notices = append(notices, []any{text}); !c.json {
			fmt.Fprintln(out, text)
		}
	})
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	if t.call != "" {
		if _, err := conn.Exec(ctx, "CALL helios."+t.call, params...); err != nil {
			return err
		}
	}
	switch {
	case t.show != "":
		return c.table(ctx, conn, out, t.show)
	case c.json:
		return printJSON(out, []string{"plan"}, notices)
	}
	return nil
}
