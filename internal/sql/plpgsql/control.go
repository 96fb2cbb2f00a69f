package plpgsql

import (
	"errors"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// statement is a statement of PL/pgSQL.
type statement interface {
	run(f *frame) (flow, error)
	place() *position
}

// position is where a statement stands, as an error's context names it.
type position struct {
	line int
	what string // such as "at RAISE"
}

func (p *position) place() *position { return p }

// flow says how execution goes on after a statement.
type flow byte

const (
	flowNext flow = iota
	flowExit      // of the block or loop that frame.label names; "" is the innermost loop
	flowContinue
	flowReturn
)

// exec runs one statement and adds its position to an error that has none of this frame yet.
func (f *frame) exec(s statement) (flow, error) {
	around := f.at
	f.at = s.place()
	flow, err := s.run(f)
	if err != nil && types.AsError(err) != f.located {
		f.located = withContext(err, f.contextLine())
		err = f.located
	}
	f.at = around
	return flow, err
}

func (f *frame) execAll(list []statement) (flow, error) {
	for _, s := range list {
		if flow, err := f.exec(s); flow != flowNext || err != nil {
			return flow, err
		}
	}
	return flowNext, nil
}

type block struct {
	position
	label        string
	declarations []*declaration
	body         []statement
	handlers     []handler
	state, text  *declaration // SQLSTATE and SQLERRM
}

func (b *block) run(f *frame) (result flow, err error) {
	for _, d := range b.declarations {
		if err := f.declare(d); err != nil {
			f.at = &position{d.line, "during statement block local variable initialization"}
			return flowNext, err
		}
	}
	if b.handlers == nil {
		result, err = f.execAll(b.body)
	} else {
		result, err = b.guarded(f)
	}
	if result == flowExit && f.label != "" && f.label == b.label {
		result = flowNext
	}
	return result, err
}

type assignment struct {
	position
	target target
	value  *query
}

func (s *assignment) run(f *frame) (flow, error) {
	if done, err := f.extend(s.target, s.value); done {
		return flowNext, err
	}
	v, typ, has, err := f.declaredValue(s.value)
	if err != nil {
		return flowNext, err
	}
	return flowNext, f.assign(s.target, v, typ, has)
}

// conditional is IF or CASE.
type conditional struct {
	position
	subject    *query // of a simple CASE, whose conditions read it from holder
	holder     *declaration
	conditions []*query
	branches   [][]statement // one more than conditions if there is an ELSE
	exhaustive bool          // it is an error if no branch applies
}

func (s *conditional) run(f *frame) (flow, error) {
	if s.subject != nil {
		v, typ, err := f.value(s.subject)
		if err != nil {
			return flowNext, err
		}
		if err := f.store(f.redeclare(s.holder, variable{typ: catalog.TypeRef{Type: typ}}), v); err != nil {
			return flowNext, err
		}
	}
	for i, q := range s.conditions {
		ok, err := f.holds(q)
		if err != nil {
			return flowNext, err
		}
		if ok {
			return f.execAll(s.branches[i])
		}
	}
	if len(s.branches) > len(s.conditions) {
		return f.execAll(s.branches[len(s.conditions)])
	}
	if s.exhaustive {
		return flowNext, types.Errorf("20000", "case not found").WithHint("CASE statement is missing ELSE part.")
	}
	return flowNext, nil
}

// jump is EXIT or CONTINUE.
type jump struct {
	position
	flow  flow
	label string
	when  *query
}

func (s *jump) run(f *frame) (flow, error) {
	if s.when != nil {
		if ok, err := f.holds(s.when); !ok {
			return flowNext, err
		}
	}
	f.label = s.label
	return s.flow, nil
}

// loop is what all loops have in common.
type loop struct {
	position
	label string
	body  []statement
}

// iterate runs the body once. If it reports that the loop is over, after is how execution goes on.
func (l *loop) iterate(f *frame) (over bool, after flow, err error) {
	if err := f.in.host.Interrupted(f.ctx); err != nil {
		return true, flowNext, err
	}
	flow, err := f.execAll(l.body)
	switch {
	case err != nil, flow == flowReturn:
		return true, flow, err
	case flow == flowNext:
		return false, flowNext, nil
	case f.label == "" || f.label == l.label:
		return flow == flowExit, flowNext, nil
	}
	return true, flow, nil
}

// whileLoop is WHILE or, without a condition, LOOP.
type whileLoop struct {
	loop
	condition *query
}

func (s *whileLoop) run(f *frame) (flow, error) {
	for {
		if s.condition != nil {
			if ok, err := f.holds(s.condition); !ok {
				return flowNext, err
			}
		}
		if over, after, err := s.iterate(f); over {
			return after, err
		}
	}
}

type integerLoop struct {
	loop
	counter *declaration
	bounds  []*query // lower, upper and perhaps BY
	reverse bool
}

func (s *integerLoop) run(f *frame) (flow, error) {
	bounds := [3]int64{2: 1}
	for i, q := range s.bounds {
		v, err := f.valueAs(q, types.Int4OID)
		if err != nil {
			return flowNext, err
		}
		if v.IsNull() {
			return flowNext, types.Errorf("22004", "%s of FOR loop cannot be null", []string{"lower bound", "upper bound", "BY value"}[i])
		}
		bounds[i] = v.AsInt()
	}
	if bounds[2] <= 0 {
		return flowNext, types.Errorf("22023", "BY value of FOR loop must be greater than zero")
	}
	sign := int64(1)
	if s.reverse {
		sign = -1
	}
	defer f.setFound(sign*bounds[0] <= sign*bounds[1])
	for i := bounds[0]; sign*i <= sign*bounds[1]; i += sign * bounds[2] {
		f.vars[s.counter.index] = variable{value: types.Int(i), typ: plainType(types.Int4OID)}
		if over, after, err := s.iterate(f); over {
			return after, err
		}
	}
	return flowNext, nil
}

// queryLoop reads all rows before its first iteration, so that the body may end the transaction.
type queryLoop struct {
	loop
	source
	targets []target
}

func (s *queryLoop) run(f *frame) (after flow, err error) {
	res, err := f.runRows(s.source, forLoop)
	if err != nil {
		return flowNext, err
	}
	defer res.close()
	defer f.setFound(res.Count > 0)
	columns := shapeOfFields(res.Columns)
	if res.Count == 0 {
		return flowNext, f.assignRow(s.targets, nil, columns)
	}
	err = f.eachFetched(res, func(row types.Row) (err error) {
		if err := f.assignRow(s.targets, row, columns); err != nil {
			return err
		}
		var over bool
		if over, after, err = s.iterate(f); over && err == nil {
			return errStop
		}
		return err
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return after, err
}

// arrayLoop is FOREACH.
type arrayLoop struct {
	loop
	targets []target
	slice   int
	array   *query
}

func (s *arrayLoop) run(f *frame) (flow, error) {
	v, typ, has, err := f.declaredValue(s.array)
	switch {
	case err != nil:
		return flowNext, err
	case v.IsNull():
		return flowNext, types.Errorf("22004", "FOREACH expression must not be null")
	case v.Kind() != types.KindArray:
		return flowNext, types.Errorf("42804", "FOREACH expression must yield an array, not type %s", typ.OID.Name())
	}
	a, step := v.AsArray(), 1
	if s.slice > len(a.Dims) {
		return flowNext, types.Errorf("2202E", "slice dimension (%d) is out of the valid range 0..%d", s.slice, len(a.Dims))
	}
	outer := len(a.Dims) - s.slice
	for _, n := range a.Dims[outer:] {
		step *= n
	}
	defer f.setFound(len(a.Elems) > 0)
	for elems := a.Elems; len(elems) > 0; elems = elems[step:] {
		switch e := elems[0]; {
		case s.slice > 0:
			part := &types.Array{Elem: a.Elem, Dims: a.Dims[outer:], Lower: a.Lower[outer:], Elems: elems[:step]}
			err = f.assign(s.targets[0], types.ArrayValue(part), typ, catalog.DomainArray(catalog.DomainElement(has)))
		case e.Kind() == types.KindRecord:
			err = f.assignRow(s.targets, e.AsRecord(), shapeOfRecord(e))
		default:
			err = f.assign(s.targets[0], e, types.T(a.Elem), catalog.DomainElement(has))
		}
		if err != nil {
			return flowNext, err
		}
		if over, after, err := s.iterate(f); over {
			return after, err
		}
	}
	return flowNext, nil
}

// returnValue is RETURN or RETURN NEXT.
type returnValue struct {
	position
	value *query       // nil for none, or for the output parameters
	plain *declaration // the variable that value names, if that is all
	next  bool
}

func (s *returnValue) run(f *frame) (flow, error) {
	var v types.Value
	var err error
	switch {
	case s.value == nil && s.next:
		return flowNext, f.emit(f.outputs())
	case s.value == nil:
		return flowReturn, nil
	case s.plain != nil:
		v, err = f.variableAsResult(&f.vars[s.plain.index])
	default:
		v, err = f.valueAsResult(s.value)
	}
	if err != nil {
		return flowNext, err
	}
	if s.next {
		return flowNext, f.emit(v)
	}
	f.result = v
	return flowReturn, nil
}

type returnQuery struct {
	position
	source
}

func (s *returnQuery) run(f *frame) (flow, error) {
	res, err := f.runRows(s.source, 0)
	if err != nil {
		return flowNext, err
	}
	defer res.close()
	if err := checkStructure(f.routine, res.Columns); err != nil {
		return flowNext, err
	}
	f.count = res.Count
	f.setFound(res.Count > 0)
	columns := shapeOfFields(res.Columns)
	return flowNext, f.eachRow(res, func(row types.Row) error {
		v, err := f.rowAsResult(row, columns)
		if err != nil {
			return err
		}
		return f.emit(v)
	})
}

// checkStructure requires the columns of RETURN QUERY to have exactly the result's types.
func checkStructure(r *catalog.Routine, got []builtin.Field) error {
	const message = "structure of query does not match function result type"
	want := r.Columns
	switch {
	case !types.IsRow(r.Returns.Type.OID):
		want = []catalog.Column{{Type: r.Returns.Type}}
	case want == nil:
		return nil
	}
	if len(got) != len(want) {
		return errColumnCount(message, len(got), len(want))
	}
	for i, c := range want {
		if got[i].Type.OID != c.Type.OID {
			return types.Errorf("42804", message).
				WithDetail("Returned type %s does not match expected type %s in column %d.", got[i].Type, c.Type, i+1)
		}
	}
	return nil
}

// nothing is the statement NULL.
type nothing struct{ position }

func (*nothing) run(*frame) (flow, error) { return flowNext, nil }
