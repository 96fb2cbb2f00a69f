package router

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// Update applies a batch of updates to rows that the router has read, and reports which of them found their
// row.
func (s *statement) Update(ctx context.Context, env *exec.Env, n *ir.Update, changes []exec.Change) ([]bool, error) {
	c, err := newChangeBatch(ctx, s, n.Rel, changes, n.Set)
	if err != nil {
		return nil, err
	}
	if n.Partial && slices.Contains(c.moves, true) {
		return nil, types.Errorf("XX000", "a row of %q is not in the slot of its shard key", n.Rel.Name)
	}
	c.planSingleRoundTrip(n, n.Returning, n.Watches, env.OnlyBatch)
	done, err := c.apply(ctx)
	if err != nil || s.oneWriter(n) {
		return done, err
	}
	own, t := s.ownRows(env, n.Rel), sqlOf(n.Rel)
	for i, c := range changes {
		if done[i] {
			err = errors.Join(err, own.note(ctx, t, c.New))
		}
	}
	return done, err
}

// Delete deletes a batch of rows that the router has read, and reports which of them it found.
func (s *statement) Delete(ctx context.Context, env *exec.Env, n *ir.Delete, changes []exec.Change) ([]bool, error) {
	s.changesPartition = env.ChangesPartition
	defer func() { s.changesPartition = false }()
	c, err := newChangeBatch(ctx, s, n.Rel, changes, nil)
	if err != nil {
		return nil, err
	}
	c.planSingleRoundTrip(n, n.Returning, n.Watches, env.OnlyBatch)
	return c.apply(ctx)
}

// changeBatch is a batch of updates or deletes of one relation's rows, with each row's old and new place.
type changeBatch struct {
	s       *statement
	t       tableSQL
	placer  *placement.Placer
	keys    []*globalIndex
	set     []int // positions of the columns that an update sets
	changes []exec.Change
	old     []placed
	fresh   []placed
	moves   []bool
	done    []bool
	carried bool // the caller stores the rows at their new places
	sure    bool // every change will find its row, or fail
	singly  bool // each change needs its own statement
	whole   bool // the changes are all that an autocommit statement does
	numbers keyChanges
}

// newChangeBatch returns the batch for some changes, with the old and new places of their rows computed.
func newChangeBatch(ctx context.Context, s *statement, rel *catalog.Relation, changes []exec.Change, set []ir.Assign) (*changeBatch, error) {
	c := &changeBatch{s: s, t: s.writingSQL(rel), changes: changes, moves: make([]bool, len(changes)), done: make([]bool, len(changes))}
	var err error
	if c.placer, err = s.r.placer(s.m, rel); err != nil {
		return nil, err
	}
	if c.keys, err = s.globalIndexes(ctx, rel); err != nil {
		return nil, err
	}
	for _, a := range set {
		c.set = append(c.set, a.Attr)
	}
	if err := c.locate(); err != nil {
		return nil, err
	}
	return c, reconcileChanges(ctx, c)
}

// apply updates or deletes the rows on their shards, and reports which changes found their row. A row whose
// new version belongs in another unit is deleted and inserted there, and its global index entries follow. All
// this happens in the transaction, so a reader at any one timestamp finds the row exactly once.
func (c *changeBatch) apply(ctx context.Context) ([]bool, error) {
	if c.whole {
		c.s.autocommit = true
	}
	s, rel, w := c.s, c.t.rel, c.s.newLockingBatch()
	joint, moves := s.steps.nextJoint(), slices.Contains(c.moves, true)
	w.joint, w.moves = joint, moves
	if c.numbers = numberKeyChanges(c); c.numbers != nil {
		c.singly = true
	}
	c.addOld(w)
	if c.sure { // the dependent writes need not wait for the reply
		w.nextStep(nil)
		c.done = slices.Repeat([]bool{true}, len(c.changes))
	} else if err := w.run(ctx, false); err != nil {
		return nil, nameConstraint(s, rel, err)
	} else {
		w = s.newBatch()
		w.joint, w.moves = joint, moves
	}
	if err := c.finishChanges(ctx, w); err != nil {
		return nil, nameConstraint(s, rel, withoutLines(err))
	}
	return c.done, c.writeShadow(ctx)
}

// locate computes each row's current place, the place of its new version, and whether it must move.
func (c *changeBatch) locate() error {
	rel := c.t.rel
	c.old, c.fresh = make([]placed, len(c.changes)), make([]placed, len(c.changes))
	for i, x := range c.changes {
		var err error
		if c.old[i], err = c.s.whereIs(c.placer, rel, x.Old, x.Slot); err != nil {
			return err
		}
		if x.New == nil {
			continue
		}
		at, err := placeAnywhere(c.s, c.placer, []types.Row{x.New})
		if err == nil && at[0].unit != c.old[i].unit {
			err = checkZone(c.s, rel, at[0])
		}
		if err != nil {
			return err
		}
		c.fresh[i] = at[0]
		sameKey := c.t.keyOf(x.Old) == c.t.keyOf(x.New)
		c.moves[i] = c.placer.Spread() && (at[0].unit != c.old[i].unit || rel.Placement.Strategy == catalog.Vector && !sameKey)
	}
	return nil
}

// whereIs returns the unit and the shards of a stored row. slot is the slot or cell in which the row was read.
// If slot is negative, or the table is a reference table, it computes the place from the row's values.
func (s *statement) whereIs(p *placement.Placer, rel *catalog.Relation, row types.Row, slot int32) (placed, error) {
	if !p.Spread() || slot < 0 {
		at, err := placeAnywhere(s, p, []types.Row{row})
		if err != nil {
			return placed{}, err
		}
		return at[0], nil
	}
	u := placement.Unit{N: uint32(slot)}
	if p.Own() {
		u.Space = rel.Space()
	}
	id, err := s.owner(u)
	return placed{row: row, unit: u, shards: []cluster.ShardID{id}}, err
}

// cellsOf returns the cells that hold the old rows of some changes, to which a request by primary key can be
// limited. It returns nil unless the table is placed by vector.
func (c *changeBatch) cellsOf(changes ...int) shardproto.Cells {
	if c.t.rel.Placement.Strategy != catalog.Vector {
		return nil
	}
	cells := make([]uint32, len(changes))
	for n, i := range changes {
		cells[n] = c.old[i].unit.N
	}
	slices.Sort(cells)
	return shardproto.Cells{c.t.rel.OID: slices.Compact(cells)}
}

// addRow adds the UPDATE or DELETE of change i to a shard's requests.
func (c *changeBatch) addRow(w *writeBatch, id cluster.ShardID, i int) {
	var st remote.Statement
	if c.inPlace(i) {
		st = c.updating(c.changes[i])
	} else {
		st = c.deletion(c.changes[i].Old)
	}
	var done func(answer) error
	if id == c.old[i].shards[0] && !c.sure {
		done = func(a answer) error {
			n, _ := affected(a.tag)
			c.done[i] = n > 0
			return nil
		}
	}
	w.add(id, st, c.cellsOf(i), done)
	c.numbers.numberLast(w, id, i)
}

func (c *changeBatch) deletion(row types.Row) remote.Statement {
	where, params := c.t.where(row, 1)
	return remote.Statement{SQL: "DELETE FROM " + c.t.name + " AS t WHERE " + where, Params: params}
}

func (c *changeBatch) updating(x exec.Change) remote.Statement {
	var set []string
	var st remote.Statement
	for _, i := range c.set {
		col := c.t.rel.Columns[i]
		if c.t.isComputed(i) { // it may be all that is set
			set = append(set, sql.QuoteIdent(col.Name)+" = DEFAULT")
			continue
		}
		st.Params = append(st.Params, param(col.Type, x.New[i]))
		set = append(set, sql.QuoteIdent(col.Name)+" = $"+strconv.Itoa(len(st.Params)))
	}
	where, params := c.t.where(x.Old, len(st.Params)+1)
	st.SQL = "UPDATE " + c.t.name + " AS t SET " + strings.Join(set, ", ") + " WHERE " + where
	st.Params = append(st.Params, params...)
	return st
}

// finishChanges inserts the rows that move at their new places, and updates global index entries and boundary
// replicas. It adds these requests to w, and runs w.
func (c *changeBatch) finishChanges(ctx context.Context, w *writeBatch) error {
	var fresh []placed
	var moved []int // the change of each
	relocated, kept := make([]changeBatch, len(c.keys)), make([]bool, len(c.keys))
	for n, k := range c.keys {
		kept[n] = k.survives(c.set)
	}
	for i, x := range c.changes {
		if !c.done[i] {
			continue
		}
		if c.moves[i] {
			if c.changes[i].Slot = int32(c.fresh[i].unit.N); !c.carried {
				fresh, moved = append(fresh, c.fresh[i]), append(moved, i)
			}
		}
		for n, k := range c.keys {
			if kept[n] && c.inPlace(i) {
				continue
			}
			if err := k.addChange(w, x, c.old[i], c.fresh[i], &relocated[n]); err != nil {
				return err
			}
		}
	}
	for n := range relocated {
		relocated[n].addOld(w)
	}
	c.numbers.numberInserts(w, moved, func() { c.s.addInserts(w, c.t.rel, fresh, true) })
	if err := c.dropReplicas(ctx, w); err != nil {
		return err
	}
	err := w.run(ctx, c.whole)
	if w.committed {
		c.s.staged = int64(len(c.changes))
	}
	if err != nil {
		return err
	}
	return c.handOverEntries(ctx)
}

// Lock locks on their shards the table rows from which a batch of result rows comes. It returns the result
// rows for which it got all locks.
func (s *statement) Lock(ctx context.Context, _ *exec.Env, n *ir.Lock, rows []types.Row) (locked []types.Row, err error) {
	if s.usesClaims(n) {
		var own *claim
		if rows, own = s.r.claims.take(s.t.s, n, rows, s.claimsBefore); own == nil {
			return nil, nil
		}
		defer func() { s.r.claims.confirm(own, n, locked) }()
	}
	if !waitsInOrder(n) {
		return s.lockOnShards(ctx, n, rows)
	}
	err = rowLocker{s, func(from, to int) error {
		some, err := s.lockOnShards(ctx, n, rows[from:to])
		locked = append(locked, some...)
		return err
	}}.run(ctx, len(rows))
	return locked, err
}

// lockOnShards sends the lock requests of statement.Lock, and returns the rows for which it got all locks.
// Requests that may wait for each other visit the shards in ascending order, unless the attempt is optimistic.
// Otherwise two statements could each come first on some shard, and deadlock.
func (s *statement) lockOnShards(ctx context.Context, n *ir.Lock, rows []types.Row) ([]types.Row, error) {
	missing := make([]int, len(rows)) // targets of each row that are not locked
	w := s.newBatch()
	w.inTurn = n.Wait == "" && n.Strength != "key share" // key share locks do not block each other
	w.locks = w.inTurn
	for _, target := range n.Targets {
		p, err := s.r.placer(s.m, target.Rel)
		if err != nil {
			return nil, err
		}
		var join *keyJoin
		if (len(rows) >= setMin || n.Wait != "" && len(rows) > 1) && p.Spread() {
			if join = newKeyJoin(sqlOf(target.Rel), target.Rel.PrimaryKey.Keys, "1"); join != nil {
				join.locking, join.waiting = " FOR "+strings.ToUpper(n.Strength), strings.ToUpper(n.Wait)
			}
		}
		for i, row := range rows {
			if target.Slot >= 0 && row[target.Slot].IsNull() {
				continue // the outer side of a join without a partner
			}
			missing[i]++
			if err := s.addLock(w, join, n, target, p, row, func() { missing[i]-- }); err != nil {
				return nil, err
			}
		}
		join.addTo(w)
	}
	if err := w.run(ctx, false); err != nil {
		return nil, err
	}
	out := rows[:0:0]
	for i, row := range rows {
		if missing[i] == 0 {
			out = append(out, row)
		}
	}
	return out, nil
}

func (s *statement) addLock(w *writeBatch, join *keyJoin, n *ir.Lock, target ir.LockTarget, p *placement.Placer, row types.Row, locked func()) error {
	whole := make(types.Row, len(target.Rel.Columns))
	for i, k := range target.Rel.PrimaryKey.Keys {
		whole[k.Column-1] = row[target.Key[i]]
	}
	slot := int32(0)
	if target.Slot >= 0 {
		slot = int32(row[target.Slot].AsInt())
	}
	at, err := s.whereIs(p, target.Rel, whole, slot)
	if err != nil {
		return err
	}
	var cells shardproto.Cells
	if target.Rel.Placement.Strategy == catalog.Vector {
		cells = shardproto.Cells{target.Rel.OID: {at.unit.N}}
	}
	if join.take(at.shards[0], cells, keyRequest{row: whole, found: func([][]byte) error { locked(); return nil }}) {
		return nil
	}
	t := sqlOf(target.Rel)
	where, params := t.where(whole, 1)
	text := "SELECT 1 FROM " + t.name + " AS t WHERE " + where + " FOR " + strings.ToUpper(n.Strength)
	if n.Wait != "" {
		text += " " + strings.ToUpper(n.Wait)
	}
	if n.Strength == "key share" && !p.Spread() {
		at.shards = s.oneOf(at.shards)
	}
	w.copies = w.copies || len(at.shards) > 1
	for j, id := range at.shards {
		var done func(answer) error
		if j == 0 {
			done = func(a answer) error {
				if len(a.rows) > 0 {
					locked()
				}
				return nil
			}
		}
		w.add(id, remote.Statement{SQL: text, Params: params}, cells, done)
	}
	return nil
}

// oneOf picks one of the shards that hold a copy of a row, preferably one that the transaction has written
// on. A key share lock there suffices, because whoever deletes the row or changes its keys locks all copies.
func (s *statement) oneOf(shards []cluster.ShardID) []cluster.ShardID {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range s.t.order {
		if slices.Contains(shards, id) {
			return []cluster.ShardID{id}
		}
	}
	return shards[:1]
}

// visibleAttrs returns the positions of a table's columns that are not dropped, including hidden ones.
func visibleAttrs(rel *catalog.Relation) []int {
	var out []int
	for i := range rel.Columns {
		if !rel.Columns[i].Dropped {
			out = append(out, i)
		}
	}
	return out
}
