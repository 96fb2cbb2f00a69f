package router

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Update replaces rows that the router has read.
func (s *statement) Update(ctx context.Context, env *exec.Env, n *plan.Update, changes []exec.Change) ([]bool, error) {
	c, err := newChanging(ctx, s, n.Rel, changes, n.Set)
	if err != nil {
		return nil, err
	}
	c.goTogether(n, n.Returning, env.OnlyBatch)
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

// Delete deletes rows that the router has read.
func (s *statement) Delete(ctx context.Context, env *exec.Env, n *plan.Delete, changes []exec.Change) ([]bool, error) {
	c, err := newChanging(ctx, s, n.Rel, changes, nil)
	if err != nil {
		return nil, err
	}
	c.goTogether(n, n.Returning, env.OnlyBatch)
	return c.apply(ctx)
}

// changing is a batch of changes to one relation.
type changing struct {
	s       *statement
	t       tableSQL
	placer  *placement.Placer
	keys    []*keyTable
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
}

// newChanging locates the rows of a batch.
func newChanging(ctx context.Context, s *statement, rel *catalog.Relation, changes []exec.Change, set []plan.Assign) (*changing, error) {
	c := &changing{s: s, t: sqlOf(rel), changes: changes, moves: make([]bool, len(changes)), done: make([]bool, len(changes))}
	var err error
	if c.placer, err = s.r.placer(s.m, rel); err != nil {
		return nil, err
	}
	if c.keys, err = s.keyTables(ctx, rel); err != nil {
		return nil, err
	}
	for _, a := range set {
		c.set = append(c.set, a.Attr)
	}
	return c, c.locate()
}

// apply updates or deletes rows where they are, and reports which changes found theirs. A row whose new
// version belongs elsewhere is deleted there and inserted here, and its key tables follow, all in the
// transaction: whoever reads at one timestamp finds it exactly once.
func (c *changing) apply(ctx context.Context) ([]bool, error) {
	s, rel, w := c.s, c.t.rel, c.s.newLocking()
	c.addOld(w)
	if c.sure { // what follows from a change need not wait for the answer
		w.then(nil)
		c.done = slices.Repeat([]bool{true}, len(c.changes))
	} else if err := w.run(ctx, false); err != nil {
		return nil, nameConstraint(s, rel, err)
	} else {
		w = s.newWork()
	}
	if err := c.follow(ctx, w); err != nil {
		return nil, nameConstraint(s, rel, withoutLines(err))
	}
	return c.done, c.writeShadow(ctx)
}

// locate finds where each row is and where its new version belongs.
func (c *changing) locate() error {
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
		at, err := c.s.place(rel, []types.Row{x.New})
		if err != nil {
			return err
		}
		c.fresh[i] = at[0]
		sameKey := c.t.keyOf(x.Old) == c.t.keyOf(x.New)
		c.moves[i] = c.placer.Spread() && (at[0].unit != c.old[i].unit || rel.Placement.Strategy == catalog.Vector && !sameKey)
	}
	return nil
}

// whereIs gives a row's place: the unit in which it was found or, when that is not known,
// where it belongs.
func (s *statement) whereIs(p *placement.Placer, rel *catalog.Relation, row types.Row, slot int32) (placed, error) {
	if !p.Spread() || slot < 0 {
		at, err := s.place(rel, []types.Row{row})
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

// cellsOf restricts a statement by primary key to the cells where the rows of some changes are.
func (c *changing) cellsOf(changes ...int) shardproto.Cells {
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

// addRow adds the statement for one change.
func (c *changing) addRow(w *work, id cluster.ShardID, i int) {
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
}

func (c *changing) deletion(row types.Row) remote.Statement {
	where, params := c.t.where(row, 1)
	return remote.Statement{SQL: "DELETE FROM " + c.t.name + " AS t WHERE " + where, Params: params}
}

func (c *changing) updating(x exec.Change) remote.Statement {
	var set []string
	var st remote.Statement
	for _, i := range c.set {
		col := c.t.rel.Columns[i]
		if col.Generated != 0 { // it may be all that is set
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

// follow inserts the rows that move at their new places and keeps key tables and copies in step, in the
// flight of w.
func (c *changing) follow(ctx context.Context, w *work) error {
	var fresh []placed
	relocated, kept := make([]changing, len(c.keys)), make([]bool, len(c.keys))
	for n, k := range c.keys {
		kept[n] = k.survives(c.set)
	}
	for i, x := range c.changes {
		if !c.done[i] {
			continue
		}
		if c.moves[i] {
			if c.changes[i].Slot = int32(c.fresh[i].unit.N); !c.carried {
				fresh = append(fresh, c.fresh[i])
			}
		}
		for n, k := range c.keys {
			if kept[n] && c.inPlace(i) {
				continue
			}
			if err := k.follow(w, x, c.old[i], c.fresh[i], &relocated[n]); err != nil {
				return err
			}
		}
	}
	for n := range relocated {
		relocated[n].addOld(w)
	}
	c.s.addInserts(w, c.t.rel, fresh, true)
	if err := c.dropCopies(ctx, w); err != nil {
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

// Lock locks the rows that a batch carries, and gives those to pass on.
func (s *statement) Lock(ctx context.Context, _ *exec.Env, n *plan.Lock, rows []types.Row) (locked []types.Row, err error) {
	if claimable(n) && s.t.o.Isolation == session.ReadCommitted { // a fixed snapshot fails on a changed row
		var own *claim
		if rows, own = s.r.claims.take(s.t.s, n, rows, s.claimsBefore); own == nil {
			return nil, nil
		}
		defer func() { s.r.claims.settle(own, n, locked) }()
	}
	return s.lockOnShards(ctx, n, rows)
}

// lockOnShards requests the locks. Where it may wait for others that do the same, all go through the
// shards in one order: each shard's first comer would have some of the rows else, and none all of them.
func (s *statement) lockOnShards(ctx context.Context, n *plan.Lock, rows []types.Row) ([]types.Row, error) {
	missing := make([]int, len(rows)) // targets of each row that are not locked
	w := s.newWork()
	w.inTurn = n.Wait == "" && n.Strength != "key share" // who points to rows does not keep others from it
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

func (s *statement) addLock(w *work, join *keyJoin, n *plan.Lock, target plan.LockTarget, p *placement.Placer, row types.Row, locked func()) error {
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

// oneOf gives one of the shards that have a row, one where the transaction has written if it
// can: whoever deletes the row or changes its keys locks it on all of them.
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

// visibleAttrs are the positions of the columns that exist, hidden ones included.
func visibleAttrs(rel *catalog.Relation) []int {
	var out []int
	for i := range rel.Columns {
		if !rel.Columns[i].Dropped {
			out = append(out, i)
		}
	}
	return out
}
