package catalog

import "github.com/heliosdb/helios/types"

// FuncRef names a built-in function or a user's; the zero value names none.
type FuncRef struct {
	User    types.OID `json:"user,omitempty"`
	Builtin uint32    `json:"builtin,omitempty"` // not a types.OID, which an import renumbers
}

// OID returns the function's number in pg_proc, or 0.
func (r FuncRef) OID() types.OID { return r.User | types.OID(r.Builtin) }

// Aggregate is what CREATE AGGREGATE says besides the name and the parameters.
type Aggregate struct {
	State      TypeRef `json:"state"`
	Initial    *string `json:"initial,omitempty"` // the text of the first state; nil for NULL
	Transition FuncRef `json:"transition"`
	Combine    FuncRef `json:"combine,omitzero"`
	Final      FuncRef `json:"final,omitzero"`
	FinalExtra bool    `json:"finalExtra,omitempty"` // Final also takes a NULL for each parameter

	// The catalogs and dumps show these. Values never change in place, and plans do not use them.
	FinalModify  byte   `json:"finalModify"` // as in pg_aggregate.aggfinalmodify
	StateBytes   int    `json:"stateBytes,omitempty"`
	SortOperator uint32 `json:"sortOperator,omitempty"`
}

// Support returns the functions that the aggregate calls, some of which may be zero. a may be nil.
func (a *Aggregate) Support() []FuncRef {
	if a == nil {
		return nil
	}
	return []FuncRef{a.Transition, a.Combine, a.Final}
}
