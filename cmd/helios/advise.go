package main

import (
	"context"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

// advice is a row of helios.placement_advice.
type advice struct {
	Table, Options string
	Now, Then      *float64
	Reason, SQL    string
}

func adviseCommand() *cobra.Command {
	var c client
	var apply bool
	cmd := &cobra.Command{Use: "advise", Short: "Propose placements from keys, sizes and the recorded statements", Args: cobra.NoArgs}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return advise(cmd.Context(), &c, cmd.OutOrStdout(), apply) }
	c.flags(cmd)
	cmd.Flags().BoolVar(&apply, "apply", false, "carry out the proposals online, one table after the other")
	return cmd
}

func advise(ctx context.Context, c *client, out io.Writer, apply bool) error {
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, _ := conn.Query(ctx, "SELECT * FROM helios.placement_advice()") // rows reports the error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[advice])
	if err != nil {
		return err
	}
	var values [][]any
	for _, a := range all {
		if values = append(values, []any{a.Table, a.Options, a.Now, a.Then, a.Reason, a.SQL}); !c.json {
			a.print(out)
		}
		if !apply {
			continue
		}
		if _, err := conn.Exec(ctx, a.SQL); err != nil {
			return fmt.Errorf("table %s: %w", a.Table, err)
		}
		if !c.json {
			fmt.Fprintln(out, "    applied")
		}
	}
	if c.json {
		return printJSON(out, []string{"table_name", "options", "one_shard_now", "one_shard_then", "reason", "sql"}, values)
	}
	if len(all) == 0 {
		_, err = fmt.Fprintln(out, "no better placement was found")
	}
	return err
}

func (a advice) print(out io.Writer) {
	fmt.Fprintf(out, "%s: %s\n    %s\n", a.Table, a.Options, a.Reason)
	if a.Now != nil && a.Then != nil {
		fmt.Fprintf(out, "    statements that ask one shard: %.0f %% now, %.0f %% then\n", 100**a.Now, 100**a.Then)
	}
	fmt.Fprintf(out, "    %s;\n", a.SQL)
}
