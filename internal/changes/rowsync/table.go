// Package rowsync writes rows that were changed elsewhere into a database, as the merges of branches
// and regions do. It uses a session in which triggers and foreign keys are off, because the rows are
// net changes in no useful order, and checks foreign keys once all are written.
package rowsync

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/types"
)

// Table converts and identifies the rows of a relation. A row has a value for each column number,
// NULL for dropped columns. Values of regclass and its kin are names.
type Table struct {
	Rel   *catalog.Relation
	Name  string // qualified and quoted
	key   []int16
	codec *tablecodec.Table
	names *pgcatalog.References
}

// NewTable prepares a relation of a catalog.
func NewTable(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*Table, error) {
	codec, err := tablecodec.CompileColumns(ctx, cat, rel)
	key, _ := rel.PrimaryKey.Columns()
	return &Table{Rel: rel, Name: Name(rel), key: key, codec: codec, names: pgcatalog.NewReferences(cat.In(rel.Database))}, err
}

// Name returns the qualified and quoted name of a relation.
func Name(rel *catalog.Relation) string {
	return sql.QuoteIdent(rel.Schema) + "." + sql.QuoteIdent(rel.Name)
}

// Decode converts a stored row; nil stays nil.
func (t *Table) Decode(stored []byte) (conflict.Row, error) {
	if stored == nil {
		return nil, nil
	}
	values, err := t.codec.Decode(stored, nil)
	return t.text(values), err
}

func (t *Table) text(values types.Row) conflict.Row {
	row := make(conflict.Row, len(values))
	for i, v := range values {
		if c := &t.Rel.Columns[i]; !v.IsNull() && !c.Dropped {
			row[i] = new(t.print(c.Type, v))
		}
	}
	return row
}

func (t *Table) print(typ types.Type, v types.Value) string {
	if pgcatalog.IsReference(typ) {
		return string(t.names.AppendText(nil, typ, v, nil))
	}
	return types.ToText(typ, v)
}

// checkReferences refuses a row that names an object which the database lacks, as a violation.
func (t *Table) checkReferences(rows []conflict.Row) error {
	for i, c := range t.Rel.Columns {
		if c.Dropped || !pgcatalog.IsReference(c.Type) {
			continue
		}
		for _, row := range rows {
			if row[i] == nil {
				continue
			}
			if _, err := t.names.ParseText(c.Type, *row[i]); err != nil {
				return types.Errorf("22023", "invalid value of column %q: %s", c.Name, types.AsError(err).Message)
			}
		}
	}
	return nil
}

// Fit converts a row of another definition of the table. Columns that it lacks are taken from like
// or, if that is nil, get the values of rows that are older than they.
func (t *Table) Fit(row, like conflict.Row) conflict.Row {
	if row == nil {
		return nil
	}
	out := slices.Clone(like)
	if out == nil {
		out = t.text(t.codec.Missing)
	}
	for i := range min(len(row), len(out)) {
		if !t.Rel.Columns[i].Dropped {
			out[i] = row[i]
		}
	}
	return out
}

// Base is Fit for the row that a change has replaced, to be compared with the stored row. An update
// keeps the columns that it lacks, so they cannot conflict; a delete would discard writes to them.
func (t *Table) Base(before, after, stored conflict.Row) conflict.Row {
	if after != nil {
		return t.Fit(before, stored)
	}
	base := t.Fit(before, nil)
	for i := len(before); i < min(len(base), len(stored)); i++ {
		if t.Rel.Columns[i].Generated != 0 {
			base[i] = stored[i]
		}
	}
	return base
}

// Key returns a string that is the same for all rows with an equal primary key.
func (t *Table) Key(row conflict.Row) string { return t.identity(t.key, pick(row, t.key)) }

// KeyOnly returns a row with NULL outside the primary key.
func (t *Table) KeyOnly(row conflict.Row) conflict.Row {
	out := make(conflict.Row, len(row))
	for _, num := range t.key {
		out[num-1] = row[num-1]
	}
	return out
}

// identity encodes values of columns so that equal ones agree, such as 1.0 and 1.00.
func (t *Table) identity(columns []int16, values conflict.Row) string {
	var out []byte
	for i, text := range values {
		v := types.Null
		if text != nil {
			var err error
			if v, err = types.ParseText(t.baseType(columns[i]), *text, nil); err != nil {
				v = types.Text(*text)
			}
		}
		out = types.AppendKey(out, v, false, false)
	}
	return string(out)
}

func (t *Table) baseType(num int16) types.Type { return types.T(t.Rel.Columns[num-1].Type.OID) }

// column returns a qualified reference, which is the only kind that finds a hidden row id.
func (t *Table) column(num int16) string {
	return sql.QuoteIdent(t.Rel.Name) + "." + sql.QuoteIdent(t.Rel.Columns[num-1].Name)
}

func pick(row conflict.Row, columns []int16) conflict.Row {
	if row == nil {
		return nil
	}
	out := make(conflict.Row, len(columns))
	for i, num := range columns {
		out[i] = row[num-1]
	}
	return out
}

// Either returns the first of two rows that exists.
func Either(a, b conflict.Row) conflict.Row {
	if a != nil {
		return a
	}
	return b
}

// Size estimates the memory that a row takes.
func Size(row conflict.Row) (bytes int) {
	for _, v := range row {
		if bytes += 24; v != nil {
			bytes += len(*v)
		}
	}
	return bytes
}

// JSON returns a row as an object, or nil. Numbers, booleans and jsonb keep their types.
func (t *Table) JSON(row conflict.Row) *string {
	return t.object(row, func(c *catalog.Column) bool { return !c.Dropped && !c.Hidden })
}

// KeyJSON returns a row's primary key as an object.
func (t *Table) KeyJSON(row conflict.Row) *string {
	return t.object(row, func(c *catalog.Column) bool { return slices.Contains(t.key, c.Num) })
}

func (t *Table) object(row conflict.Row, shown func(*catalog.Column) bool) *string {
	if row == nil {
		return nil
	}
	unquoted := []types.OID{types.Int2OID, types.Int4OID, types.Int8OID, types.NumericOID, types.Float4OID, types.Float8OID, types.JSONBOID}
	object := map[string]json.RawMessage{}
	for i, v := range row {
		switch c := &t.Rel.Columns[i]; {
		case !shown(c):
		case v != nil && c.Type.OID == types.BoolOID:
			object[c.Name] = strconv.AppendBool(nil, *v == "t")
		case v != nil && slices.Contains(unquoted, c.Type.OID) && json.Valid([]byte(*v)):
			object[c.Name] = []byte(*v)
		default:
			object[c.Name], _ = json.Marshal(v) // a string or null
		}
	}
	text, _ := json.Marshal(object) // its members are valid
	return new(string(text))
}
