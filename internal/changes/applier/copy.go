package applier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/changes/tablediff"
)

const copyWorkers = 4

var errCopy = errors.New("cannot copy table")

// errUnpublished is retried, because ALTER SUBSCRIPTION stores new tables before their publications.
var errUnpublished = errors.New("the source does not publish it")

// copyTables copies the remaining tables at one snapshot. Each commits with the snapshot's LSN, and
// the stream skips its earlier changes, so an interrupted copy keeps the tables that are complete.
func (a *Applier) copyTables(ctx context.Context, state *State) (err error) {
	if a.Snapshot == nil {
		if a.Snapshot, err = a.Source.Snapshot(ctx); err != nil {
			return fmt.Errorf("source: %w", err)
		}
	}
	conn, err := a.Source.Connect(ctx)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	published, err := conn.Published(ctx, a.Publications)
	if conn.Close(); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	var g errgroup.Group // one table's failure does not undo the work on others
	g.SetLimit(copyWorkers)
	for _, name := range state.Uncopied() {
		g.Go(func() error {
			rows, err := a.copyTable(ctx, TableCopy{Table: name, Rules: &state.Rules, Overwrite: a.Overwrite}, published)
			if err != nil {
				return fmt.Errorf("%w %s: %w", errCopy, name, err)
			}
			a.notify(fmt.Sprintf("copied %d rows of %s", rows, name))
			return nil
		})
	}
	return g.Wait()
}

func (a *Applier) copyTable(ctx context.Context, c TableCopy, published []pgclient.Published) (rows int64, err error) {
	for _, p := range published {
		if p.Name == c.Table {
			c.columns, c.filters = p.Columns, append(c.filters, "("+p.Filter+")")
		}
	}
	if c.filters == nil {
		return 0, errUnpublished
	}
	if c.From, err = a.Source.ConnectAt(ctx, a.Snapshot.Name); err != nil {
		return 0, err
	}
	defer c.From.Close()
	if c.To, err = a.Destination.ConnectReplica(ctx); err != nil {
		return 0, err
	}
	defer c.To.Close()
	store := Store{c.To, a.Name}
	const mark = `UPDATE helios_replication.tables SET lsn = $4::pg_lsn, copied_rows = $5
		WHERE stream = $1 AND schema_name = $2 AND table_name = $3 AND lsn IS NULL`
	err = pgx.BeginFunc(ctx, c.To.Conn, func(pgx.Tx) error { // Run retries, with a new session of the source
		if err := store.change(ctx, mark, c.Table.Schema, c.Table.Name, nil, 0); err != nil { // locks out another applier
			return err
		}
		if _, rows, err = c.Run(ctx); err != nil {
			return err
		}
		return store.change(ctx, mark, c.Table.Schema, c.Table.Name, a.Snapshot.LSN.String(), rows)
	})
	return rows, err
}

// TableCopy copies one table between two sessions, within their open transactions.
type TableCopy struct {
	From, To  *pgclient.Conn
	Table     pgclient.Name
	Rules     *schemacopy.Rules
	Overwrite bool // replace the destination's rows, and send only those that differ

	columns []string // that are published; nil for all
	filters []string // a row is copied if any holds; nil for all rows
}

// Run returns how many rows it deleted and copied.
func (c TableCopy) Run(ctx context.Context) (deleted, copied int64, err error) {
	source, target, err := c.Sides(ctx)
	if err != nil {
		return 0, 0, err
	}
	if c.Overwrite {
		if filled, err := c.To.HasRows(ctx, c.Table); err != nil {
			return 0, 0, err
		} else if filled {
			return tablediff.Repair(ctx, source, target)
		}
	}
	query := "SELECT " + pgclient.List(source.Columns) + " FROM " + source.Table.Only()
	if c.filters != nil {
		query += " WHERE " + strings.Join(c.filters, " OR ")
	}
	copied, err = pgclient.Copy(ctx, c.From, query, c.To, c.Table, target.Columns)
	return 0, copied, err
}

// copiedColumns returns the columns that the stream fills too. Before version 18 PostgreSQL sends no
// generated column, although it may list one as published.
func copiedColumns(t *pgclient.Table, published []string, major int) (names []string) {
	for _, c := range t.Columns {
		listed := slices.Contains(published, c.Name)
		if !c.Generated && (listed || published == nil) || listed && pgclient.SendsGenerated(major) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Sides describes the table on both sessions, with the columns that are copied.
func (c TableCopy) Sides(ctx context.Context) (source, target tablediff.Side, err error) {
	source.Conn, target.Conn = c.From, c.To
	if source.Table, err = c.From.Describe(ctx, c.Table); err != nil {
		return source, target, fmt.Errorf("source: %w", err)
	}
	if target.Table, err = describeTarget(ctx, c.To, c.Table); err != nil {
		return source, target, err
	}
	sent := slices.DeleteFunc(copiedColumns(source.Table, c.columns, pgclient.Major(c.From.PgConn())), func(name string) bool {
		theirs, _ := source.Table.Column(name)
		ours, _ := target.Table.Column(c.Rules.Column(c.Table, name))
		return theirs.Generated && ours.Generated
	})
	source.Columns, target.Columns = c.Rules.Map(c.Table, sent)
	source.Key, target.Key = c.Rules.Map(c.Table, source.Table.Key)
	for i, name := range target.Columns {
		if _, ok := target.Table.Column(name); !ok {
			remedy, err := c.From.AddColumn(ctx, c.Table, source.Columns[i], name)
			return source, target, cmp.Or(err, missingColumn(name, remedy))
		}
	}
	return source, target, nil
}
