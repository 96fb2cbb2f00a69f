package router

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// column returns a quoted column name qualified with the alias t. A hidden column is found only by its
// qualified name.
func column(name string) string { return "t." + sql.QuoteIdent(name) }

// quoteStored wraps an expression from the catalog for use in a fragment, so that shards evaluate it with its
// stored collations.
func quoteStored(text string) string { return "helios.stored(" + text + ")" }

// tableSQL builds the SQL statements that the router sends to shards for one table.
type tableSQL struct {
	rel  *catalog.Relation
	name string
	cols []int // positions of the columns that are sent: all but dropped and generated ones
}

func sqlOf(rel *catalog.Relation) tableSQL {
	t := tableSQL{rel: rel, name: sql.Name{rel.Schema, rel.Name}.String()}
	for i := range rel.Columns {
		if c := &rel.Columns[i]; !c.Dropped && c.Generated == 0 {
			t.cols = append(t.cols, i)
		}
	}
	return t
}

// writingSQL is sqlOf for statements that send rows. They include the generated columns that shards cannot compute.
func (s *statement) writingSQL(rel *catalog.Relation) tableSQL {
	t := sqlOf(rel)
	t.cols = append(t.cols, s.sentGenerated(rel)...)
	return t
}

// sentGenerated returns the positions of the generated columns whose values may drift.
func (s *statement) sentGenerated(rel *catalog.Relation) (attrs []int) {
	for i := range rel.Columns {
		c := &rel.Columns[i]
		if c.Generated == 0 {
			continue
		}
		if s.t.Catalog().In(rel.Database).MayDrift(c) {
			attrs = append(attrs, i)
		}
	}
	return attrs
}

// isComputed reports whether shards compute a column.
func (t tableSQL) isComputed(attr int) bool {
	return t.rel.Columns[attr].Generated != 0 && !slices.Contains(t.cols, attr)
}

// chunks are the permitted row counts of an INSERT. They are few, so that shards soon have all such
// statements prepared.
var chunks = []int{256, 64, 16, 8, 7, 6, 5, 4, 3, 2, 1}

// paramsMax is the most parameters that PostgreSQL's wire protocol permits in a statement.
const paramsMax = 65535

// insertBytes is the size of rows at which an INSERT statement is closed and the next one begins.
var insertBytes = threshold.Of[int64]("router.insertBytes", 4<<20, 1<<10, 64<<10)

// insert returns INSERT statements for rows, split into chunks. Each ends with tail, and asks for the format
// result.
func (t tableSQL) insert(rows []types.Row, tail string, result int16) []rowsRequest {
	return t.insertAfter(nil, rows, tail, result)
}

// insertAfter is tableSQL.insert for a tail with parameters, args, which are numbered before those of the
// rows.
func (t tableSQL) insertAfter(args []remote.Param, rows []types.Row, tail string, result int16) []rowsRequest {
	var out []rowsRequest
	for len(rows) > 0 {
		fit, bytes := 0, int64(0)
		for fit < min(len(rows), chunks[0]) && bytes < insertBytes {
			bytes += exec.RowSize(rows[fit])
			fit++
		}
		n := 1
		for _, c := range chunks {
			if c <= fit && len(args)+c*len(t.cols) <= paramsMax {
				n = c
				break
			}
		}
		st := remote.Statement{SQL: t.insertText(len(args), n) + tail, Params: slices.Clip(args), Result: result}
		for _, row := range rows[:n] {
			for _, i := range t.cols {
				st.Params = append(st.Params, param(t.rel.Columns[i].Type, row[i]))
			}
		}
		out = append(out, rowsRequest{st, n})
		rows = rows[n:]
	}
	return out
}

// insertText returns the text of an INSERT of so many rows, whose parameters are numbered from others+1.
func (t tableSQL) insertText(others, rows int) string {
	var b strings.Builder
	b.WriteString("INSERT INTO " + t.name + " AS t (")
	for i, c := range t.cols {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(sql.QuoteIdent(t.rel.Columns[c].Name))
	}
	b.WriteString(") OVERRIDING SYSTEM VALUE VALUES ")
	n := others
	for r := range rows {
		if r > 0 {
			b.WriteString(", ")
		}
		b.WriteByte('(')
		for i := range t.cols {
			if i > 0 {
				b.WriteString(", ")
			}
			n++
			b.WriteByte('$')
			b.WriteString(strconv.Itoa(n))
		}
		b.WriteByte(')')
	}
	return b.String()
}

// where returns the condition that selects a row by its primary key, with parameters from $first on.
func (t tableSQL) where(row types.Row, first int) (text string, params []remote.Param) {
	var b strings.Builder
	for i, k := range t.rel.PrimaryKey.Keys {
		if i > 0 {
			b.WriteString(" AND ")
		}
		c := t.rel.Columns[k.Column-1]
		if row[k.Column-1].IsNull() { // a hidden key includes the shard key, which may be NULL
			b.WriteString(column(c.Name) + " IS NULL AND $" + strconv.Itoa(first+i) + " IS NULL")
		} else {
			b.WriteString(column(c.Name) + " = $" + strconv.Itoa(first+i))
		}
		params = append(params, param(c.Type, row[k.Column-1]))
	}
	return b.String(), params
}

// keyList returns the select list of the primary key's columns.
func (t tableSQL) keyList() string {
	var names []string
	for _, k := range t.rel.PrimaryKey.Keys {
		names = append(names, column(t.rel.Columns[k.Column-1].Name))
	}
	return strings.Join(names, ", ")
}

// keyOf encodes a row's primary key, for comparison with what shards return.
func (t tableSQL) keyOf(row types.Row) string {
	var key []byte
	for _, k := range t.rel.PrimaryKey.Keys {
		key = types.AppendKey(key, row[k.Column-1], false, false)
	}
	return string(key)
}

// keysIn returns the set of primary keys in a shard's reply, encoded as by keyOf.
func (t tableSQL) keysIn(a answer) (map[string]bool, error) {
	out := make(map[string]bool, len(a.rows))
	for _, raw := range a.rows {
		var key []byte
		for i, k := range t.rel.PrimaryKey.Keys {
			v, err := types.Null, error(nil)
			if raw[i] != nil { // a hidden key can be NULL in part, and so can that of a global index
				v, err = types.ParseBinary(t.rel.Columns[k.Column-1].Type, raw[i])
			}
			if err != nil {
				return nil, err
			}
			key = types.AppendKey(key, v, false, false)
		}
		out[string(key)] = true
	}
	return out, nil
}
