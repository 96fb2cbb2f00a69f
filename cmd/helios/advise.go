package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"
)

// advice is a row of helios.placement_advice.
type advice struct {
	Table, Options string
	Now, Then      *float64
	Reason, SQL    string
}

// candidate is a row of helios.placement_candidates.
type candidate struct {
	Table      string   `json:"-"`
	Options    string   `json:"options"`
	RoundTrips float64  `json:"round_trips"`
	Shards     float64  `json:"shards_asked"`
	Skew       *float64 `json:"skew"`
	Veto       *string  `json:"veto"`
	Present    bool     `json:"present"`
}

// readCandidates returns the candidates of each table and partition, or none if the server is too old to have them.
func readCandidates(ctx context.Context, conn *pgx.Conn) (map[string][]candidate, error) {
	rows, _ := conn.Query(ctx, `SELECT format('%I.%I', nspname, relname), options, round_trips, shards_asked, skew, veto, present
		FROM helios.placement_candidates() JOIN pg_class c ON coalesce(pg_partition_root(c.oid), c.oid) = table_name::regclass
		JOIN pg_namespace n ON n.oid = relnamespace ORDER BY rank`) // rows reports the error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[candidate])
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42883" {
		return nil, nil
	}
	byTable := map[string][]candidate{}
	for _, c := range all {
		byTable[c.Table] = append(byTable[c.Table], c)
	}
	return byTable, err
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
	candidates, err := readCandidates(ctx, conn)
	if err != nil {
		return err
	}
	var values [][]any
	for _, a := range all {
		if values = append(values, []any{a.Table, a.Options, a.Now, a.Then, a.Reason, a.SQL, candidates[a.Table]}); !c.json {
			a.print(out, candidates[a.Table])
		}
		if !apply {
			continue
		}
		if _, err := conn.Exec(ctx, a.SQL); err != nil {
			return fmt.Errorf("table %s: %w", a.Table, err)
		}
		if !c.json {
			fmt.Fprintln(out, "  Applied.")
		}
	}
	if c.json {
		return printJSON(out, []string{"table_name", "options", "one_shard_now", "one_shard_then", "reason", "sql", "candidates"}, values)
	}
	return printAdviceSummary(out, all, candidates)
}

const adviceLegend = `
The figures are predictions from the recent statements of each table, with related tables placed to suit it.
  ROUND TRIPS   how often a statement waits for shards, on average. 1 is best.
  SHARDS ASKED  how many requests it sends to shards in all. 1 is best.
  SKEW          the rows of the fullest shard over the mean. 1 is even; - is not divided or not analyzed.
Strategies: hash spreads rows by shard_key, or else by the primary key; vector keeps similar vectors together;
reference copies the table to every shard; single and auto keep it on one shard.
A proposal must save a tenth of the cost, and more for reference and single, which limit a table's growth.
Helios moves auto and managed tables by itself: see helios.placement_decisions.
`

// printAdviceSummary prints the candidates of the tables that have no proposal, and explains the output.
func printAdviceSummary(out io.Writer, all []advice, candidates map[string][]candidate) error {
	for _, table := range slices.Sorted(maps.Keys(candidates)) {
		if !slices.ContainsFunc(all, func(a advice) bool { return a.Table == table }) {
			fmt.Fprintf(out, "\n%s: no change proposed\n", table)
			printCandidates(out, candidates[table], "")
		}
	}
	if len(candidates) > 0 {
		fmt.Fprint(out, adviceLegend, "\n")
	} else if len(all) == 0 {
		fmt.Fprintln(out, "No table has statements to judge it by. Run the application and ANALYZE first.")
	}
	summary := "no better placement was found"
	if len(all) > 0 {
		summary = fmt.Sprintf("proposals: %d. They are meant to be applied together, as --apply does.", len(all))
	}
	_, err := fmt.Fprintln(out, summary)
	return err
}

func (a advice) print(out io.Writer, candidates []candidate) {
	fmt.Fprintf(out, "\n%s: change to %s\n  Why: %s\n", a.Table, a.Options, a.Reason)
	if a.Now != nil && a.Then != nil {
		fmt.Fprintf(out, "  Calls that ask one shard at a time: %.0f %% today, %.0f %% after all proposals.\n", 100**a.Now, 100**a.Then)
	}
	printCandidates(out, candidates, a.Options)
	fmt.Fprintf(out, "  To change it online: %s;\n", a.SQL)
}

// printCandidates prints a table's candidates, and marks the present one and the one with the proposed options.
func printCandidates(out io.Writer, candidates []candidate, proposed string) {
	if len(candidates) == 0 {
		return
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "    PLACEMENT\tROUND TRIPS\tSHARDS ASKED\tSKEW\tNOTE")
	for _, c := range candidates {
		skew, note := "-", "-"
		if c.Skew != nil {
			skew = fmt.Sprintf("%.2f", *c.Skew)
		}
		switch {
		case c.Options == proposed:
			note = "proposed"
		case c.Present:
			note = "today"
		case c.Veto != nil:
			note = "ruled out: " + *c.Veto
		}
		fmt.Fprintf(w, "    %s\t%.2f\t%.2f\t%s\t%s\n", c.Options, c.RoundTrips, c.Shards, skew, note)
	}
	_ = w.Flush() // the summary reports a broken output
}
