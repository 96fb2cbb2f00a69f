package main

import (
	"context"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

const (
	changesQuery = "SELECT * FROM helios.placement_changes ORDER BY table_name"
	rangesQuery  = "SELECT * FROM helios.ranges ORDER BY table_name, range"
	// ofTable selects the rows of one table, whose name in the views has no quotes.
	ofTable = ` WHERE table_name = (SELECT concat(nullif(nspname, 'public') || '.', relname)
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1::regclass)`
	tableOID         = "$1::pg_catalog.text::pg_catalog.regclass::pg_catalog.oid"
	tableRangesQuery = "SELECT * FROM helios.ranges" + ofTable + " ORDER BY range"
	tableChangeQuery = "SELECT * FROM helios.placement_changes" + ofTable
)

func placementCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "placement", Short: "Change a table's placement while clients write it"}
	const example = ` orders "shard_key = 'tenant_id'"`
	plan := tableCall{use: "plan TABLE OPTIONS", short: "Show what a change would do", call: "alter_placement($1, $2, dry_run => true)", args: 2}.command()
	start := tableCall{use: "start TABLE OPTIONS", short: "Start a change", call: "alter_placement($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: tableChangeQuery}.command()
	plan.Example, start.Example = "  helios placement plan"+example, "  helios placement start"+example+" --wait"
	cmd.AddCommand(adviseCommand(), plan, start,
		tableCall{use: "status", short: "List the changes under way", show: changesQuery}.command(),
		tableCall{use: "pause TABLE", short: "Stop copying rows", call: "placement_pause($1)", args: 1, show: tableChangeQuery}.command(),
		tableCall{use: "resume TABLE", short: "Go on copying rows, or change the rate", call: "placement_resume($1, $2)", args: 1, rate: true, show: tableChangeQuery}.command(),
		tableCall{use: "abort TABLE", short: "Abandon a change", call: "placement_abort($1)", args: 1, show: tableChangeQuery}.command(),
	)
	return cmd
}

func rangeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "range", Short: "List, split, merge and drop the ranges of tables"}
	cmd.AddCommand(
		tableCall{use: "list", short: "List the ranges with their bounds", show: rangesQuery}.command(),
		tableCall{use: "split TABLE VALUE", short: "Add a split point", call: "split_range($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: tableRangesQuery}.command(),
		tableCall{use: "merge TABLE VALUE", short: "Remove a split point", call: "merge_ranges($1, $2, $3, $4)", args: 2, wait: true, rate: true, show: tableRangesQuery}.command(),
		tableCall{use: "drop TABLE UPPER_BOUND", short: "Drop the range that ends at a bound, with its rows", call: "drop_range($1, $2)", args: 2, show: tableRangesQuery}.command(),
		tableCall{use: "maintain TABLE", short: "Apply the table's interval and retention at once", call: "maintain_ranges($1)", args: 1, show: tableRangesQuery}.command(),
	)
	return cmd
}

// tableCall is a command that calls a procedure of schema helios, then prints a query's result.
type tableCall struct {
	use, short string
	call       string // its parameters are the arguments, then --wait, then --rows-per-second; "" for none
	args       int
	wait, rate bool   // whether the command has the flag
	show       string // its parameter is the table, if the command has arguments; "" for none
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
	notices := noticePrinter{progressPrinter: newProgressPrinter(cmd, c.json)}
	conn, err := c.dial(ctx, notices.print) // the arguments name tables
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	table := params[:min(1, t.args)]
	if t.wait && notices.bar {
		if err := conn.QueryRow(ctx, "SELECT reltuples::bigint FROM pg_catalog.pg_class WHERE oid = "+tableOID, table...).Scan(&notices.rows); err != nil {
			return err
		}
	}
	if t.call != "" {
		_, err := conn.Exec(ctx, "CALL helios."+t.call, params...)
		if notices.endBar(); err != nil {
			return err
		}
	}
	if t.args > 0 {
		var oid uint32
		if err := conn.QueryRow(ctx, "SELECT "+tableOID, table...).Scan(&oid); err != nil {
			return err
		}
		table[0] = fmt.Sprint(oid)
	}
	if _, err := conn.Exec(ctx, safePath); err != nil {
		return err
	}
	switch {
	case t.show == "" && c.json:
		return printJSON(out, []string{"plan"}, notices.all)
	case t.show == "":
		return nil
	case c.json || t.args == 0:
		return c.table(ctx, conn, out, t.show, table...)
	}
	return t.showTable(ctx, c, conn, out, table)
}

// showTable prints the state of one table for people, and says whether its rows are still being copied.
func (t tableCall) showTable(ctx context.Context, c *client, conn *pgx.Conn, out io.Writer, table []any) error {
	var copying bool
	if err := conn.QueryRow(ctx, "SELECT EXISTS ("+tableChangeQuery+")", pgx.QueryExecModeSimpleProtocol, table[0]).Scan(&copying); err != nil {
		return err
	}
	switch {
	case copying && t.show == tableRangesQuery:
		fmt.Fprintln(out, "The ranges change once the rows are copied; helios placement status shows the progress.")
		return c.table(ctx, conn, out, tableChangeQuery, table...)
	case !copying && t.show == tableChangeQuery:
		_, err := fmt.Fprintln(out, "no change is in progress")
		return err
	}
	return c.table(ctx, conn, out, t.show, table...)
}

// noticePrinter prints a procedure's notices. On a terminal it draws those of progress as a bar.
type noticePrinter struct {
	*progressPrinter
	rows int64 // the table's estimate; 0 or less if there is none
	all  [][]any
}

func (p *noticePrinter) print(text string) {
	if p.quiet {
		p.all = append(p.all, []any{text})
		return
	}
	var copied int64
	if _, err := fmt.Sscanf(text, "%d rows copied", &copied); err == nil && p.bar {
		p.drawBar(copied, p.rows, text)
		return
	}
	p.endBar()
	fmt.Fprintln(p.out, text)
}
