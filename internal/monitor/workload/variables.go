package workload

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// Variables are the names of a routine that one of its statements uses, with their types. They implement
// binder.Variables, so the statement can be planned without its routine.
type Variables struct {
	Names      map[string]Variable `json:",omitzero"`
	Tables     map[string]Variable `json:",omitzero"` // transition tables
	Preference string              `json:",omitzero"`
}

// Variable is what routing depends on of a builtin.Variable.
type Variable struct {
	Name   string
	Type   types.OID
	Param  int
	Row    bool       `json:",omitzero"`
	Fields []Variable `json:",omitzero"`
}

func variableOf(v *builtin.Variable) Variable {
	out := Variable{Name: v.Name, Type: v.Type.OID, Param: v.Param, Row: v.Row}
	for i := range v.Fields {
		out.Fields = append(out.Fields, variableOf(&v.Fields[i]))
	}
	return out
}

func (v Variable) bound() *builtin.Variable {
	out := &builtin.Variable{Name: v.Name, Type: types.T(v.Type), Param: v.Param, Row: v.Row}
	for _, f := range v.Fields {
		out.Fields = append(out.Fields, *f.bound())
	}
	return out
}

// Note records what a name has meant. found may be nil.
func (v *Variables) Note(name sql.Name, found *builtin.Variable) {
	v.Names = with(v.Names, name.String(), found)
}

// NoteTable is Note for a transition table.
func (v *Variables) NoteTable(name string, found *builtin.Variable) {
	v.Tables = with(v.Tables, name, found)
}

func with(known map[string]Variable, name string, found *builtin.Variable) map[string]Variable {
	if found == nil {
		return known
	}
	if known == nil {
		known = map[string]Variable{}
	}
	known[name] = variableOf(found)
	return known
}

// Variable returns what a name has meant, or nil.
func (v *Variables) Variable(name sql.Name) (*builtin.Variable, error) {
	if found, ok := v.Names[name.String()]; ok {
		return found.bound(), nil
	}
	return nil, nil
}

// Table returns a transition table, or nil.
func (v *Variables) Table(name string) *builtin.Variable {
	if found, ok := v.Tables[name]; ok {
		return found.bound()
	}
	return nil
}

// Prefers says what a name means that is both a variable and a column.
func (v *Variables) Prefers() string { return v.Preference }
