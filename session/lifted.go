package session

import (
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// liftedVectors are the vectors that a client has written into a query's text, and the strings that it compares
// with. The session runs the query with parameters in their place, so that routers and shards reuse its plan and
// exchange the vectors in binary.
// The client sees neither those parameters nor the changed text.
type liftedVectors struct {
	sent   string // the client's text
	first  int    // the number of their first parameter
	values []types.Value
}

// statementPlanner is what lifting needs of a session.
type statementPlanner interface {
	keyOf(*prepared) planKey
	cached(planKey) (*planEntry, bool)
	planned(*prepared) (*plan.Query, error)
	inputContext() *builtin.Context
}

// prepareLifted returns the planned and described statement for a text with lifted literals. It returns nil
// if a vector turns out to be none, or if anything is wrong with the statement: the caller then prepares the
// client's text, and so reports errors at their true positions. Only a cancellation is returned as an error.
func prepareLifted(p statementPlanner, sent string, l *sqltext.Lifted, declared []types.OID) (*prepared, error) {
	st, err := planLifted(p, sent, l, declared)
	if st != nil || err != nil || !l.HasStrings() {
		return st, err
	}
	return planLifted(p, sent, sqltext.LiftOnlyVectors(sent, len(declared)), declared)
}

// planLifted is one attempt of prepareLifted.
func planLifted(p statementPlanner, sent string, l *sqltext.Lifted, declared []types.OID) (*prepared, error) {
	if namesMoment(l.Text) { // its plan is not kept, and must be made in its transaction
		return nil, nil
	}
	st := &prepared{text: l.Text, declared: declared, sole: true, made: time.Now(), lifted: &liftedVectors{sent: sent, first: l.First}}
	if entry, ok := p.cached(p.keyOf(st)); ok {
		st.parsed, st.entry = entry.parsed[0], entry
	} else if parsed, err := sql.Parse(l.Text); err == nil && len(parsed) == 1 {
		st.parsed = parsed[0]
	}
	if _, selects := st.parsed.Statement.(*sql.Select); !selects || !isQuery(st.parsed.Statement) {
		return nil, nil
	}
	q, err := p.planned(st)
	if types.CodeOf(err) == "57014" {
		return nil, err
	}
	if err != nil || len(q.ParamTypes) != l.First-1+len(l.Literals) {
		return nil, nil
	}
	if q.Volatile && l.HasStrings() { // its parameters would reach no partial index
		return nil, nil
	}
	st.declared, st.params, st.columns = slices.Clone(q.ParamTypes), q.ParamTypes[:l.First-1], queryColumns(q)
	for i, literal := range l.Literals {
		v, ok := liftedValue(p.inputContext(), literal, q.ParamTypes[l.First-1+i])
		if !ok || literal.Array && slices.ContainsFunc(q.Columns, isNamedByCast) {
			return nil, nil
		}
		st.lifted.values = append(st.lifted.values, v)
		if literal.Compared { // a later plan infers its type again: see outlivesType
			st.declared[l.First-1+i] = 0
		}
	}
	return st, nil
}

// outlivesType reports whether a new plan of a statement takes one of its lifted strings for something else than text, as
// after the column that it is compared with has become citext.
func (st *prepared) outlivesType(q *plan.Query) bool {
	if st.lifted == nil {
		return false
	}
	for i := st.lifted.first - 1; i < len(st.declared); i++ {
		if st.declared[i] == 0 && !isPlainText(q.ParamTypes[i]) {
			return true
		}
	}
	return false
}

func isPlainText(typ types.OID) bool { return typ == types.TextOID || typ == types.VarcharOID }

// isNamedByCast reports whether a column may have the name of a parameter's type. ARRAY[…] would be "array".
func isNamedByCast(c plan.ResultColumn) bool {
	return c.Table == 0 && (c.Name == "vector" || c.Name == "halfvec")
}

// liftedValue reads a literal, if its parameter is a vector or, for a string, plain text.
func liftedValue(input *builtin.Context, literal sqltext.Literal, typ types.OID) (types.Value, bool) {
	fits := typ == types.VectorOID || typ == types.HalfvecOID
	if literal.Compared {
		fits = isPlainText(typ)
	}
	if !fits {
		return types.Null, false
	}
	v, err := input.Input(types.T(typ), literal.Text)
	if err == nil && literal.Array {
		for i, x := range v.AsVector() {
			if x == 0 { // type numeric has no negative zero
				v.AsVector()[i] = 0
			}
		}
	}
	return v, err == nil
}

// clientText returns the statement as the client has written it, for logs and views.
func (st *prepared) clientText() string {
	if st.lifted != nil {
		return strings.Trim(st.lifted.sent, "; \t\r\n")
	}
	return st.parsed.Text
}
