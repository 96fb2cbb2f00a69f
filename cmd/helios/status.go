package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

func statusCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use: "status", Short: "Show the role, state and replication lag of each node", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if err := c.nodes(ctx, conn, cmd.OutOrStdout()); err != nil || c.json {
				return err
			}
			warnOfRepairs(ctx, conn, cmd.ErrOrStderr())
			warnOfLinks(ctx, conn, cmd.ErrOrStderr())
			warnOfStore(ctx, conn, cmd.ErrOrStderr())
			warnOfPrepared(ctx, conn, cmd.ErrOrStderr()) // last, since its timeout ends the connection
			return nil
		},
	}
	c.flags(cmd)
	return cmd
}

// warnOfLinks reports each network link that is down, and each primary that has lost the control store. It is
// silent if the server is of a release without helios.links.
func warnOfLinks(ctx context.Context, conn *pgx.Conn, out io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	rows, _ := conn.Query(ctx, `SELECT CASE
		WHEN address IS NULL THEN format('the primary %s has lost the observers, and serves only while all its standbys confirm it', process)
		WHEN via IS NULL THEN format('the link from %s to %s is down, and has no detour', process, peer)
		ELSE format('the link from %s to %s is down: detour via %s', process, peer, via) END
		FROM (SELECT process, peer, min(address) AS address, string_agg(DISTINCT via, ' and ') AS via
			FROM helios.links GROUP BY process, peer, via IS NULL) l ORDER BY 1`)
	warnings, _ := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, text := range warnings {
		fmt.Fprintln(out, "warning:", text)
	}
}

// warnOfStore reports a control store that is unavailable or refused: the nodes look healthy then, but
// cannot fail over. It is silent if the server has no observers, or the role may not list them.
func warnOfStore(ctx context.Context, conn *pgx.Conn, out io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var down string
	err := conn.QueryRow(ctx, "SELECT coalesce(string_agg(address, ', '), '') FROM helios.observer_list() WHERE state = 'down'").Scan(&down)
	switch {
	case err == nil && down != "":
		fmt.Fprintln(out, "warning: observers are down:", down)
	case err != nil && !slices.Contains([]string{"0A000", "42501", "42883"}, failureOf(err).SQLSTATE):
		fmt.Fprintln(out, "warning: the control store is unavailable or refused, so no shard can fail over; run helios observer list")
	}
}

// warnOfPrepared names the oldest prepared transaction, if it seems forgotten. It is silent while a shard is down.
func warnOfPrepared(ctx context.Context, conn *pgx.Conn, out io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var text string
	err := conn.QueryRow(ctx, `SELECT format('the transaction %L in database %I was prepared at %s, and stops garbage collection', gid, database, prepared)
		FROM pg_prepared_xacts WHERE prepared < now() - interval '10 minutes' ORDER BY prepared LIMIT 1`).Scan(&text)
	if err == nil {
		fmt.Fprintln(out, "warning:", text)
	}
}

// nodes shows the cluster's nodes: to scripts the whole view, to people what they look for
// first. Both see how far a node is that gets a copy of the rows. People see published only for
// standbys, since no other node can be.
func (c *client) nodes(ctx context.Context, conn *pgx.Conn, out io.Writer) error {
	columns := "n.*, copy_done, copy_total"
	if !c.json {
		columns = `node_id, shard, role, sync_mode, concat(state, ' (' || pg_size_pretty(copy_done) || ' of ' || pg_size_pretty(copy_total) || ')') AS state,
			CASE role WHEN 'standby' THEN published END AS published, sql_address, term, lag_bytes, lag_ms, uptime_seconds`
	}
	return c.table(ctx, conn, out, "SELECT "+columns+` FROM helios.cluster_nodes n LEFT JOIN (
			SELECT DISTINCT ON (node_id) node_id AS copied, bytes_done AS copy_done, bytes_total AS copy_total
			FROM helios.base_copies WHERE state = 'copying' ORDER BY node_id, started_at DESC
		) c ON copied = node_id ORDER BY shard, node_id`)
}

func mapCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use: "map", Short: "Show how slots and cells are distributed over the shards", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if err := c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios.shards ORDER BY shard"); err != nil || c.json {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout())
			return c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios.cells ORDER BY table_name, cell")
		},
	}
	c.flags(cmd)
	return cmd
}
