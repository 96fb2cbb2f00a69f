package rowsync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// DB reads and writes whole rows in one session. It is for one goroutine.
type DB struct {
	*session.Local
	cat     *catalog.Catalog // that tables belong to
	tables  map[types.OID]*Table
	blocked map[types.OID]time.Time // when a lock in the table last had to wait
}

// Open begins a superuser's session in which triggers and foreign keys are off, and which writes each
// table as its owner.
func Open(ctx context.Context, host *session.Host, database types.OID, application string) (*DB, error) {
	s, err := host.OpenLocal(ctx, database, "", application)
	if err != nil {
		return nil, err
	}
	if err := s.Exec(ctx, "SET session_replication_role = replica"); err != nil {
		s.Close()
		return nil, err
	}
	return &DB{Local: s, blocked: map[types.OID]time.Time{}}, nil
}

// Table returns a table as the open transaction sees it.
func (db *DB) Table(ctx context.Context, oid types.OID) (*Table, error) {
	if cat := db.Catalog(); cat != db.cat {
		db.cat, db.tables = cat, map[types.OID]*Table{}
	}
	if t := db.tables[oid]; t != nil {
		return t, nil
	}
	rel, ok := db.cat.ByOID(oid)
	if !ok {
		return nil, types.Errorf("42P01", "table with OID %d does not exist", oid)
	}
	t, err := NewTable(ctx, db.cat, rel)
	if err == nil {
		db.tables[oid] = t
	}
	return t, err
}

// Select returns the query for all rows of a table, to which a condition may be added.
func (t *Table) Select() string {
	list := make([]string, len(t.Rel.Columns))
	for i, c := range t.Rel.Columns {
		if list[i] = "NULL"; !c.Dropped {
			list[i] = t.column(c.Num)
		}
		if pgcatalog.IsReference(c.Type) { // a Local would print the OID
			list[i] += "::pg_catalog.text"
		}
	}
	return "SELECT " + strings.Join(list, ", ") + " FROM " + t.Name
}

// keysPerStatement bounds the array of one lookup.
const keysPerStatement = 1000

// match runs head WHERE … tail for the rows that have one of the given values in some columns.
func (db *DB) match(ctx context.Context, t *Table, head string, columns []int16, values []conflict.Row, tail string) (rows []conflict.Row, err error) {
	collect := func(row []*string) error {
		rows = append(rows, row)
		return nil
	}
	var scalars []types.Value
	for _, value := range values {
		switch {
		case !t.canHold(columns, value):
		case len(value) == 1 && value[0] != nil && types.ArrayOf(t.baseType(columns[0]).OID) != 0:
			scalars = append(scalars, types.Text(*value[0]))
		default:
			condition, args := t.equals(columns, value)
			if err := db.Each(ctx, head+" WHERE "+condition+tail, args, collect); err != nil {
				return nil, err
			}
		}
	}
	for some := range slices.Chunk(scalars, keysPerStatement) {
		array := types.ToText(types.T(types.ArrayOf(types.TextOID)), types.NewArray(types.TextOID, some))
		if err := db.Each(ctx, head+" WHERE "+t.column(columns[0])+" = ANY ($1)"+tail, []*string{&array}, collect); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// canHold reports whether values are of the columns' types. A bigint key may not fit the integer
// column that refers to it.
func (t *Table) canHold(columns []int16, values conflict.Row) bool {
	for i, v := range values {
		if v == nil {
			continue
		}
		if _, err := t.names.ParseText(t.baseType(columns[i]), *v); err != nil {
			return false
		}
	}
	return true
}

func (t *Table) equals(columns []int16, values conflict.Row) (condition string, args []*string) {
	terms := make([]string, len(columns))
	for i, num := range columns {
		if terms[i] = t.column(num) + " IS NULL"; values[i] != nil {
			args = append(args, values[i])
			terms[i] = fmt.Sprintf("%s = $%d", t.column(num), len(args))
		}
	}
	return strings.Join(terms, " AND "), args
}

func (t *Table) keysOf(rows []conflict.Row) []conflict.Row {
	keys := make([]conflict.Row, len(rows))
	for i, row := range rows {
		keys[i] = pick(row, t.key)
	}
	return keys
}

// Lock locks the stored rows that have the primary keys of the given ones, and returns them by Key.
func (db *DB) Lock(ctx context.Context, t *Table, rows []conflict.Row) (map[string]conflict.Row, error) {
	stored, err := db.match(ctx, t, t.Select(), t.key, t.keysOf(rows), " FOR UPDATE")
	out := make(map[string]conflict.Row, len(stored))
	for _, row := range stored {
		out[t.Key(row)] = row
	}
	return out, err
}

// Delete deletes rows by their primary keys.
func (db *DB) Delete(ctx context.Context, t *Table, rows []conflict.Row) error {
	_, err := db.match(ctx, t, "DELETE FROM "+t.Name, t.key, t.keysOf(rows), "")
	return err
}

// Insert inserts rows. Its statements have few distinct lengths, so that their plans stay cached.
func (db *DB) Insert(ctx context.Context, t *Table, rows []conflict.Row) error {
	const maxRows, maxParameters = 256, 4096
	if err := t.checkReferences(rows); err != nil {
		return err
	}
	var columns []int16
	var names []string
	for _, c := range t.Rel.Columns {
		if !c.Dropped && c.Generated == 0 {
			columns, names = append(columns, c.Num), append(names, sql.QuoteIdent(c.Name))
		}
	}
	for n := maxRows; len(rows) > 0; rows = rows[n:] {
		for n > len(rows) || n*len(columns) > maxParameters {
			n /= 4
		}
		text := fmt.Appendf(nil, "INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE VALUES ", t.Name, strings.Join(names, ", "))
		var args []*string
		for _, row := range rows[:n] {
			text = append(text, '(')
			for _, num := range columns {
				args = append(args, row[num-1])
				text = append(strconv.AppendInt(append(text, '$'), int64(len(args)), 10), ',')
			}
			text = append(text[:len(text)-1], "),"...)
		}
		if _, err := db.Query(ctx, string(text[:len(text)-1]), args...); err != nil {
			return err
		}
	}
	return nil
}

// IsViolation reports whether an error is caused by the values of a row, so that a retry cannot help.
func IsViolation(err error) bool {
	return err != nil && slices.Contains([]string{"22", "23", "54", "P0"}, types.AsError(err).Code[:2])
}

// InsertValid inserts the rows that violate nothing, and calls refuse with each of the others.
func (db *DB) InsertValid(ctx context.Context, t *Table, rows []conflict.Row, refuse func(conflict.Row, *types.Error) error) error {
	if len(rows) == 0 {
		return nil
	}
	err := db.Attempt(ctx, func() error { return db.Insert(ctx, t, rows) })
	switch {
	case !IsViolation(err):
		return err
	case len(rows) == 1:
		return refuse(rows[0], types.AsError(err))
	}
	if err := db.InsertValid(ctx, t, rows[:len(rows)/2], refuse); err != nil {
		return err
	}
	return db.InsertValid(ctx, t, rows[len(rows)/2:], refuse)
}

// Complete is Table.Fit for a row that is to be written: without a stored row, the columns that it
// lacks get their defaults.
func (db *DB) Complete(ctx context.Context, t *Table, row, stored conflict.Row) (conflict.Row, error) {
	out := t.Fit(row, stored)
	for i := len(row); i < len(out) && stored == nil; i++ {
		c := &t.Rel.Columns[i]
		value := c.Default
		if c.Identity != 0 {
			value = fmt.Sprintf("nextval(pg_get_serial_sequence(%s, %s))", sql.QuoteLiteral(t.Name), sql.QuoteLiteral(c.Name))
		}
		if out[i] != nil || value == "" || c.Generated != 0 || c.Dropped {
			continue
		}
		result, err := db.queryAsOwner(ctx, t, "SELECT "+value)
		if err != nil {
			return nil, err
		}
		out[i] = result[0][0]
	}
	return out, nil
}

// queryAsOwner runs a query that contains a default or an index expression of a table.
func (db *DB) queryAsOwner(ctx context.Context, t *Table, text string, args ...*string) (rows [][]*string, err error) {
	err = db.AsOwner(t.Rel, func() error {
		rows, err = db.Query(ctx, text, args...)
		return err
	})
	return rows, err
}

// Replay runs a logged definition as its author did, in a restricted operation.
func (db *DB) Replay(ctx context.Context, d history.Definition) error {
	stmt, err := sql.ParseOne(d.Statement)
	if err != nil {
		return err
	}
	switch s := stmt.(type) { // the transaction cannot hold a concurrent build
	case *sql.CreateIndex:
		s.Concurrently = false
	case *sql.Drop:
		s.Concurrently = false
	case *sql.Reindex:
		return nil
	}
	return db.Attempt(ctx, func() error {
		return db.AsRole(d.Role, func() error {
			if err := db.Exec(ctx, Settings(d)+"; SET check_function_bodies = off"); err != nil {
				return err
			}
			return db.Exec(ctx, sql.Print(stmt))
		})
	})
}

// Settings returns the statements that give a session the search path and the settings of a definition.
func Settings(d history.Definition) string {
	quoted := make([]string, len(d.SearchPath))
	for i, s := range d.SearchPath {
		quoted[i] = sql.QuoteLiteral(s)
	}
	text := "SET search_path = " + cmp.Or(strings.Join(quoted, ", "), "''")
	for name, value := range d.Settings {
		text += "; SET " + sql.QuoteIdent(name) + " = " + sql.QuoteLiteral(value)
	}
	return text
}

// RaiseSequence moves a sequence past a value, and never back. It draws the values of a short
// distance, which concurrent sessions could cover between a look at the sequence and a setval.
func (db *DB) RaiseSequence(ctx context.Context, rel *catalog.Relation, value int64) error {
	const drawnMax = 100_000
	s, name := rel.Sequence, Name(rel)
	if value < s.Min || value > s.Max {
		return nil
	}
	rows, err := db.Query(ctx, "SELECT last_value, is_called FROM "+name)
	if err != nil {
		return err
	}
	last, err := strconv.ParseInt(*rows[0][0], 10, 64)
	if err != nil {
		return err
	}
	switch steps := (value - last) / s.Increment; {
	case steps < 0 || steps == 0 && *rows[0][1] == "t":
	case steps > drawnMax:
		_, err = db.Query(ctx, "SELECT setval($1, $2)", &name, new(strconv.FormatInt(value, 10)))
	default:
		if *rows[0][1] == "f" {
			steps++
		}
		stripes := db.Catalog().RegionOf(rel).Stripes()
		err = db.Attempt(ctx, func() error {
			_, err := db.Query(ctx, "SELECT max(nextval($1)) FROM generate_series(1, $2::bigint)", &name, new(strconv.FormatInt((steps+stripes-1)/stripes, 10)))
			return err
		})
	}
	if types.CodeOf(err) == "2200H" {
		return nil // it has no value left that could collide
	}
	return err
}
