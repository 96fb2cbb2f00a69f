package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// selfReferences looks at how the recursive term of a query reads the query itself. As in
// PostgreSQL it may do so once, where the rows of a round follow from those of the round before
// alone and more of them never mean fewer: else rounds might not end.
type selfReferences struct {
	name  string
	place string // that refuses a reference, in the words of the message; "" where one may stand
	count int
	err   error
}

// checkRecursiveTerm refuses with 42P19 a term that reads the query called name elsewhere.
func checkRecursiveTerm(term *sql.Select, name string) error {
	r := &selfReferences{name: name}
	sql.Inspect(term, r.visit)
	return r.err
}

// within looks at a part of the term that stands in that place.
func (r *selfReferences) within(place string, part any) {
	saved := r.place
	r.place = place
	sql.Inspect(part, r.visit)
	r.place = saved
}

// visit tells whether Inspect is to go on into the node.
func (r *selfReferences) visit(node any) bool {
	const subquery = "a subquery"
	switch n := node.(type) {
	case *sql.Table:
		r.table(n)
	case *sql.Join:
		r.join(n)
		return false
	case *sql.Select:
		return r.query(n)
	case *sql.With:
		return false // query has been there
	case *sql.Subquery:
		r.within(subquery, n.Query)
		return false
	case *sql.In:
		r.within(subquery, n.Query)
		r.within(r.place, n.Left)
		r.within(r.place, n.List)
		return false
	case *sql.AnyAll:
		r.within(subquery, n.Query)
		r.within(r.place, n.Left)
		r.within(r.place, n.Array)
		return false
	}
	return r.err == nil
}

func (r *selfReferences) table(t *sql.Table) {
	if r.err != nil || len(t.Name) != 1 || t.Name[0] != r.name {
		return
	}
	r.count++
	switch {
	case r.place != "":
		r.err = types.Errorf("42P19", "recursive reference to query %q must not appear within %s", r.name, r.place)
	case r.count > 1:
		r.err = types.Errorf("42P19", "recursive reference to query %q must not appear more than once", r.name)
	}
	r.err = errorAt(r.err, t.At)
}

// join refuses references on the sides of an outer join that may be filled with NULLs.
func (r *selfReferences) join(j *sql.Join) {
	left, right := r.place, r.place
	if r.place == "" && (j.Kind == "right" || j.Kind == "full") {
		left = "an outer join"
	}
	if r.place == "" && (j.Kind == "left" || j.Kind == "full") {
		right = "an outer join"
	}
	r.within(left, j.Left)
	r.within(right, j.Right)
	r.within(r.place, j.On)
}

// query looks at the WITH clause of a block and at the sides of EXCEPT and INTERSECT ALL.
func (r *selfReferences) query(q *sql.Select) bool {
	if q.With != nil && r.hides(q.With) {
		return false
	}
	left, right := r.place, r.place
	if r.place == "" {
		switch {
		case q.SetOp == "except" && q.SetAll:
			left, right = "EXCEPT", "EXCEPT"
		case q.SetOp == "except":
			right = "EXCEPT"
		case q.SetOp == "intersect" && q.SetAll:
			left, right = "INTERSECT", "INTERSECT"
		}
	}
	if left == right && left == r.place {
		return r.err == nil
	}
	r.within(left, q.Left)
	r.within(right, q.Right)
	r.within(r.place, q.OrderBy)
	return false
}

// hides looks at the queries of an inner WITH clause and tells whether one of them takes the
// name for itself.
func (r *selfReferences) hides(w *sql.With) bool {
	if w.Recursive {
		for _, c := range w.CTEs {
			if c.Name == r.name {
				return true
			}
		}
	}
	for _, c := range w.CTEs {
		r.within(r.place, c.Query)
		if c.Name == r.name {
			return true
		}
	}
	return false
}

// clauseOfRecursion names a clause that the UNION of a recursive query has but must not have, or returns "".
func clauseOfRecursion(q *sql.Select) string {
	switch {
	case q.SetOp == "":
	case len(q.OrderBy) > 0:
		return "ORDER BY"
	case q.Offset != nil:
		return "OFFSET"
	case q.Limit != nil:
		return "LIMIT"
	case len(q.Locking)+len(q.Left.Locking)+len(q.Right.Locking) > 0:
		return "FOR UPDATE/SHARE"
	}
	return ""
}
