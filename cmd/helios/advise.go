package main

import (
	"context"
	"errors"
	"fmt"
	"io"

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
}

// readCandidates returns the candidates of each table and partition, or none if the server is too old to have them.
func readCandidates(ctx context.Context, conn *pgx.Conn) (map[string][]candidate, error) {
	rows, _ := conn.Query(ctx, `SELECT format('%I.%I', nspname, relname), options, round_trips, shards_asked, skew, veto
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

func (c candidate) print(out io.Writer) {
	fmt.Fprintf(out, "    candidate %s: %.2f round trips, %.2f shards asked", c.Options, c.RoundTrips, c.Shards)
	if c.Skew != nil {
		fmt.Fprintf(out, ", skew %.2f", *c.Skew)
	}
	if c.Veto != nil {
		fmt.Fprintf(out, "; vetoed: %s", *c.Veto)
	}
	fmt.Fprintln(out)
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
			fmt.Fprintln(out, "    applied")
		}
	}
	if c.json {
		return printJSON(out, []string{"table_name", "options", "one_shard_now", "one_shard_then", "reason", "sql", "candidates"}, values)
	}
	if len(all) == 0 {
		_, err = fmt.Fprintln(out, "no better placement was found")
	}
	return err
}

func (a advice) print(out io.Writer, candidates []candidate) {
	fmt.Fprintf(out, "%s: %s\n    %s\n", a.Table, a.Options, a.Reason)
	if a.Now != nil && a.Then != nil {
		fmt.Fprintf(out, "    statements that ask one shard: %.0f %% now, %.0f %% then\n", 100**a.Now, 100**a.Then)
	}
	for _, c := range candidates {
		c.print(out)
	}
	fmt.Fprintf(out, "    %s;\n", a.SQL)
}
