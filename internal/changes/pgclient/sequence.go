package pgclient

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
)

// Sequences lists the users' sequences.
func (c *Conn) Sequences(ctx context.Context) ([]Name, error) { return c.relations(ctx, "S") }

// Position is the state of a sequence, as setval takes it.
type Position struct {
	Value  int64
	Called bool
}

// Position reads the state of a sequence.
func (c *Conn) Position(ctx context.Context, sequence Name) (p Position, err error) {
	err = c.QueryRow(ctx, "SELECT last_value, is_called FROM "+sequence.String()).Scan(&p.Value, &p.Called)
	return p, err
}

// sequenceRange is the definition of a sequence.
type sequenceRange struct {
	Increment, Min, Max int64
	Cycle               bool
}

// rangeOf returns nil for a missing sequence.
func (c *Conn) rangeOf(ctx context.Context, name Name) (*sequenceRange, error) {
	found, err := Rows[sequenceRange](ctx, c, "SELECT seqincrement, seqmin, seqmax, seqcycle FROM pg_sequence WHERE seqrelid = to_regclass($1)", name.String())
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], err
}

// AdvanceSequence is setval, except that it never moves a used sequence back and ignores a missing one.
func (c *Conn) AdvanceSequence(ctx context.Context, name Name, to Position) error {
	r, err := c.rangeOf(ctx, name)
	if r == nil {
		return err
	}
	at, err := c.Position(ctx, name)
	if err != nil || at.Called && (at.Value == to.Value || at.Value > to.Value == (r.Increment > 0)) {
		return err
	}
	// A stream's position may be from after an ALTER SEQUENCE that is yet to arrive.
	return c.Run(ctx, "SELECT setval($1::regclass, $2::int8, $3::bool)", name.String(), min(max(to.Value, r.Min), r.Max), to.Called)
}

// CopySequence advances a sequence of one session to the position of a sequence of another.
func CopySequence(ctx context.Context, from *Conn, source Name, to *Conn, target Name) error {
	at, err := from.Position(ctx, source)
	if err == nil {
		err = to.AdvanceSequence(ctx, target, at)
	}
	if err != nil {
		return fmt.Errorf("sequence %s: %w", source, err)
	}
	return nil
}

// CopySequences advances each sequence that both sides have to the source's position.
func CopySequences(ctx context.Context, from, to *Conn) error {
	names, err := from.Sequences(ctx)
	wanted, wantedErr := to.Sequences(ctx)
	err = cmp.Or(err, wantedErr)
	for _, name := range names {
		if err == nil && slices.Contains(wanted, name) {
			err = CopySequence(ctx, from, name, to, name)
		}
	}
	return err
}

// SerialColumn is a numeric column that takes its values from a sequence.
type SerialColumn struct {
	Table    Name
	Column   string
	Sequence Name
}

var plainNextval = regexp.MustCompile(`(?s)^\(?nextval\('((?:[^']|'')+)'::regclass\)\)?(::\w+)?$`)

// DrawsFrom returns the sequence whose next value a default is. The text must name its schema.
func DrawsFrom(expression string) (sequence Name, ok bool) {
	m := plainNextval.FindStringSubmatch(expression)
	if m == nil {
		return sequence, false
	}
	return parseName(strings.ReplaceAll(m[1], "''", "'"))
}

func parseName(text string) (name Name, ok bool) {
	e, _ := sql.ParseExpr(text) // a qualified name parses as a column's
	if ref, ok := e.(*sql.ColumnRef); ok && len(ref.Parts) == 2 {
		return Name{ref.Parts[0], ref.Parts[1]}, true
	}
	return name, false
}

// SerialColumns lists the columns whose default is a sequence's next value, or else that own a sequence.
func (c *Conn) SerialColumns(ctx context.Context) (list []SerialColumn, err error) {
	type candidate struct{ Schema, Table, Column, Default, Owned string }
	found, err := Rows[candidate](ctx, c, `SELECT nspname::text, relname::text, attname::text, coalesce(pg_get_expr(adbin, adrelid), ''),
			coalesce(pg_get_serial_sequence(quote_ident(nspname) || '.' || quote_ident(relname), attname::text), '')
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid JOIN pg_type y ON y.oid = atttypid
			LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
		WHERE relkind IN ('r', 'p') AND `+UserSchema+` AND attnum > 0 AND NOT attisdropped
			AND (atttypid IN (20, 21, 23, 1700) OR typbasetype IN (20, 21, 23, 1700)) ORDER BY 1, 2, attnum`, c.Helios)
	for _, x := range found {
		sequence, ok := DrawsFrom(x.Default)
		if !ok {
			sequence, ok = parseName(x.Owned)
		}
		if ok {
			list = append(list, SerialColumn{Name{x.Schema, x.Table}, x.Column, sequence})
		}
	}
	return list, err
}

// AdvancePastRows moves a column's sequence past FurthestAhead, and reports whether it moved.
func (c *Conn) AdvancePastRows(ctx context.Context, s SerialColumn, rows *Conn) (bool, error) {
	furthest, err := c.FurthestAhead(ctx, s, rows)
	if furthest == nil {
		return false, err
	}
	return true, c.AdvanceSequence(ctx, s.Sequence, Position{*furthest, true})
}

// FurthestAhead returns the last value that a column has in the session rows and its sequence has yet
// to hand out, or nil. It ignores a sequence that cycles, and values in the last thousandth of what it has
// left, which would all but exhaust it: applications store such values as markers.
func (c *Conn) FurthestAhead(ctx context.Context, s SerialColumn, rows *Conn) (*int64, error) {
	r, err := c.rangeOf(ctx, s.Sequence)
	if r == nil || r.Cycle {
		return nil, err
	}
	at, err := c.Position(ctx, s.Sequence)
	if err != nil {
		return nil, err
	}
	aggregate, ahead, within, end := "max", ">", "<", r.Max
	if r.Increment < 0 {
		aggregate, ahead, within, end = "min", "<", ">", r.Min
	}
	end -= end/1000 - at.Value/1000
	if !at.Called {
		ahead += "="
	}
	furthest, err := Value[*int64](ctx, rows, fmt.Sprintf("SELECT %s(%s)::int8 FROM %s WHERE %[2]s %[4]s %[5]d AND %[2]s %[6]s %[7]d",
		aggregate, sql.QuoteIdent(s.Column), s.Table, ahead, at.Value, within, end))
	if furthest == nil {
		return nil, err
	}
	// Clients may have drawn the value since the position was read.
	if at, err = c.Position(ctx, s.Sequence); err != nil || at.Called && (at.Value == *furthest || at.Value > *furthest == (r.Increment > 0)) {
		return nil, err
	}
	return furthest, nil
}
