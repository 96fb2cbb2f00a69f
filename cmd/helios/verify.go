package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

// errDiffers ends the program with an exit code of its own.
var errDiffers = errors.New("differ")

func verifyCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify that each standby holds the same data as its primary",
		Long: `Verify that each standby holds the same data as its primary, by comparing checksums of all
rows and index entries at the same log position. The cluster stays online; each node reads
all of its data once.

The exit code is 0 if all standbys match, 3 if one differs, and 1 if one could not be compared.`,
		Example: "  helios verify",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := c.compare(cmd, "SELECT * FROM helios.verify()")
			if err == nil && len(rows) == 0 {
				err = errors.New("there is no standby to compare")
			}
			return cmp.Or(err, verdict(rows, "standbys", "their primaries"))
		},
	}
	c.flags(cmd)
	return cmd
}

func checkCommand() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check indexes, and everything that spans shards",
		Long: `Check that all indexes are consistent with their tables, using one snapshot per table. Every
row must have its index entries, vector indexes and global unique indexes must have no extra
entries, and every boundary replica must match its row. Through a router it also compares the
shards' catalogs and reference tables, and checks foreign keys and exclusion constraints, and
after a lossy failover the sequences. It lists the definitions that name a missing object. The
cluster stays online.

The exit code is 0 if all objects match, 3 if one differs, and 1 if one could not be compared,
for example because it is still being built.`,
		Example: "  helios check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := c.compare(cmd, "SELECT * FROM helios.check()")
			return cmp.Or(err, verdict(rows, "indexes and constraints", "their tables"))
		},
	}
	c.flags(cmd)
	return cmd
}

// compare shows what a comparison has found, and warnings such as that a node sees only its own shard.
func (c *client) compare(cmd *cobra.Command, query string) ([][]any, error) {
	ctx := cmd.Context()
	conn, err := c.connect(ctx, func(notice string) { fmt.Fprintln(cmd.ErrOrStderr(), notice) })
	if err != nil {
		return nil, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, err := conn.Query(ctx, query, pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return nil, err
	}
	names, values, err := readAll(rows)
	if err != nil {
		return nil, err
	}
	show := printTable
	if c.json {
		show = printJSON
	}
	return values, show(cmd.OutOrStdout(), names, values)
}

// verdict words what was found of some things; the result of each is its row's fourth column.
func verdict(rows [][]any, things, others string) error {
	count := map[any]int{}
	for _, row := range rows {
		count[row[3]]++
	}
	switch {
	case count["different"] > 0:
		return fmt.Errorf("%d of %d %s %w from %s", count["different"], len(rows), things, errDiffers, others)
	case count["equal"]+count["noted"] < len(rows):
		return fmt.Errorf("%d of %d %s could not be compared", len(rows)-count["equal"]-count["noted"], len(rows), things)
	}
	return nil
}
