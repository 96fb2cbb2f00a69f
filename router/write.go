package router

import (
	"context"
	"slices"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// work is what a statement writes on each shard, in one flight per shard.
type work struct {
	s        *statement
	shards   map[cluster.ShardID]*shardWork
	reads    bool    // it only reads
	copies   bool    // it writes or locks rows that several shards have
	inTurn   bool    // one shard after the other, in their order
	locks    bool    // it may wait for rows that others have: see newLocking
	byKey    bool    // its joins look rows up by an index, whatever the statistics say
	recall   float64 // that nearest-neighbour searches aim at on shards; 0: helios.recall_target
	refusals int     // Context.Refusals of such a search

	step      step // of what is added next
	committed bool // its flights were a staged commit, which has succeeded

	answered func(*link) // if not nil, it is called after each shard's last answer
}

// shardWork is one shard's flight. Each order's answer goes to its done.
type shardWork struct {
	orders []order
	done   []func(answer) error
	cells  []shardproto.Cells
	steps  []step

	answers int // orders that have succeeded
}

// answer is what a shard said to one order: its tag and, when asked for, its rows.
type answer struct {
	tag  string
	rows [][][]byte
}

func (s *statement) newWork() *work { return &work{s: s, shards: map[cluster.ShardID]*shardWork{}} }

// newLocking is newWork for what may wait for rows that others have. Two who went to all shards at
// once could each be the first on one, so such work is hasty or goes through the shards in turn. An autocommit
// statement that cannot be hasty takes the risk, since it runs again after a deadlock.
func (s *statement) newLocking() *work {
	w := s.newWork()
	w.locks, w.inTurn = true, !s.autocommit
	return w
}

// add puts a statement into a shard's flight. cells says in which cells it finds its
// rows; done may be nil.
func (w *work) add(id cluster.ShardID, st remote.Statement, cells shardproto.Cells, done func(answer) error) {
	x := w.shards[id]
	if x == nil {
		x = &shardWork{}
		w.shards[id] = x
	}
	x.orders = append(x.orders, order{Statement: st})
	x.cells = append(x.cells, cells)
	x.done, x.steps = append(x.done, done), append(x.steps, w.step)
}

// run sends all flights and waits for them. whole says that this is all that the statement
// does on shards.
func (w *work) run(ctx context.Context, whole bool) error {
	if len(w.shards) == 0 {
		return nil
	}
	w.s.r.stats.flights.Add(1)
	if whole && w.s.autocommit && len(w.s.t.links) > 0 {
		whole = w.coverLinks()
	}
	if w.locks && len(w.shards) > 1 && !w.copies && !w.s.trying {
		w.inTurn = !w.s.attempt.tryOptimistic() && (w.inTurn || w.s.attempt.ordered())
		whole = whole && !w.inTurn // a shard that is never reached would count as prepared
	}
	facts := w.s.commitFacts(len(w.shards), whole)
	w.s.commit = chooseCommit(facts)
	what := readsOnly
	if !w.reads {
		what = w.s.writing(whole && len(w.shards) == 1)
		if what == writesAll && !w.oneOrder() {
			what = writesPart
		}
	}
	byItself := what == writesByItself
	ids := make([]cluster.ShardID, 0, len(w.shards))
	for id := range w.shards {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	links := make([]*link, len(ids))
	for i, id := range ids { // in order, so that the first shard is the owner every time
		var err error
		if links[i], err = w.s.link(ctx, id, what); err != nil {
			w.release(links[:i])
			return err
		}
	}
	defer w.release(links)
	if w.s.commit == commitTwoPhasePipelined { // only the connections show whether the shards can stage it
		var gid twophase.GID
		gid, facts.stageable = w.stagedGID()
		if w.s.commit = chooseCommit(facts); w.s.commit == commitParallelPipelined {
			return w.runStaged(ctx, gid, ids, links)
		}
	}
	if byItself {
		w.s.committed = links[0]
		if x := w.shards[ids[0]]; links[0].bound {
			x.orders = append(x.orders, commitOrder(w.s.m))
		}
	}
	answers, errs := w.sendAll(ctx, ids, links)
	if byItself && errs[0] != nil && w.knownWithoutAnswer(ctx, ids[0], links[0]) {
		return nil
	}
	if byItself && errs[0] == nil {
		w.s.t.s.committed(links[0].hear())
	}
	if err := w.failure(ids, errs); err != nil {
		return err
	}
	return w.deliver(ids, links, answers)
}

// deliver passes the shards' answers on.
func (w *work) deliver(ids []cluster.ShardID, links []*link, answers [][]answer) error {
	for i, id := range ids {
		if w.answered != nil {
			w.answered(links[i])
		}
		for j, done := range w.shards[id].done {
			if done == nil {
				continue
			}
			if err := done(answers[i][j]); err != nil {
				return err
			}
		}
	}
	return nil
}

// oneOrder tells whether a shard that refuses what it is sent has done nothing: of several orders it
// keeps those before.
func (w *work) oneOrder() bool {
	for _, x := range w.shards {
		if len(x.orders) > 1 {
			return false
		}
	}
	return true
}

// sendAll sends the flights at the same time and gives their answers and errors. Rows that
// several shards have are written on the first one ahead of the others: of two who change a row,
// one has it on all shards then, and not each of them on one. With inTurn each shard waits for the
// one before.
func (w *work) sendAll(ctx context.Context, ids []cluster.ShardID, links []*link) ([][]answer, []error) {
	answers, errs := make([][]answer, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		if w.s.commit == commitTwoPhasePipelined && i > 0 {
			x := w.shards[id]
			x.orders = append(x.orders, order{Statement: prepareOrder(w.s.t.name()), bare: true})
		}
		one := func() {
			errs[i] = links[i].guarded(func() (err error) {
				answers[i], err = w.send(ctx, links[i], w.shards[id])
				return err
			})
		}
		switch {
		case i == len(ids)-1:
			one()
		case w.inTurn, i == 0 && w.copies:
			if one(); errs[i] != nil {
				return answers, errs
			}
			w.s.r.stats.flights.Add(1) // the others
		default:
			wg.Go(one)
		}
	}
	wg.Wait()
	return answers, errs
}

// knownWithoutAnswer tells whether a flight that commits by itself, and whose answer was
// lost, has committed and was not to say anything that the router does not know.
func (w *work) knownWithoutAnswer(ctx context.Context, id cluster.ShardID, l *link) bool {
	if w.shards[id].awaitsAnswer() || ctx.Err() != nil || !l.lost(l.err) {
		return false
	}
	o, err := w.s.r.sessionOutcome(l, l.err)
	if err != nil || o.State != twophase.Committed {
		return false
	}
	w.s.r.hear(o.Time)
	w.s.t.s.committed(o.Time)
	return true
}

// release gives back the links that were borrowed.
func (w *work) release(links []*link) {
	for _, l := range links {
		if !l.bound {
			l.release()
		}
	}
}

// firstOf gives the error that matters most: one that ends the statement before one that
// asks for another try.
func firstOf(errs []error) error {
	var first error
	for _, err := range errs {
		if err != nil && (first == nil || judge(first) != final && judge(err) == final) {
			first = err
		}
	}
	return first
}

func (w *work) send(ctx context.Context, l *link, x *shardWork) ([]answer, error) {
	for i := range x.orders {
		if x.orders[i].bare {
			x.orders[i].Ownership = w.s.m.Ownership
			continue
		}
		quota := x.orders[i].Quota
		x.orders[i].Context = w.s.contextFor(l, x.cells[i])
		x.orders[i].Quota = quota
		x.orders[i].Recall, x.orders[i].Refusals = w.recall, w.refusals
		x.orders[i].Continues = w.reads && w.s.q != nil && w.s.partOn(l)
	}
	set := w.s.settings
	if w.byKey {
		set = set.byKey()
	}
	if w.s.trying {
		set, l.try = set.impatient(), !l.tried
	}
	rows, lead, err := l.send(ctx, set, len(w.s.t.savepoints), x.orders)
	if err != nil {
		return nil, err
	}
	answers := make([]answer, 0, len(x.orders))
	for i := range x.orders {
		if !skip(rows, lead[i]) || !rows.NextResult() {
			break
		}
		var a answer
		for rows.Next() {
			row := make([][]byte, len(rows.Raw()))
			for j, b := range rows.Raw() {
				if b != nil {
					row[j] = append([]byte{}, b...)
				}
			}
			a.rows = append(a.rows, row)
		}
		if a.tag = rows.Tag(); a.tag != "" {
			x.answers++
		}
		answers = append(answers, a)
	}
	if err := l.finish(rows); err != nil {
		return nil, err
	}
	if len(answers) != len(x.orders) {
		return nil, types.Errorf("08P01", "shard %d returned %d results for %d statements", l.shard, len(answers), len(x.orders))
	}
	return answers, nil
}

// placed is a row with its unit and the shards that hold it.
type placed struct {
	row    types.Row
	unit   placement.Unit
	shards []cluster.ShardID

	written  hlc.Timestamp   // of a row that a definition has read; 0 for unknown
	existing *placement.Unit // where an upsert last saw the row that this one conflicts with; nil for unknown
}

// place finds where rows live.
func (s *statement) place(rel *catalog.Relation, rows []types.Row) ([]placed, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil {
		return nil, err
	}
	out := make([]placed, len(rows))
	var all []cluster.ShardID
	if !p.Spread() {
		all = serving(s.m)
	}
	for i, row := range rows {
		out[i].row = row
		if !p.Spread() {
			out[i].shards = all
			continue
		}
		if out[i].unit, err = p.Row(row); err != nil {
			return nil, err
		}
		id, err := s.owner(out[i].unit)
		if err != nil {
			return nil, err
		}
		if out[i].shards = []cluster.ShardID{id}; rel.Placement.Strategy == catalog.Geo {
			if err := checkZone(s, rel, out[i].unit, id); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// Insert writes new rows: to the shards where they belong and, for a vector-placed table,
// to key tables, where duplicates of keys without the shard key are found.
func (s *statement) Insert(ctx context.Context, env *exec.Env, n *plan.Insert, rows []types.Row, conflict exec.Conflict) ([]types.Row, error) {
	rows = s.r.fillRowIDs(n.Rel, rows)
	at, err := s.place(n.Rel, rows)
	if err != nil {
		return nil, err
	}
	if n.OnConflict != nil {
		return s.upsert(ctx, env, n, at, conflict)
	}
	keys, err := s.keyTables(ctx, n.Rel)
	if err != nil {
		return nil, err
	}
	if s.q != nil && s.q.PointWrite() != nil && n.Rel.Placement.Shadow == 0 && len(keys) == 0 && len(at[0].shards) == 1 && s.explain == "" && !env.Moved {
		err = s.insertDirect(ctx, n.Rel, at[0].shards[0], rows[0])
	} else {
		err = s.insertAll(ctx, env, n, keys, at)
	}
	if err != nil {
		return nil, nameConstraint(s, n.Rel, withoutLines(err))
	}
	if s.oneWriter(n) {
		return rows, nil
	}
	own, t := s.ownRows(env, n.Rel), sqlOf(n.Rel)
	for _, row := range rows {
		if err := own.note(ctx, t, row); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// insertAll writes rows and their keys, in one flight for each shard.
func (s *statement) insertAll(ctx context.Context, env *exec.Env, n *plan.Insert, keys []*keyTable, at []placed) error {
	w := s.newWork()
	if err := s.addKeys(w, keys, at); err != nil {
		return err
	}
	s.addInserts(w, n.Rel, at, env.Moved)
	if n.Rel.Placement.Shadow != 0 {
		return s.insertShadowed(ctx, w, n.Rel, keys, at)
	}
	whole := s.q != nil && oneBatch(n, s.q.Root, env.OnlyBatch && len(s.t.links) == 0)
	if whole && w.addParents(env, n, at) {
		env.Log.Checked = true
		s.attempt.setOptimistic(len(w.shards) > 1)
		s.autocommit = s.t.o.Alone && len(s.t.links) == 0 && len(s.q.Triggers) == 0 // nothing is left to do afterwards
	} else if len(keys) > 0 && len(w.shards) > 1 && len(at) == 1 && whole {
		if s.attempt.ordered() {
			return s.insertInOrder(ctx, n.Rel, keys, at)
		}
		s.attempt.setOptimistic(true)
	}
	err := w.run(ctx, whole)
	if w.committed {
		s.staged = int64(len(at))
	}
	return err
}

// insertInOrder writes the keys of a row one after the other, and then the row. The first attempt
// goes to all shards at once and is hasty, it waits for no lock: with the row's place it could keep
// out another who has the key.
func (s *statement) insertInOrder(ctx context.Context, rel *catalog.Relation, keys []*keyTable, at []placed) error {
	for i := range keys {
		w := s.newWork()
		if err := s.addKeys(w, keys[i:i+1], at); err != nil {
			return err
		}
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	w := s.newWork()
	s.addInserts(w, rel, at, false)
	return w.run(ctx, false)
}

// oneWriter tells whether a node is all of the statement that writes.
func (s *statement) oneWriter(n plan.Node) bool { return s.q == nil || s.q.Root == n }

// oneBatch tells whether an INSERT hands all its rows to one call and computes nothing
// afterwards that could fail. only says that its source has ended with this batch.
func oneBatch(n *plan.Insert, root plan.Node, only bool) bool {
	if root != plan.Node(n) || n.Triggers != nil && n.Triggers.Nests {
		return false
	}
	return onlyColumns(n.Returning) && (only || exec.OneBatch(n.Source))
}

// addInserts adds plain inserts of rows to the work; moved says that they were in the table.
func (s *statement) addInserts(w *work, rel *catalog.Relation, at []placed, moved bool) {
	t := sqlOf(rel)
	byShard := map[cluster.ShardID][]types.Row{}
	for _, p := range at {
		w.copies = w.copies || len(p.shards) > 1
		for _, id := range p.shards {
			byShard[id] = append(byShard[id], p.row)
		}
	}
	for id, rows := range byShard {
		statements := t.copies(rows, moved)
		if statements == nil {
			statements = t.insert(rows, "", remote.Text)
		} else {
			s.t.loaded += len(rows)
		}
		for _, st := range statements {
			w.add(id, st, nil, nil)
		}
	}
}

// fillRowIDs draws the hidden keys of rows of a table without a primary key.
func (r *Router) fillRowIDs(rel *catalog.Relation, rows []types.Row) []types.Row {
	c, ok := rel.RowID()
	if !ok {
		return rows
	}
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		out[i] = row
		if row[c.Num-1].IsNull() {
			out[i] = slices.Clone(row)
			out[i][c.Num-1] = types.Int(r.Catalog().RegionOf(rel).RowID(r.rowIDs.next(r.o.Wall())))
		}
	}
	return out
}

// rowIDs draws hidden row ids: seconds since 2020 in the upper bits, a counter and the
// router's incarnation, so that no two routers draw the same.
type rowIDs struct {
	mu   syncutil.Mutex
	last int64
	salt int64
}

// rowIDEpoch is 2020-01-01 in seconds since 1970.
const rowIDEpoch = 1577836800

func (d *rowIDs) next(wallMillis int64) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	base := (wallMillis/1000 - rowIDEpoch) << 20
	d.last = max(d.last+1, base)
	return d.last<<10 | d.salt&(1<<10-1)
}
