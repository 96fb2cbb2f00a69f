package router

import (
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
)

// refusal is a plan that a shard refused because it had a newer catalog. That catalog has all DDL
// from before the statement began. Once the statement is planned with it, further DDL is concurrent,
// and matters only if it changes what a fragment uses (T22).
type refusal struct {
	plan    *plan.Query
	version uint64 // of the shard's catalog
}

// refusals are the statements of a transaction that its session is planning again. Their triggers
// may run other statements first.
type refusals []refusal

// note records the statement that a shard has refused with err.
func (rs *refusals) note(s *statement, err error) {
	if s.replanned {
		*rs = append(*rs, refusal{s.q, s.q.CatalogVersion})
	} else if version := shardproto.TimestampOf(err); version != 0 {
		*rs = append(*rs, refusal{s.q, uint64(version)})
	}
}

// take reports whether q replaces a refused plan and has a catalog that is new enough. A refusal
// counts once.
func (rs *refusals) take(q *plan.Query) bool {
	same := func(a, b *catalog.Relation) bool { return a.OID == b.OID }
	for i, r := range slices.Backward(*rs) {
		if r.plan.Kind == q.Kind && slices.EqualFunc(r.plan.Relations, q.Relations, same) {
			*rs = (*rs)[:i]
			return q.CatalogVersion >= r.version
		}
	}
	return false
}
