package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/sql"
)

func repairCommand() *cobra.Command {
	var c client
	var plan, allowLoss, acknowledge bool
	var reset, fromShard uint16
	var reference string
	cmd := &cobra.Command{
		Use:   "repair",
		Short: "Reconcile the shards after one of them has lost commits",
		Long: `Reconcile the shards after one of them has lost commits. It restores the catalog and the reference
tables from the other shards, advances sequences, and rebuilds global indexes. It lists orphans and
duplicates with a query that shows them, and deletes none. A router does the same by itself after
each lossy failover. Copies of a reference table that differ without a recorded loss are a conflict,
which --reference decides. The cluster stays online.
What a repair has mended, and the conflicts that no later one can find again, stay in the view
helios.repair_findings until --acknowledge.
The exit code is 0 if all is consistent now, and 3 if conflicts remain or --plan finds work.`,
		Example: `  helios repair --plan
  helios repair
  helios repair --acknowledge
  helios repair --reference currencies --from-shard 2
  helios repair --reset-shard 2 --allow-data-loss`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch resets := cmd.Flags().Changed("reset-shard"); {
			case acknowledge && !allowLoss:
				_, err := c.compare(cmd, "SELECT * FROM helios.acknowledge_repairs()")
				return err
			case allowLoss && !resets:
				return errors.New("--allow-data-loss needs --reset-shard")
			case cmd.Flags().Changed("reference"):
				if err := c.chooseReference(cmd, reference, fromShard); err != nil {
					return err
				}
			case resets:
				if err := c.resetShard(cmd.Context(), reset, allowLoss); err != nil {
					return err
				}
			}
			return c.repair(cmd, plan)
		},
	}
	c.flags(cmd)
	cmd.Flags().BoolVar(&plan, "plan", false, "show what a repair would do, and change nothing")
	cmd.Flags().BoolVar(&acknowledge, "acknowledge", false, "print the stored findings of earlier repairs and forget them, instead of a repair")
	cmd.Flags().Uint16Var(&reset, "reset-shard", 0, "first give up all rows of this shard, whose disks are lost, and let its empty nodes serve")
	cmd.Flags().BoolVar(&allowLoss, "allow-data-loss", false, "confirm --reset-shard")
	cmd.Flags().StringVar(&reference, "reference", "", "first overwrite all copies of this reference table, in the URL's database, with that of --from-shard")
	cmd.Flags().Uint16Var(&fromShard, "from-shard", 0, "the shard whose copy of --reference is right")
	cmd.MarkFlagsMutuallyExclusive("plan", "reset-shard", "reference", "acknowledge")
	cmd.MarkFlagsRequiredTogether("reference", "from-shard")
	return cmd
}

func (c *client) chooseReference(cmd *cobra.Command, table string, shard uint16) error {
	ctx := cmd.Context()
	conn, err := c.dial(ctx, func(notice string) { fmt.Fprintln(cmd.ErrOrStderr(), notice) }) // the table's name needs the user's search path
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	_, err = conn.Exec(ctx, fmt.Sprintf("CALL helios.repair_reference(%s, %d)", sql.QuoteLiteral(table), shard))
	return err
}

func (c *client) resetShard(ctx context.Context, shard uint16, allowLoss bool) error {
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	_, err = conn.Exec(ctx, fmt.Sprintf("CALL helios.reset_shard(%d, %t)", shard, allowLoss))
	return err
}

// repair runs a repair, or plans one, and prints the findings.
func (c *client) repair(cmd *cobra.Command, plan bool) error {
	query := "SELECT * FROM helios.repair()"
	if plan {
		query = "SELECT * FROM helios.repair_plan()"
	}
	rows, err := c.compare(cmd, query)
	count := map[string]int{}
	for _, row := range rows {
		count[fmt.Sprint(row[4])]++
	}
	switch {
	case err != nil:
		return err
	case count["to repair"] > 0:
		return fmt.Errorf("the shards %w; helios repair mends what is marked \"to repair\"", errDiffers)
	case count["conflict"] > 0:
		return fmt.Errorf("rows %w from their constraints or their copies; each conflict has a query that shows them", errDiffers)
	case count["not compared"] > 0:
		return fmt.Errorf("%d objects could not be compared", count["not compared"])
	}
	if !c.json {
		fmt.Fprintln(cmd.ErrOrStderr(), "The shards agree, and there is no conflict.")
	}
	return nil
}

// reconcile runs the repair that follows the restore of a shard. Conflicts do not fail the restore.
func reconcile(ctx context.Context, c *client, notice func(string)) error {
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, _ := conn.Query(ctx, `SELECT concat(concat_ws(', ', 'database ' || database_name, table_name, object_name), ': ', detail, '; see ' || inspect)
		FROM helios.repair() WHERE result = 'conflict'`) // CollectRows reports the error
	conflicts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, text := range conflicts {
		notice("conflict in " + text)
	}
	if err != nil {
		return fullError{fmt.Errorf("the shard is restored, and routers go on trying to reconcile it: %w", err)}
	}
	return nil
}

// warnOfRepairs reports shards that are not reconciled, and conflicts. It is silent if the server has
// no such views or cannot read them.
func warnOfRepairs(ctx context.Context, conn *pgx.Conn, out io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	rows, _ := conn.Query(ctx, `SELECT CASE state WHEN 'restoring' THEN format('shard %s is being restored, and serves nothing', shard)
		ELSE format('shard %s has lost commits, and its repair is not complete', shard) || coalesce(': ' || error, '') END FROM helios.repairs
		UNION ALL SELECT format('a repair has left conflicts (%s): see helios.repair_conflicts', count(*)) FROM helios.repair_conflicts HAVING count(*) > 0
		UNION ALL SELECT format('repairs have left findings (%s): see helios.repair_findings, and helios repair --acknowledge', count(*))
		FROM helios.repair_findings HAVING count(*) > 0`)
	warnings, _ := pgx.CollectRows(rows, pgx.RowTo[string]) // warnOfStore reports a silent control store
	for _, text := range warnings {
		fmt.Fprintln(out, "warning:", text)
	}
}
