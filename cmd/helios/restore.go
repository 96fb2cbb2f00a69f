package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
)

// restoreFlags are the flags of "helios restore".
type restoreFlags struct {
	repository repository
	options    backup.RestoreOptions
	until      string
	tenant     tenantFlags
	dryRun     bool
}

func restoreCommand() *cobra.Command {
	var c restoreFlags
	r, o := &c.repository, &c.options
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Restore a backup into a running cluster",
		Long: `Restore a backup into a running cluster of any number of shards, or a standalone server.

Each target database must be empty or absent. It refuses connections until all its rows have
been read back and compared. After an interruption, run the same command again. A single table
is restored in one transaction. With --shard, the target is the backup's own cluster, in which
that shard's nodes run with empty data directories. With --tenant, one transaction replaces
that tenant's rows in a database that stays open.`,
		Example: `  helios restore --from /backup/helios
  helios restore --from /backup/helios --until 2026-03-01T14:30:00Z --database shop --as shop_before
  helios restore --from /backup/helios --database shop --table orders
  helios restore --from /backup/helios --shard 2
  helios restore --from /backup/helios --tenant 7 --until 2026-03-01T14:30:00Z --dry-run`,
		Args: cobra.NoArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return c.run(cmd) }
	r.flags(cmd, "from")
	r.client.flags(cmd)
	cmd.Flags().StringVar(&c.until, "until", "", "time with a zone, or LSN, at which to stop (default the latest)")
	cmd.Flags().StringVar(&o.Database, "database", "", "restore only this database (with --table or --tenant, default that of --url)")
	cmd.Flags().StringVar(&o.As, "as", "", "name of the target database (default its name in the backup)")
	cmd.Flags().StringVar(&o.Table, "table", "", "restore only this table, as TABLE or SCHEMA.TABLE")
	cmd.Flags().Uint16Var(&o.Shard, "shard", 0, "restore only this shard, whose disks are lost, into its own cluster")
	cmd.Flags().BoolVar(&o.KeepRetention, "keep-retention", false, "restore helios.retention, which at once drops the rows that have expired")
	c.tenant.add(cmd, "restore")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "with --tenant, show what would be replaced, and change nothing")
	cmd.MarkFlagsMutuallyExclusive("tenant", "table")
	cmd.MarkFlagsMutuallyExclusive("tenant", "keep-retention")
	for _, other := range []string{"database", "as", "table", "tenant"} {
		cmd.MarkFlagsMutuallyExclusive("shard", other)
	}
	return cmd
}

func (c *restoreFlags) run(cmd *cobra.Command) (err error) {
	r, o := &c.repository, &c.options
	for _, name := range []string{"until", "database", "as", "table"} { // an unset shell variable must not widen the restore
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	if cmd.Flags().Changed("shard") && o.Shard == 0 {
		return errors.New("--shard must be at least 1")
	}
	tenant, err := c.tenant.choice(cmd, "dry-run")
	if err != nil {
		return err
	}
	if o.As != "" && o.Database == "" && o.Table == "" && tenant == nil {
		return errors.New("--as needs --database or --table, or else --tenant")
	}
	if c.until != "" {
		if o.Until, err = backup.ParsePoint(c.until); err != nil {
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
	if tenant != nil {
		o.Tenant = tenantRestore(tenant, c.dryRun, p)
	}
	done, err := repo.Restore(cmd.Context(), r.url, *o)
	if err != nil && tenant != nil {
		return inFull(err)
	}
	if err == nil && o.Shard != 0 {
		p.result(restoredJSON{pointOf(done.At), done.Databases, done.Tables, done.Rows},
			"restored shard %d as of %s (LSN %s); its later commits are lost",
			o.Shard, done.At, done.At.LSN())
		return reconcile(cmd.Context(), &r.client, o.Notice)
	}
	if err == nil && !c.dryRun {
		p.result(restoredJSON{pointOf(done.At), done.Databases, done.Tables, done.Rows},
			"restored %d rows in %s into %s, as of %s (LSN %s)",
			done.Rows, english.Plural(done.Tables, "table", ""), strings.Join(done.Databases, ", "), done.At, done.At.LSN())
	}
	return err
}
