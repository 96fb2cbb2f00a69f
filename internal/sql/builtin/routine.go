package builtin

import (
	"iter"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Routine is the definition behind a Func that a user has created. Such a Func has no Eval: the
// executor runs the routine.
type Routine interface {
	// SelfContained reports that the routine reads no table, changes nothing and sends no notice.
	SelfContained() bool
}

// Variable is what a name in the body of a routine stands for: a parameter of the statement, or
// a row of them.
type Variable struct {
	// Elements is the row type of an array of a table's rows.
	Elements *types.Composite
	Name     string
	Type     types.Type
	// Param is the number of the parameter. For a row it is NULL when the row is NULL, else true.
	Param  int
	Row    bool
	Fields []Variable // of a row
	// Collation names the collation of text; "" is the database's default.
	Collation string
	// Domain is its declared type, as package catalog defines it, or 0.
	Domain types.OID
}

// ResolveAmong is ResolveCall over the given overloads of a name. Of overloads with the same
// parameters the first wins.
func ResolveAmong(overloads []*Func, name string, args []types.OID, how Notation) (*Call, error) {
	var found []*candidate
	for _, fn := range overloads {
		c := layOut(fn, len(args), how)
		if c != nil && !slices.ContainsFunc(found, func(o *candidate) bool { return slices.Equal(o.fn.Args, fn.Args) }) {
			found = append(found, c)
		}
	}
	best, err := chooseFunc(name, args, how, dropShadowed(found))
	if err != nil {
		return nil, err
	}
	if best == nil {
		return nil, noFunction(name, args, how)
	}
	return best.call(args)
}

// IsPolymorphic reports whether a pseudo-type takes its meaning from the arguments of a call.
func IsPolymorphic(oid types.OID) bool { return isPolymorphic(oid) }

// Instantiate returns the type that declared stands for when arguments of the types args are
// passed for params.
func Instantiate(declared types.OID, args, params []types.OID) (types.OID, error) {
	if !isPolymorphic(declared) {
		return declared, nil
	}
	b, err := bindPolymorphic(args, params)
	if err != nil {
		return 0, err
	}
	return b.result(&Func{Ret: declared})
}

// TransitionRows is a set-returning function that yields the records of an array as rows.
func TransitionRows() *Func {
	return &Func{
		Name: "helios.transition_table", Kind: 'f', Volatility: 's', Ret: types.RecordOID, SRF: true, Strict: true,
		EvalSet: func(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
			return func(yield func(types.Row, error) bool) {
				for _, record := range a[0].AsArray().Elems {
					if !yield(record.AsRecord(), nil) {
						return
					}
				}
			}, nil
		},
	}
}
