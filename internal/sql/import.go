package sql

import "slices"

// ImportCatalog is CALL helios.import_catalog('request'). It has the syntax of a call, but is a
// definition: it runs inside a transaction, and routers send it to all shards.
type ImportCatalog struct{ Request string }

func (*ImportCatalog) statement() {}

// callStatement returns the statement that CALL f stands for.
func callStatement(f *FuncCall) Statement {
	if slices.Equal(f.Name, Name{"helios", "import_catalog"}) && len(f.Args) == 1 {
		if l, ok := f.Args[0].(*Literal); ok && l.Kind == 's' {
			return &ImportCatalog{Request: l.Text}
		}
	}
	return &Call{Func: f}
}
