package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

func switchoverCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "switchover [NODE]",
		Short: "Promote a standby while its primary is running, without data loss",
		Long: `Promote a standby while its primary is running, without data loss. The new primary is NODE,
or the most up-to-date standby. New statements wait while open transactions finish.
Transactions still open after the primary's --drain-timeout are aborted with SQLSTATE 40001,
and their clients should retry them.`,
		Example: "  helios switchover standby-sync",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.order(cmd, "CALL helios.switchover($1)", args)
		},
	}
	c.flags(cmd)
	return cmd
}

func failoverCommand() *cobra.Command {
	var c client
	var allowLoss, drill bool
	cmd := &cobra.Command{
		Use:   "failover [NODE]",
		Short: "Promote a standby after its primary has failed",
		Long: `Promote a standby after its primary has failed. The new primary is NODE, or the most
up-to-date standby. The command waits for the old primary's lease to expire. It refuses a
standby that may lack acknowledged commits, unless you pass --allow-data-loss.

With --drill, the primaries must be running. The command then switches each shard over and back,
or only the shard of the standby NODE, and reports how long the shard accepted no transaction.`,
		Example: "  helios failover standby-sync",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if drill {
				return c.drill(cmd, strings.Join(args, ""))
			}
			err := c.order(cmd, "CALL helios.failover($1, $2)", args, allowLoss)
			if err == nil && allowLoss && !c.json {
				fmt.Fprintln(cmd.ErrOrStderr(), `In a sharded cluster, a router now repairs what spans shards. "helios repair" waits for that, and lists the conflicts.`)
			}
			return err
		},
	}
	c.flags(cmd)
	cmd.Flags().BoolVar(&allowLoss, "allow-data-loss", false, "promote the standby even if that loses acknowledged commits")
	cmd.Flags().BoolVar(&drill, "drill", false, "rehearse: switch over and back without losing a write, and report the gap")
	cmd.MarkFlagsMutuallyExclusive("drill", "allow-data-loss")
	return cmd
}

func (c *client) drill(cmd *cobra.Command, standby string) error {
	ctx := cmd.Context()
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	return c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios.failover_drill($1)", standby)
}

// order has the cluster change its primary, and shows the nodes as they are then. args may name
// the node that is to be it.
func (c *client) order(cmd *cobra.Command, call string, args []string, more ...any) error {
	ctx := cmd.Context()
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	node := ""
	if len(args) > 0 {
		node = args[0]
	}
	before, err := primaries(ctx, conn, node)
	if err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, call, append([]any{node}, more...)...); err != nil {
		return err
	}
	if err := awaitPrimary(ctx, conn, node, before); err != nil {
		return err
	}
	return c.nodes(ctx, conn, cmd.OutOrStdout())
}

// awaitPrimary waits until the cluster shows the new primary, which has the role before it says so,
// and no longer the one from before: node, or anybody else if that is empty.
func awaitPrimary(ctx context.Context, conn *pgx.Conn, node, before string) error {
	for limit := time.Now().Add(10 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		now, err := primaries(ctx, conn, node)
		changed := now == node
		if node == "" {
			changed = now != "" && now != before && !strings.Contains(now, " ")
		}
		if err != nil || changed || time.Now().After(limit) {
			return err
		}
	}
}

// primaries are the nodes that the cluster shows as primary of a node's shard, or of the only one
// if that is empty: for a moment there may be none, or two.
func primaries(ctx context.Context, conn *pgx.Conn, node string) (names string, err error) {
	err = conn.QueryRow(ctx, `SELECT coalesce(string_agg(node_id, ' '), '') FROM helios.cluster_nodes
		WHERE role = 'primary' AND ($1 = '' OR shard = (SELECT shard FROM helios.cluster_nodes WHERE node_id = $1))`, node).Scan(&names)
	return names, err
}
