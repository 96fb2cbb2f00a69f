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
		Short: "Compare the data of standbys with that of their primaries",
		Long: `Compare the data of standbys with that of their primaries, all rows and index entries, by
checksums at one position of the log. Clients work on meanwhile; each node reads all its data
once. The exit code is 0 if all are equal, 3 if one differs, and 1 if something could not be
compared.`,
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
		Short: "Compare the indexes of all tables with their rows",
		Long: `Compare the indexes of all tables with their rows, each table as it is at one moment: every
row must have its entry, a vector index no other ones, and the hidden tables that keep keys unique
over all shards exactly the keys that there are; a copy of a border row must be as its row is. Clients
work on meanwhile. The exit code is 0 if all are equal, 3 if one differs, and 1 if something could not
be compared, such as an index that is still being built.`,
		Example: "  helios check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := c.compare(cmd, "SELECT * FROM helios.check()")
			return cmp.Or(err, verdict(rows, "indexes", "their tables"))
		},
	}
	c.flags(cmd)
	return cmd
}

// compare shows what a comparison has found.
func (c *client) compare(cmd *cobra.Command, query string) ([][]any, error) {
	ctx := cmd.Context()
	conn, err := c.connect(ctx, nil)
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
	case count["equal"] < len(rows):
		return fmt.Errorf("%d of %d %s could not be compared", len(rows)-count["equal"], len(rows), things)
	}
	return nil
}
