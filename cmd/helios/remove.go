package main

import (
	"context"

	"github.com/spf13/cobra"
)

func removeCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a permanently lost node from its shard",
		Long: `Remove a permanently lost node from its shard, after replacing it with a node of another name.
In quorum mode, a lost node counts toward the size of the majority until it is removed.
The node must be stopped. If it starts again, it rejoins the shard.`,
		Example: "  helios remove standby-async",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if _, err := conn.Exec(ctx, "CALL helios.remove_node($1)", args[0]); err != nil {
				return err
			}
			return c.nodes(ctx, conn, cmd.OutOrStdout())
		},
	}
	c.flags(cmd)
	return cmd
}
