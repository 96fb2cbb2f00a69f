package session

import (
	"time"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/spillmap"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// storedStatements holds a session's prepared statements that do not fit their share, each as a row with its text and its
// description. All but the last few are in files. The zero value is empty.
type storedStatements struct {
	rows  *spillmap.Map // nil before the first
	files spillmap.Files
}

// The fields of a stored statement.
const (
	storedText = iota
	storedFromSQL
	storedMade
	storedDeclared
	storedParams
	storedColumns // NULL for none
	storedLifted  // NULL, or the client's text, the first parameter and the vectors
)

// put stores a described statement, whose own SQL is given.
func (x *storedStatements) put(gate *admission.Gate, st *prepared, own string) error {
	if x.rows == nil {
		x.rows, x.files.Gate = spillmap.New(exec.RowSize), gate
	}
	row := types.Row{
		storedText: types.Text(own), storedFromSQL: types.Bool(st.fromSQL), storedMade: types.Int(st.made.UnixNano()),
		storedDeclared: recordOfOIDs(st.declared), storedParams: recordOfOIDs(st.params), storedLifted: types.Null,
	}
	if st.columns != nil {
		columns := make(types.Row, len(st.columns))
		for i, c := range st.columns {
			columns[i] = types.Record(types.Row{
				types.Text(c.Name), types.Int(int64(c.Type.OID)), types.Int(int64(c.Type.Mod)), types.Int(int64(c.Table)), types.Int(int64(c.Attr)),
			})
		}
		row[storedColumns] = types.Record(columns)
	}
	if l := st.lifted; l != nil {
		row[storedLifted] = types.Record(append(types.Row{types.Text(l.sent), types.Int(int64(l.first))}, l.values...))
	}
	x.rows.Put(st.name, spillmap.Entry{Row: row})
	err := x.trim()
	if err != nil {
		x.rows.Delete(st.name)
	}
	return err
}

// trim moves the rows to a file once they exceed what a connection may buffer.
func (x *storedStatements) trim() error {
	if x.rows.Bytes() <= admission.FreeBytes {
		return nil
	}
	return x.rows.Spill(&x.files)
}

// storedStatement returns the statement of a row, without its tree.
func storedStatement(name string, row types.Row) *prepared {
	st := &prepared{
		name: name, text: row[storedText].AsText(), fromSQL: row[storedFromSQL].AsBool(), made: time.Unix(0, row[storedMade].AsInt()),
		declared: oidsOfRecord(row[storedDeclared]), params: oidsOfRecord(row[storedParams]), fixed: true,
	}
	st.sole, st.parsed.Text = !st.fromSQL, st.text
	if columns := row[storedColumns]; !columns.IsNull() {
		st.columns = []pgwire.Column{}
		for _, column := range columns.AsRecord() {
			c := column.AsRecord()
			st.columns = append(st.columns, pgwire.Column{
				Name: c[0].AsText(), Type: types.Type{OID: types.OID(c[1].AsInt()), Mod: int32(c[2].AsInt())},
				Table: types.OID(c[3].AsInt()), Attr: int16(c[4].AsInt()),
			})
		}
	}
	if lifted := row[storedLifted]; !lifted.IsNull() {
		l := lifted.AsRecord()
		st.lifted = &liftedVectors{sent: l[0].AsText(), first: int(l[1].AsInt()), values: l[2:]}
	}
	return st
}

func recordOfOIDs(oids []types.OID) types.Value {
	fields := make(types.Row, len(oids))
	for i, oid := range oids {
		fields[i] = types.Int(int64(oid))
	}
	return types.Record(fields)
}

func oidsOfRecord(record types.Value) (oids []types.OID) {
	for _, field := range record.AsRecord() {
		oids = append(oids, types.OID(field.AsInt()))
	}
	return oids
}

// get returns the row of a statement, or nil.
func (x *storedStatements) get(name string) (types.Row, error) {
	if x.rows == nil {
		return nil, nil
	}
	e, _, err := x.rows.Get(name)
	return e.Row, err
}

func (x *storedStatements) each(f func(*prepared)) {
	if x.rows != nil {
		_ = x.rows.Ascend("", "", func(name string, e spillmap.Entry) bool { // the next use of a statement reports the error
			f(storedStatement(name, e.Row))
			return true
		})
	}
}

func (x *storedStatements) remove(name string) {
	if x.rows != nil {
		x.rows.Delete(name)
		_ = x.trim() // the next put reports the error
	}
}

func (x *storedStatements) clear() {
	x.rows = nil
	x.files.Close()
}
