package router

import (
	"bytes"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A statement's writes and checks have an order that prevents deadlocks and decides which error the client
// gets: shard by shard, a row before its global index entries, and foreign keys last (T24, T25). Following it
// costs a round trip for each step. So the first attempt is optimistic: it puts all steps into one
// writeBatch, and sends them at once.
//
//   - Shards let an optimistic attempt wait only briefly for a lock. It is then undone, and the next attempt
//     follows the order.
//   - Each step fails on its shard if anything is wrong, so the router needs no reply before it commits.
//   - Of several errors, that of the earliest step counts, as if the later steps had never been sent.

// canUndo reports whether the statement, which has not begun yet, could be rolled back as a whole without
// undoing the work of another statement. An optimistic attempt requires this.
func (s *statement) canUndo() bool {
	t := s.t
	if s.env.Nested != nil || s.explain != "" || t.o.Info == nil || t.serial != nil || t.draft != nil {
		return false
	}
	for _, l := range t.links {
		if l.marked { // by an enclosing statement
			return false
		}
	}
	return true
}

// step is the position of a request in the logical order of a writeBatch. It decides which of several errors
// the client gets.
type step struct {
	rank int
	// missing is set for a foreign key check, and is nil for other steps. The check signals a missing parent
	// row by a division by zero (see lockParent), and the client gets this error instead.
	missing *exec.MissingParent
}

// nextStep begins the next step, to which the requests added from now on belong. missing is set for a foreign
// key check.
func (w *writeBatch) nextStep(missing *exec.MissingParent) { w.step = step{w.step.rank + 1, missing} }

// failure returns the error of the earliest step that has failed. errs are those of the shards.
func (w *writeBatch) failure(ids []cluster.ShardID, errs []error) error {
	var earliest step
	var found []error
	for i, err := range errs {
		if err == nil {
			continue
		}
		x, failed := w.shards[ids[i]], step{rank: w.step.rank + 1} // its PREPARE
		if x.answers < len(x.steps) {
			failed = x.steps[x.answers]
		}
		if found == nil || failed.rank < earliest.rank {
			earliest, found = failed, []error{err}
		} else if failed.rank == earliest.rank {
			found = append(found, err)
		}
	}
	err := firstOf(found)
	if earliest.missing != nil && types.CodeOf(err) == "22012" {
		return earliest.missing
	}
	return err
}

// parentsMax bounds the foreign key values that are checked in the same round trip as their rows, each by its
// own statement.
var parentsMax = threshold.Of("router.parentsMax", 32, 2, 8)

// addParents adds a step that checks and locks the parent of each foreign key value of an INSERT's rows,
// which must be all that the statement writes. It adds none, and returns false, unless it can check them all.
func (w *writeBatch) addParents(env *exec.Env, n *ir.Insert, at []placed) bool {
	s := w.s
	checksAtOnce := env.Log != nil && !env.Log.Keep && len(n.Watches) > 0
	if !checksAtOnce || len(at) > parentsMax || w.copies {
		return false
	}
	// A check must see the newest parent, so the statement must have no snapshot.
	if !s.attempt.mayBeOptimistic() || s.at != 0 || s.t.o.Isolation != session.ReadCommitted {
		return false
	}
	entries, err := env.NewKeys(n, placedRows(at))
	if err != nil { // the general path will meet the error again
		return false
	}
	var keys []*exec.MissingParent
	var shards []cluster.ShardID
	for _, e := range entries {
		for _, c := range e.Changes {
			id, ok := w.parentShard(e.ForeignKey, c.New)
			if !ok || len(keys) == parentsMax {
				return false
			}
			keys, shards = append(keys, &exec.MissingParent{ForeignKey: e.ForeignKey, Key: c.New}), append(shards, id)
		}
	}
	for i, key := range keys {
		w.nextStep(key)
		w.add(shards[i], lockParent(key), nil, nil)
	}
	return true
}

// parentShard returns a shard that has the parent row of a foreign key value. ok is false if the value alone
// does not determine one, or the key is deferrable.
func (w *writeBatch) parentShard(k *ir.ForeignKey, key types.Row) (id cluster.ShardID, ok bool) {
	if k.Kind != 'f' || k.Deferrable {
		return id, false
	}
	return w.shardOf(k.Parent, k.RefColumns, k.Types, key)
}

// shardOf returns a shard that has all rows whose columns equal key. ok is false if those columns do not
// determine the shard.
func (w *writeBatch) shardOf(rel *catalog.Relation, columns []int16, typs []types.Type, key types.Row) (id cluster.ShardID, ok bool) {
	p := &rel.Placement
	if rel.Partitioned() || rel.Local() || p.Strategy == catalog.Vector || p.Strategy == catalog.Geo ||
		slices.ContainsFunc(p.KeyColumns, func(num int16) bool { return !slices.Contains(columns, num) }) {
		return id, false
	}
	row := make(types.Row, len(rel.Columns))
	for i, num := range columns {
		if row[num-1] = key[i]; rel.Columns[num-1].Type.OID != typs[i].OID && slices.Contains(p.KeyColumns, num) {
			return id, false
		}
	}
	at, err := w.s.place(rel, []types.Row{row})
	if err != nil {
		return id, false
	}
	// Any copy of a reference table will do: whoever deletes the row locks it on all shards.
	return at[0].shards[max(slices.IndexFunc(at[0].shards, func(id cluster.ShardID) bool { return w.shards[id] != nil }), 0)], true
}

// lockParent returns a statement that locks the parent row of a foreign key value, and fails with a division
// by zero if there is none.
func lockParent(key *exec.MissingParent) remote.Statement {
	st := matching(key.Parent, key.RefColumns, key.Types, []types.Row{key.Key})[0]
	st.SQL = "SELECT 1 / pg_catalog.count(*) FROM (SELECT 1 FROM " + sqlOf(key.Parent).name + " AS t WHERE " + st.SQL + " FOR KEY SHARE) found"
	return st
}

// planSingleRoundTrip lets the batch send its changes together with the index entries and moves that depend on
// them, and perhaps with the commit, if n is the statement's only writing node. Each change will find its row:
// a shard restarts the statement if another transaction has changed it. only says that n produces no other
// batch. If the batch qualifies, this sets c.sure, and perhaps c.whole.
func (c *changeBatch) planSingleRoundTrip(n ir.Node, returning []ir.Expr, watches []*ir.Watch, only bool) {
	s := c.s
	if !s.attempt.mayBeOptimistic() || s.q.Root != n || s.q.Watched && !s.q.Spread() || !c.placer.Spread() || c.placer.Borders() != nil {
		return
	}
	// A backfill writes the entry of a row that it has locked. So the old entry may be deleted only after the
	// row is locked.
	if slices.ContainsFunc(c.keys, (*globalIndex).mayBeBackfilled) {
		return
	}
	c.sure = true
	c.whole = only && len(s.t.links) == 0 && onlyColumns(returning) && c.mayCommit(c.keepsKeys(watches))
}

// fewRows is the most rows for which a speculative request costs less than an extra round trip.
var fewRows = threshold.Of("router.fewRows", 128, 2, 8)

// mayCommit reports whether the batch's requests can carry the commit, if they are the statement's last. unchecked says
// that the statement leaves no foreign key to be checked afterwards.
func (c *changeBatch) mayCommit(unchecked bool) bool {
	// A pipeline that commits keeps no locks if it is restarted, so only the first attempt uses one.
	firstAttempt := (c.s.autocommit || c.s.alone && unchecked && len(c.s.q.Triggers) == 0) && !c.s.attempt.pinSnapshot
	if !c.sure || !firstAttempt || len(c.changes) > fewRows {
		return false
	}
	return c.t.rel.Placement.Shadow == 0 && c.placer.Borders() == nil && !handsOver(c.t.rel)
}

// keepsKeys reports whether the batch has only updates that leave the values of some foreign keys as they are. An ORM
// sets every column, whether or not it changes.
func (c *changeBatch) keepsKeys(watches []*ir.Watch) bool {
	for _, w := range watches {
		columns := w.Columns
		if w.Side == ir.ParentSide {
			columns = w.RefColumns
		}
		plain := w.Kind == 'f' && w.Match != "full" && c.t.rel.Partition == nil
		if !plain || slices.ContainsFunc(c.changes, func(x exec.Change) bool { return !keeps(x, c.t.rel, columns) }) {
			return false
		}
	}
	return true
}

// keeps reports whether a change is an update that leaves some columns as they are stored: an action also
// follows a key from 1.0 to 1.00.
func keeps(x exec.Change, rel *catalog.Relation, columns []int16) bool {
	return x.New != nil && !slices.ContainsFunc(columns, func(num int16) bool {
		typ := []types.Type{rel.Columns[num-1].Type}
		return !bytes.Equal(types.AppendRow(nil, typ, x.Old[num-1:num]), types.AppendRow(nil, typ, x.New[num-1:num]))
	})
}

// onlyColumns reports whether a RETURNING list computes nothing, and so cannot fail.
func onlyColumns(returning []ir.Expr) bool {
	return !slices.ContainsFunc(returning, func(e ir.Expr) bool { _, is := e.(*ir.Column); return !is })
}
