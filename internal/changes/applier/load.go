package applier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

// ErrNotEmpty refuses to copy into a table that has rows.
var ErrNotEmpty = errors.New("the destination's table is not empty")

// Load creates and copies tables from one snapshot, within the open transactions of both sessions.
type Load struct {
	From, To  *pgclient.Conn
	Tables    []pgclient.Name
	Rules     *schemacopy.Rules
	Overwrite bool // replace the rows that a table has
	Notice    func(string)

	TrustRoles bool // see schemacopy.Trust

	Schema []schemacopy.Statement // what the destination lacks
}

// ReadSchema sets Schema. The snapshot is that of From.
func (l *Load) ReadSchema(ctx context.Context, source pgclient.Server, snapshot string) error {
	all, err := l.From.Tables(ctx)
	existing, existingErr := l.To.Tables(ctx)
	absent := func(t pgclient.Name) bool { return slices.Contains(l.Tables, t) && !slices.Contains(existing, t) }
	if err = cmp.Or(err, existingErr); err != nil || !slices.ContainsFunc(l.Tables, absent) && len(all) > 0 {
		return err
	}
	trust, err := schemacopy.ReadTrust(ctx, source, l.TrustRoles)
	if err != nil {
		return err
	}
	l.Schema, err = l.Rules.Dump(ctx, source, trust, snapshot, slices.DeleteFunc(all, absent), l.To.Helios)
	if err != nil { // pg_dump reports only text, so ask the source whether the snapshot's loss is the cause
		conn, lost := source.ConnectAt(ctx, snapshot)
		if lost != nil {
			return lost
		}
		conn.Close()
	}
	return err
}

// Run returns how many rows it deleted and copied. It also advances all sequences.
func (l *Load) Run(ctx context.Context) (deleted, copied int64, err error) {
	if err := l.define(ctx, false); err != nil {
		return 0, 0, err
	}
	for _, table := range l.Tables {
		d, c, err := l.copy(ctx, table)
		if err != nil {
			return 0, 0, fmt.Errorf("%w %s: %w", errCopy, table, err)
		}
		deleted, copied = deleted+d, copied+c
	}
	if err := l.define(ctx, true); err != nil {
		return 0, 0, err
	}
	return deleted, copied, pgclient.CopySequences(ctx, l.From, l.To)
}

func (l *Load) copy(ctx context.Context, table pgclient.Name) (deleted, copied int64, err error) {
	if filled, err := l.To.HasRows(ctx, table); err != nil || filled && !l.Overwrite {
		return 0, 0, cmp.Or(err, ErrNotEmpty)
	}
	if err := schemacopy.CheckRowSecurity(ctx, l.From, l.To, table); err != nil {
		return 0, 0, err
	}
	return TableCopy{From: l.From, To: l.To, Table: table, Rules: l.Rules, Overwrite: l.Overwrite}.Run(ctx)
}

// define runs the statements that come before the rows, or the late ones.
func (l *Load) define(ctx context.Context, late bool) error {
	for _, s := range l.Schema {
		if s.Late != late {
			continue
		}
		if err := s.Run(ctx, l.To, l.Notice); err != nil {
			return fmt.Errorf("destination: %w", err)
		}
	}
	return nil
}
