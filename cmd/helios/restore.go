package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
)

func restoreCommand() *cobra.Command {
	var r repository
	var o backup.RestoreOptions
	var until string
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Restore a backup into a running cluster",
		Long: `Restore a backup into a running cluster of any number of shards, or a standalone server.

Each target database must be empty or absent. It refuses connections until all its rows have
been read back and compared. After an interruption, run the same command again. A single table
is restored in one transaction. With --shard, the target is the backup's own cluster, in which
that shard's nodes run with empty data directories.`,
		Example: `  helios restore --from /backup/helios
  helios restore --from /backup/helios --until 2026-03-01T14:30:00Z --database shop --as shop_before
  helios restore --from /backup/helios --database shop --table orders
  helios restore --from /backup/helios --shard 2`,
		Args: cobra.NoArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		for _, name := range []string{"until", "database", "as", "table"} { // an unset shell variable must not widen the restore
			if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
				return fmt.Errorf("--%s is empty", name)
			}
		}
		if cmd.Flags().Changed("shard") && o.Shard == 0 {
			return errors.New("--shard must be at least 1")
		}
		if o.As != "" && o.Database == "" && o.Table == "" {
			return errors.New("--as needs --database or --table")
		}
		if until != "" {
			if o.Until, err = backup.ParsePoint(until); err != nil {
				return fmt.Errorf("--until: %w", err)
			}
		}
		repo, err := r.open(cmd, "from", false)
		if err != nil {
			return err
		}
		if r.url == "" {
			return errNoServer
		}
		p := newProgressPrinter(cmd, r.json)
		defer p.endBar()
		o.Reporter = p.reporter()
		done, err := repo.Restore(cmd.Context(), r.url, o)
		if err == nil && o.Shard != 0 {
			p.result(restoredJSON{pointOf(done.At), done.Databases, done.Tables, done.Rows}, "restored shard %d as of %s (LSN %s); its later commits are lost",
				o.Shard, done.At, done.At.LSN())
			return reconcile(cmd.Context(), &r.client, o.Notice)
		}
		if err == nil {
			p.result(restoredJSON{pointOf(done.At), done.Databases, done.Tables, done.Rows}, "restored %d rows in %d tables into %s, as of %s (LSN %s)",
				done.Rows, done.Tables, strings.Join(done.Databases, ", "), done.At, done.At.LSN())
		}
		return err
	}
	r.flags(cmd, "from")
	r.client.flags(cmd)
	cmd.Flags().StringVar(&until, "until", "", "time with a zone, or LSN, at which to stop (default the latest)")
	cmd.Flags().StringVar(&o.Database, "database", "", "restore only this database (with --table, default that of --url)")
	cmd.Flags().StringVar(&o.As, "as", "", "name of the target database (default its name in the backup)")
	cmd.Flags().StringVar(&o.Table, "table", "", "restore only this table, as TABLE or SCHEMA.TABLE")
	cmd.Flags().Uint16Var(&o.Shard, "shard", 0, "restore only this shard, whose disks are lost, into its own cluster")
	cmd.Flags().BoolVar(&o.KeepRetention, "keep-retention", false, "restore helios.retention, which at once drops the rows that have expired")
	for _, other := range []string{"database", "as", "table"} {
		cmd.MarkFlagsMutuallyExclusive("shard", other)
	}
	return cmd
}
