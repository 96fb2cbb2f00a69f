package applier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// relation is a table as the source last described it.
type relation struct {
	*pglogrepl.RelationMessage
	name   pgclient.Name
	from   pgclient.LSN // changes before it are not applied
	target *target      // nil until a change is applied
	expiry time.Time    // of target, so that the applier notices DDL at the destination
}

const describeEvery = 5 * time.Second

func (s *session) newRelation(m *pglogrepl.RelationMessage) *relation {
	r := &relation{RelationMessage: m, name: pgclient.Name{Schema: m.Namespace, Name: m.RelationName}, from: endless}
	if i := slices.IndexFunc(s.state.Tables, func(t TableState) bool { return t.Name == r.name }); i >= 0 {
		r.from = *s.state.Tables[i].LSN
	} else if s.FollowSchema {
		r.from = 0
	}
	return r
}

// target is the destination's table for a relation.
type target struct {
	table   *pgclient.Table
	columns []pgclient.Column // that the stream fills; a Generated one only finds rows
	sources []int             // of each column, its position in the source's tuples
	binary  []types.Type      // of each column, the type of its binary values; nil if they are text
	width   int               // of those tuples
	key     []int             // the columns that find a row
	unique  bool              // no two rows have the same key
}

// applies reports whether the current transaction's changes of a relation are not part of a copy.
func (s *session) applies(r *relation) bool {
	return s.current >= r.from && !slices.Contains(s.joined, r.RelationID)
}

// target returns nil if the current transaction's changes of a relation are not applied.
func (s *session) target(ctx context.Context, id uint32) (_ *target, err error) {
	r := s.relations[id]
	switch {
	case r == nil:
		return nil, fmt.Errorf("the source has not described relation %d", id)
	case !s.applies(r):
		return nil, nil
	case r.target == nil || s.batch.tables[r.target] == nil && time.Now().After(r.expiry):
		r.target, err = s.newTarget(ctx, r)
		r.expiry = time.Now().Add(describeEvery)
	}
	return r.target, err
}

func (s *session) newTarget(ctx context.Context, r *relation) (*target, error) {
	table, err := describeTarget(ctx, s.store.Conn, r.name)
	if err != nil {
		return nil, err
	}
	t := &target{table: table, width: len(r.Columns)}
	var primary []int
	for i, c := range r.Columns {
		name := s.state.Rules.Column(r.name, c.Name)
		column, ok := table.Column(name)
		if name == "" {
			continue
		} else if !ok {
			return nil, missingColumn(name, s.addColumn(ctx, r, c, name))
		}
		finds := c.Flags&1 != 0 && r.ReplicaIdentity != 'f' || slices.Contains(table.Key, name)
		if column.Generated = column.Generated && s.generated; column.Generated && !finds {
			continue // the destination computes it
		}
		if c.Flags&1 != 0 {
			t.key = append(t.key, len(t.columns))
		}
		if slices.Contains(table.Key, name) {
			primary = append(primary, len(t.columns))
		}
		t.columns, t.sources = append(t.columns, column), append(t.sources, i)
		if s.Binary != nil {
			t.binary = append(t.binary, s.binaryType(r.name, name, types.OID(c.DataType)))
		}
	}
	if r.ReplicaIdentity != 'f' {
		t.unique = t.key != nil
	} else if primary != nil && len(primary) == len(table.Key) {
		t.key, t.unique = primary, true
	}
	return t, nil
}

func describeTarget(ctx context.Context, conn *pgclient.Conn, name pgclient.Name) (*pgclient.Table, error) {
	t, err := conn.Describe(ctx, name)
	if errors.Is(err, pgclient.ErrNoTable) {
		err = fmt.Errorf("%w; %w", err, ErrSchemaDiffers)
	}
	return t, err
}

func missingColumn(name, remedy string) error {
	return fmt.Errorf("column %s is missing; %w: %s", sql.QuoteIdent(name), ErrSchemaDiffers, remedy)
}

// addColumn returns the SQL that adds a column to the destination, as far as the source answers.
func (s *session) addColumn(ctx context.Context, r *relation, c *pglogrepl.RelationMessageColumn, as string) string {
	declared := "…"
	if conn, err := s.Source.Connect(ctx); err == nil {
		defer conn.Close()
		if text, err := conn.AddColumn(ctx, r.name, c.Name, as); err == nil {
			return text
		}
		// The source may have dropped the column since. The type only improves a message.
		_ = conn.QueryRow(ctx, "SELECT format_type($1::oid, $2::int)", int64(c.DataType), c.TypeModifier).Scan(&declared)
	}
	return fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s", r.name, sql.QuoteIdent(as), declared)
}

// row has a value for each column of a target. Data is nil for NULL.
type row []pglogrepl.TupleDataColumn

// absent reports whether PostgreSQL left a value out, because it is stored out of line and unchanged.
func (r row) absent(i int) bool { return r[i].DataType == pglogrepl.TupleDataTypeToast }

// over returns r with its absent values taken from an earlier state of the row.
func (r row) over(earlier row) row {
	merged := slices.Clone(r)
	for i := range r {
		if r.absent(i) {
			merged[i] = earlier[i]
		}
	}
	return merged
}

// change is an insert if before is nil, and a delete if after is nil. Only the key of before counts.
type change struct {
	lsn           pgclient.LSN
	target        *target
	before, after row
}

func (t *target) change(lsn pgclient.LSN, before, after row) (change, error) {
	var rows [2]row
	for i, tuple := range [2]row{before, after} {
		switch {
		case tuple == nil:
		case len(tuple) != t.width:
			return change{}, fmt.Errorf("the source sent %d values for the %d columns of %s", len(tuple), t.width, t.table)
		case len(t.sources) == t.width:
			rows[i] = tuple
		default:
			rows[i] = make(row, len(t.sources))
			for j, source := range t.sources {
				rows[i][j] = tuple[source]
			}
		}
		if err := t.toText(rows[i]); err != nil {
			return change{}, err
		}
	}
	c := change{lsn, t, rows[0], rows[1]}
	if c.before != nil && t.key == nil && t.columns != nil {
		return c, fmt.Errorf("the source sent no replica identity for %s", t.table)
	}
	for _, k := range t.key {
		if c.before != nil && c.after != nil && c.after.absent(k) {
			c.after[k] = c.before[k]
		}
	}
	return c, nil
}

// keyed returns the row that holds the key under which the change finds or adds its row.
func (c change) keyed() row {
	if c.before != nil {
		return c.before
	}
	return c.after
}

// String names the table and the key.
func (c change) String() string {
	if c.target.key == nil {
		return "table " + c.target.table.String()
	}
	var names, values []string
	for _, k := range c.target.key {
		names, values = append(names, c.target.columns[k].Name), append(values, fmt.Sprintf("%.64s", c.keyed()[k].Data))
	}
	return fmt.Sprintf("table %s, key (%s)=(%s)", c.target.table, pgclient.List(names), strings.Join(values, ", "))
}
