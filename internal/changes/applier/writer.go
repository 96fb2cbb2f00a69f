package applier

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// writer turns changes of one table into statements. Values travel as text parameters.
type writer struct {
	*target
	conn *pgclient.Conn
}

func (w writer) name(i int) string { return sql.QuoteIdent(w.columns[i].Name) }

func (w writer) names() (names []string) {
	for _, c := range w.columns {
		names = append(names, c.Name)
	}
	return names
}

// filled returns the positions and names of the columns that an insert gives values.
func (w writer) filled() (positions []int, names []string) {
	for i, c := range w.columns {
		if !c.Generated {
			positions, names = append(positions, i), append(names, c.Name)
		}
	}
	return positions, names
}

// exec returns errNoRow if the statement changes fewer rows than wanted.
func (w writer) exec(ctx context.Context, text string, params [][]byte, want int) (*pgconn.Result, error) {
	result := w.conn.PgConn().ExecParams(ctx, text, params, nil, nil, nil).Read()
	if result.Err == nil && result.CommandTag.RowsAffected() < int64(want) {
		return result, errNoRow
	}
	return result, result.Err
}

// sets writes net changes: one DELETE, one UPDATE for each pattern of absent values, and one COPY.
func (w writer) sets(ctx context.Context, net []netChange) error {
	var deleted, inserted []row
	updated := map[string][]row{}
	pattern := make([]byte, len(w.columns))
	for _, n := range net {
		if n.deleted != nil {
			deleted = append(deleted, n.deleted)
		}
		if n.inserted != nil {
			inserted = append(inserted, n.inserted)
		}
		if n.updated != nil {
			for i := range pattern {
				if pattern[i] = 0; n.updated.absent(i) {
					pattern[i] = 1
				}
			}
			updated[string(pattern)] = append(updated[string(pattern)], n.updated)
		}
	}
	if err := w.join(ctx, "DELETE FROM "+w.table.Only()+" t USING ", deleted, w.key, nil); err != nil {
		return err
	}
	for _, rows := range updated {
		if err := w.update(ctx, rows); err != nil {
			return err
		}
	}
	return w.insert(ctx, inserted)
}

// update writes rows that keep their keys and lack the same values.
func (w writer) update(ctx context.Context, rows []row) error {
	var matched, assigned []int
	var set []string
	for i, c := range w.columns {
		if slices.Contains(w.key, i) || c.Always { // UPDATE cannot assign such an identity column
			matched = append(matched, i)
		} else if !rows[0].absent(i) && !c.Generated {
			assigned, set = append(assigned, i), append(set, fmt.Sprintf("%s = v.c%d::%s", w.name(i), i, c.Type))
		}
	}
	if set == nil {
		return w.join(ctx, "SELECT FROM "+w.table.Only()+" t, ", rows, matched, nil)
	}
	return w.join(ctx, "UPDATE "+w.table.Only()+" t SET "+strings.Join(set, ", ")+" FROM ", rows, matched, assigned)
}

// join completes and runs a statement on the table t, with the rows as the FROM item v.
func (w writer) join(ctx context.Context, head string, rows []row, matched, others []int) error {
	if rows == nil {
		return nil
	}
	var arrays, aliases, conditions []string
	var params [][]byte
	for _, i := range slices.Concat(matched, others) {
		params = append(params, arrayOf(rows, i))
		arrays, aliases = append(arrays, fmt.Sprintf("$%d::text[]", len(params))), append(aliases, fmt.Sprint("c", i))
	}
	for _, i := range matched {
		conditions = append(conditions, fmt.Sprintf("t.%s %s v.c%d::%s", w.name(i), w.columns[i].Equals, i, w.columns[i].Type))
	}
	_, err := w.exec(ctx, fmt.Sprintf("%sunnest(%s) v (%s) WHERE %s", head,
		strings.Join(arrays, ", "), strings.Join(aliases, ", "), strings.Join(conditions, " AND ")), params, len(rows))
	return err
}

// The bytes that follow a backslash in an array element and in COPY's text format.
var (
	arrayEscapes = [256]byte{'\\': '\\', '"': '"'}
	copyEscapes  = [256]byte{'\\': '\\', '\n': 'n', '\r': 'r', '\t': 't'}
)

func appendEscaped(dst, value []byte, escapes *[256]byte) []byte {
	start := 0
	for i, b := range value {
		if escapes[b] != 0 {
			dst, start = append(append(dst, value[start:i]...), '\\', escapes[b]), i+1
		}
	}
	return append(dst, value[start:]...)
}

// arrayOf returns one column of at least one row as an array literal.
func arrayOf(rows []row, column int) []byte {
	text := []byte{'{'}
	for _, r := range rows {
		if value := r[column].Data; value == nil {
			text = append(text, "NULL,"...)
		} else {
			text = append(appendEscaped(append(text, '"'), value, &arrayEscapes), '"', ',')
		}
	}
	return append(text[:len(text)-1], '}')
}

func (w writer) insert(ctx context.Context, rows []row) error {
	if rows == nil {
		return nil
	}
	var text []byte
	positions, names := w.filled()
	for _, r := range rows {
		for n, i := range positions {
			value := r[i]
			if n > 0 {
				text = append(text, '\t')
			}
			if r.absent(i) { // an update has moved the row into a row filter
				return fmt.Errorf("the source did not send column %s: set REPLICA IDENTITY FULL there", w.name(i))
			} else if value.Data == nil {
				text = append(text, `\N`...)
			}
			text = appendEscaped(text, value.Data, &copyEscapes)
		}
		text = append(text, '\n')
	}
	_, err := w.conn.PgConn().CopyFrom(ctx, bytes.NewReader(text), pgclient.CopyInto(w.table.Name, names))
	return err
}

// one applies a single change.
func (w writer) one(ctx context.Context, c change) error {
	if c.before == nil {
		return w.insert(ctx, []row{c.after})
	}
	where, params := w.find(c.before)
	if c.after == nil {
		_, err := w.exec(ctx, "DELETE FROM "+w.table.Only()+where, params, 1)
		return err
	}
	var set []string
	identity := false
	for i, column := range w.columns {
		if c.after.absent(i) || column.Generated || slices.Contains(w.key, i) && !c.alters(i) {
			continue
		}
		params = append(params, c.after[i].Data)
		if term := fmt.Sprintf("%s = $%d::%s", w.name(i), len(params), column.Type); column.Always {
			where, identity = where+" AND "+term, true
		} else {
			set = append(set, term)
		}
	}
	text := "UPDATE " + w.table.Only() + " SET " + strings.Join(set, ", ")
	if set == nil {
		text = "SELECT FROM " + w.table.Only()
	}
	_, err := w.exec(ctx, text+where, params, 1)
	if identity && errors.Is(err, errNoRow) {
		return w.replace(ctx, c)
	}
	return err
}

// replace applies an update as a delete and an insert, the only way to give a value to a column
// that is GENERATED ALWAYS AS IDENTITY.
func (w writer) replace(ctx context.Context, c change) error {
	where, params := w.find(c.before)
	result, err := w.exec(ctx, "DELETE FROM "+w.table.Only()+where+" RETURNING "+pgclient.List(w.names()), params, 1)
	if err != nil {
		return err
	}
	var old row
	for _, value := range result.Rows[0] {
		old = append(old, pglogrepl.TupleDataColumn{Data: value})
	}
	return w.insert(ctx, []row{c.after.over(old)})
}

// find returns a WHERE clause for one row. Without a unique key it compares the values as text,
// because not every type has equality, and picks one of several equal rows.
func (w writer) find(r row) (where string, params [][]byte) {
	var terms []string
	for _, k := range w.key {
		params = append(params, r[k].Data)
		if c := w.columns[k]; w.unique {
			terms = append(terms, fmt.Sprintf("%s %s $%d::%s", w.name(k), c.Equals, len(params), c.Type))
		} else {
			terms = append(terms, fmt.Sprintf("%s::text IS NOT DISTINCT FROM $%d::%s::text", w.name(k), len(params), c.Declared))
		}
	}
	if where = " WHERE " + cmp.Or(strings.Join(terms, " AND "), "true"); !w.unique {
		where += " AND ctid = (SELECT ctid FROM " + w.table.Only() + where + " LIMIT 1)"
	}
	return where, params
}
