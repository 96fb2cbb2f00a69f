package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/changes/migrate"
)

func migrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Move a live PostgreSQL database into Helios",
		Long: `Move a live PostgreSQL database into Helios: check, start, verify, and then cutover.

Each step takes --from, the URL of the PostgreSQL database, and --url, that of the Helios
database. Helios connects to --from too. pg_dump must be on the PATH.`,
		Args: cobra.NoArgs, RunE: showHelp,
	}
	cmd.AddCommand(migrateCheckCommand(), migrateStartCommand(), migrateVerifyCommand(), migrateCutoverCommand(), migrateRollbackCommand(),
		migrateStep("status", "Show the phase, the copied tables and the lag", func(ctx context.Context, m migration) error {
			s, err := m.Status(ctx)
			if err == nil {
				m.printStatus(s)
			}
			return err
		}),
		migrateStep("abort", "End replication in either direction, and keep the rows on both sides", func(ctx context.Context, m migration) error {
			return m.finish(m.Abort(ctx), "aborted", "replication has ended; its slot and publication are removed")
		}))
	return cmd
}

// migration is what a step of "helios migrate" works with.
type migration struct {
	*migrate.Migration
	*progressPrinter
	url string
}

func migrateStep(name, short string, run func(context.Context, migration) error) *cobra.Command {
	var c client
	var from string
	cmd := &cobra.Command{Use: name, Short: short, Example: "  helios migrate " + name + ` --from "$POSTGRES_URL"`, Args: cobra.NoArgs}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if from == "" {
			return errors.New("no source specified: pass --from postgres://USER:PASSWORD@HOST:PORT/DATABASE or set HELIOS_SOURCE_URL")
		} else if c.url == "" {
			return errNoServer
		}
		p := newProgressPrinter(cmd, c.json)
		defer p.endBar()
		m, err := migrate.Open(cmd.Context(), from, c.url, p.notice)
		if err != nil {
			return inFull(err)
		}
		defer m.Close()
		return inFull(run(cmd.Context(), migration{m, p, c.url}))
	}
	c.flags(cmd)
	sourceFlag(cmd, &from, "from", "URL of the PostgreSQL database")
	return cmd
}

func (m migration) finish(err error, phase, text string) error {
	if err == nil {
		m.result(map[string]string{"phase": phase}, "%s", text)
	}
	return err
}

func (m migration) printStatus(s migrate.Status) {
	lag := time.Duration(s.LagMs) * time.Millisecond
	text := fmt.Sprintf("%s: %d of %d tables copied (%d rows), %d transactions applied, lag %v (%s)",
		s.Phase, s.TablesCopied, s.Tables, s.RowsCopied, s.Transactions, lag, size(max(0, s.LagBytes)))
	if s.Phase == "reversed" {
		text = fmt.Sprint("reversed: PostgreSQL follows Helios, lag ", lag)
	}
	if s.Error != "" {
		text += "\nerror: " + s.Error
	}
	m.result(s, "%s", text)
}

func migrateLossFlags(cmd *cobra.Command, o *migrate.Options) {
	cmd.Flags().BoolVar(&o.SkipUnsupported, "skip-unsupported", false,
		"leave out the definitions that Helios refuses, other than tables and restrictions of access")
	cmd.Flags().BoolVar(&o.IgnoreCollation, "ignore-collation", false, "accept a target database that orders text differently")
}

func migrateCheckCommand() *cobra.Command {
	var o migrate.Options
	cmd := migrateStep("check", "List what would not work, and change nothing; the exit code is 3 for an obstacle", func(ctx context.Context, m migration) error {
		findings, err := m.Check(ctx, o)
		if err == nil {
			var advice []migrate.Finding
			advice, err = m.Advise(ctx)
			findings = append(findings, advice...)
		}
		if m.quiet {
			var rows [][]any
			for _, f := range findings {
				rows = append(rows, []any{f.Severity, f.Object, f.Problem})
			}
			return cmp.Or(err, printJSON(m.out, []string{"severity", "object", "problem"}, rows))
		}
		for _, f := range findings {
			fmt.Fprintf(m.out, "%s: %s\n    %s\n", f.Severity, f.Object, f.Problem)
		}
		return m.finish(err, "checked", "the database can be migrated")
	})
	migrateLossFlags(cmd, &o)
	return cmd
}

func migrateStartCommand() *cobra.Command {
	var o migrate.Options
	var detach bool
	cmd := migrateStep("start", "Create the roles and the schema, copy the rows, and have Helios follow the changes", func(ctx context.Context, m migration) error {
		findings, err := m.Start(ctx, o)
		for _, f := range findings {
			m.notice(f.Severity + ": " + f.Object + ": " + f.Problem)
		}
		if err != nil || detach {
			return m.finish(err, "copying", "the migration has started")
		}
		m.notice("Helios is copying the tables, and goes on if this command is interrupted")
		s, err := m.AwaitCopy(ctx, func(s migrate.Status) {
			m.draw(backup.Progress{Phase: s.Phase, Done: int64(s.TablesCopied), Total: int64(s.Tables), Rows: s.RowsCopied})
		})
		if err == nil {
			m.printStatus(s)
		}
		return err
	})
	migrateLossFlags(cmd, &o)
	cmd.Flags().BoolVar(&detach, "no-wait", false, "return before the tables are copied")
	return cmd
}

var errRowsDiffer = fmt.Errorf("rows of Helios differ from the source's; up to %d are listed for each table", migrate.DifferencesMax)

func migrateVerifyCommand() *cobra.Command {
	return migrateStep("verify", "Compare all rows while the source is in use; the exit code is 3 for a difference", func(ctx context.Context, m migration) error {
		tables, found, err := m.Verify(ctx, func(done, total int) {
			m.draw(backup.Progress{Phase: "comparing", Done: int64(done), Total: int64(total)})
		})
		if err != nil || found == nil && !m.quiet {
			return m.finish(err, "verified", fmt.Sprintf("all %d tables are equal", tables))
		}
		var rows [][]any
		for _, d := range found {
			rows, err = append(rows, []any{d.Table.String(), d.Key, d.Kind}), errRowsDiffer
		}
		write := printTable
		if m.endBar(); m.quiet {
			write = printJSON
		}
		return cmp.Or(write(m.out, []string{"table", "key", "difference"}, rows), err)
	})
}

func writersTimeoutFlag(cmd *cobra.Command, into *time.Duration) {
	cmd.Flags().DurationVar(into, "timeout", 5*time.Minute, "how long to wait for the writers to stop")
}

func migrateCutoverCommand() *cobra.Command {
	var o migrate.CutoverOptions
	var reverse bool
	const short = "Wait for the source's writers to stop, make it read-only, copy the sequences, and end the migration"
	cmd := migrateStep("cutover", short, func(ctx context.Context, m migration) error {
		phase, text := "done", "Helios has every commit: point the application at it"
		if reverse || o.ReverseURL != "" {
			o.ReverseURL, phase, text = cmp.Or(o.ReverseURL, m.url), "reversed", text+"; PostgreSQL now follows Helios"
		}
		return m.finish(m.Cutover(ctx, o), phase, text)
	})
	writersTimeoutFlag(cmd, &o.Timeout)
	trustRolesFlag(cmd, &o.TrustRoles)
	cmd.Flags().BoolVar(&o.KeepWritable, "keep-writable", false, "let PostgreSQL take writes afterwards, which never reach Helios")
	cmd.Flags().BoolVar(&o.IgnoreAccessChanges, "ignore-access-changes", false,
		"accept that roles, privileges, policies, views, functions or settings have changed since the start")
	cmd.Flags().BoolVar(&reverse, "reverse", false, "have PostgreSQL follow Helios afterwards, as the way back")
	cmd.Flags().StringVar(&o.ReverseURL, "reverse-url", "", "URL at which PostgreSQL reaches Helios; implies --reverse (default --url)")
	return cmd
}

func migrateRollbackCommand() *cobra.Command {
	var timeout time.Duration
	cmd := migrateStep("rollback", "Cut back over to PostgreSQL after a cutover with --reverse", func(ctx context.Context, m migration) error {
		return m.finish(m.Rollback(ctx, timeout), "rolled back", "PostgreSQL has every commit: point the application at it")
	})
	writersTimeoutFlag(cmd, &timeout)
	return cmd
}
