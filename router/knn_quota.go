package router

import (
	"math"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A hash spreads the k nearest rows over all shards, so each has few of them. A search by an index therefore
// asks each shard for only its quota, which costs it fewer lists, comparisons and rows. If the last row of a
// shard's quota is among the best k overall, that shard may have more of them, and is asked again for k rows.
// So the quota affects only the cost, even if the nearest rows share a shard key.

// quota limits the rows that each shard returns in the first pass of a search of a hash-placed table. A nil
// *quota asks each for all k rows.
type quota struct {
	rows int
	full []fullQuota
}

// fullQuota is a shard that has returned its whole quota.
type fullQuota struct {
	target
	last types.Row
}

// overQuotaShare is the tolerated share of searches that must ask a shard again because its quota was too
// small.
const overQuotaShare = 0.1

// newQuota returns the quota for a search for k rows on the given shards of a hash-placed table. It returns nil
// if the quota would not be below k, if there are fewer than two shards, or if k exceeds routedMax.
func newQuota(slots []cluster.Owner, shards []target, k int64) *quota {
	if len(shards) < 2 || k > routedMax {
		return nil
	}
	owned, most := make([]int, shards[len(shards)-1].shard+1), 0
	for _, o := range slots {
		if int(o.Shard) < len(owned) {
			owned[o.Shard]++
		}
	}
	total := 0
	for _, t := range shards {
		most, total = max(most, owned[t.shard]), total+owned[t.shard]
	}
	if rows := binomialQuota(int(k), float64(most)/float64(total), overQuotaShare/float64(len(shards))); rows < int(k) {
		return &quota{rows: rows}
	}
	return nil
}

// binomialQuota returns the least n, up to k, for which P(X ≥ n) ≤ tail, where X is the number of successes in
// k independent trials that each succeed with probability p. It returns k if there is no such n.
func binomialQuota(k int, p, tail float64) int {
	if !(p < 1) {
		return k
	}
	logExactly, rest := float64(k)*math.Log1p(-p), 1.0
	for n := range k {
		if rest -= math.Exp(logExactly); rest <= tail {
			return n + 1
		}
		logExactly += math.Log(float64(k-n) / float64(n+1) * p / (1 - p))
	}
	return k
}

// count returns the rows to ask of each shard, for Context.Quota, or 0 for no quota. q may be nil.
func (q *quota) count() int {
	if q == nil {
		return 0
	}
	return q.rows
}

// note records a shard whose sorted rows have filled the quota, with the last of them. q may be nil.
func (q *quota) note(t target, rows []types.Row) {
	if q.count() > 0 && len(rows) >= q.rows {
		q.full = append(q.full, fullQuota{t, rows[q.rows-1]})
	}
}

// exceeded lifts the quota, and returns the shards that may have more of the best k rows than it let them
// return. q may be nil.
func (q *quota) exceeded(found []types.Row, keys []ir.SortKey, k int64) (again []target) {
	if q == nil {
		return nil
	}
	for _, f := range q.full {
		if int64(len(found)) < k || exec.CompareRows(keys, f.last, found[k-1]) < 0 {
			again = append(again, f.target)
		}
	}
	*q = quota{}
	return again
}
