package plan

import (
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// Memo returns what derive makes of a query. It keeps one value of each type with the query, which sessions share, and
// no failure.
func Memo[T any](q *Query, derive func() (*T, error)) (*T, error) {
	if q.memos == nil { // a changed copy
		return derive()
	}
	var key *T
	if known, ok := q.memos.Load(key); ok {
		return known.(*T), nil
	}
	made, err := derive()
	if err == nil {
		q.memos.Store(key, made)
	}
	return made, err
}

// Confinement says which rows of sharded tables the query depends on. It must not be a sketch.
func (q *Query) Confinement() *optimizer.Confinement {
	c, _ := Memo(q, func() (*optimizer.Confinement, error) { return optimizer.Confine(q.Root), nil })
	return c
}
