package router

import (
	"context"
	"slices"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// writeBatch collects requests for several shards, and sends those of each shard as one pipeline. Most are
// writes or locks, but it also serves reads with small results.
type writeBatch struct {
	s        *statement
	shards   map[cluster.ShardID]*shardBatch
	reads    bool    // it only reads
	copies   bool    // it writes or locks rows that several shards have
	inTurn   bool    // send to one shard after the other, in ascending order
	locks    bool    // it may wait for row locks: see newLockingBatch
	byKey    bool    // its joins look rows up by an index, whatever the statistics say
	recall   float64 // the shards' target for nearest-neighbour searches; 0 for helios.recall_target
	refusals int     // Context.Refusals of such a search

	moves bool             // the rows that it deletes or inserts are those that an update moves
	every bool             // it must not pass over a changed row, even in an attempt that holds its rows
	joint shardproto.Order // of all its requests, if they write one batch of rows; otherwise each gets its own

	step      step // the step to which the next requests belong
	committed bool // it carried a parallel commit, which has succeeded

	answered func(*link) // if not nil, it is called after each shard's last answer
}

// shardBatch is one shard's part of a writeBatch. The slices are parallel: each request has its reply
// handler, cells and step.
type shardBatch struct {
	requests []shardRequest
	done     []func(answer) error
	cells    []shardproto.Cells
	steps    []step

	answers int // how many requests have succeeded
}

// answer is a shard's reply to one request: its command tag and its raw rows.
type answer struct {
	tag  string
	rows [][][]byte
}

func (s *statement) newBatch() *writeBatch {
	return &writeBatch{s: s, shards: map[cluster.ShardID]*shardBatch{}}
}

// newLockingBatch returns a batch for requests that may wait for row locks. Two statements that went to all
// shards at once could each come first on one, and deadlock. So such a batch is optimistic, or visits the
// shards in order. An autocommit statement that cannot be optimistic takes the risk, since it runs again
// after a deadlock.
func (s *statement) newLockingBatch() *writeBatch {
	w := s.newBatch()
	w.locks, w.inTurn = true, !s.autocommit
	return w
}

// add appends a statement to a shard's requests. cells limits it to those cells, or is nil. done handles its
// reply, and may be nil.
func (w *writeBatch) add(id cluster.ShardID, st remote.Statement, cells shardproto.Cells, done func(answer) error) {
	x := w.shards[id]
	if x == nil {
		x = &shardBatch{}
		w.shards[id] = x
	}
	request := shardRequest{Statement: st}
	if request.Order = w.joint; !w.joint.Joint {
		request.Order = w.s.steps.next()
	}
	x.requests = append(x.requests, request)
	x.cells = append(x.cells, cells)
	x.done, x.steps = append(x.done, done), append(x.steps, w.step)
}

// run sends the batch, waits for all shards, and calls the reply handlers if all have succeeded. whole says
// that the statement does nothing else on shards, so that an autocommit statement's batch may carry the
// commit.
func (w *writeBatch) run(ctx context.Context, whole bool) error {
	if len(w.shards) == 0 {
		return nil
	}
	w.s.r.stats.roundTrips.Add(1)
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
		if what == writesAll && !w.singleRequest() {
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
	for i, id := range ids { // in order, so that the lowest shard is always the coordinator shard
		var err error
		if links[i], err = w.s.link(ctx, id, what); err != nil {
			w.release(links[:i])
			return err
		}
	}
	defer w.release(links)
	if w.s.commit == commitTwoPhasePipelined { // only the connections show whether the shards permit a parallel commit
		var gid twophase.GID
		gid, facts.stageable = w.stagedGID()
		if w.s.commit = chooseCommit(facts); w.s.commit == commitParallelPipelined {
			return w.runStaged(ctx, gid, ids, links)
		}
	}
	if byItself {
		w.s.committed = links[0]
		if x := w.shards[ids[0]]; links[0].bound {
			x.requests = append(x.requests, commitRequest(w.s.m))
		}
	}
	answers, errs := w.sendAll(ctx, ids, links)
	if byItself && errs[0] != nil && w.knownWithoutAnswer(ctx, ids[0], links[0]) {
		return nil
	}
	if byItself && errs[0] == nil {
		w.s.t.s.committed(links[0].observe())
	}
	if err := w.failure(ids, errs); err != nil {
		return err
	}
	return w.deliver(ids, links, answers)
}

// deliver passes each reply to its handler, shard by shard, and stops at the first error.
func (w *writeBatch) deliver(ids []cluster.ShardID, links []*link, answers [][]answer) error {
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

// singleRequest reports whether no shard has more than one request. Only then does a refusal mean that the
// shard has done nothing: a shard that refuses one of several requests keeps the effects of the earlier ones.
func (w *writeBatch) singleRequest() bool {
	for _, x := range w.shards {
		if len(x.requests) > 1 {
			return false
		}
	}
	return true
}

// sendAll sends the shards' pipelines in parallel, and returns their replies and errors by position. Rows
// that several shards hold are written on the first shard before the others, so that two writers of a row
// cannot each lock one copy. With inTurn each shard waits for the one before.
func (w *writeBatch) sendAll(ctx context.Context, ids []cluster.ShardID, links []*link) ([][]answer, []error) {
	answers, errs := make([][]answer, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		if w.s.commit == commitTwoPhasePipelined && i > 0 {
			x := w.shards[id]
			x.requests = append(x.requests, shardRequest{Statement: prepareRequest(w.s.t.fullGID()), bare: true})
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
			w.s.r.stats.roundTrips.Add(1) // the round trip to the remaining shards
		default:
			wg.Go(one)
		}
	}
	wg.Wait()
	return answers, errs
}

// knownWithoutAnswer reports whether a self-committing pipeline whose reply was lost can count as a success:
// no handler needs the reply, and the shard confirms the commit. It then records the commit timestamp.
func (w *writeBatch) knownWithoutAnswer(ctx context.Context, id cluster.ShardID, l *link) bool {
	if w.shards[id].awaitsAnswer() || ctx.Err() != nil || !l.outcomeUnknown(l.err) {
		return false
	}
	o, err := w.s.r.sessionOutcome(l, l.err)
	if err != nil || o.State != twophase.Committed {
		return false
	}
	w.s.r.observe(o.Time)
	w.s.t.s.committed(o.Time)
	return true
}

// release returns the links that are not bound to the transaction to their pools.
func (w *writeBatch) release(links []*link) {
	for _, l := range links {
		if !l.bound {
			l.release()
		}
	}
}

// firstOf returns the first final error of errs or, if there is none, the first retryable one.
func firstOf(errs []error) error {
	var first error
	for _, err := range errs {
		if err != nil && (first == nil || classify(first) != final && classify(err) == final) {
			first = err
		}
	}
	return first
}

func (w *writeBatch) send(ctx context.Context, l *link, x *shardBatch) ([]answer, error) {
	for i := range x.requests {
		if x.requests[i].bare {
			x.requests[i].Ownership = w.s.m.Ownership
			continue
		}
		quota, order := x.requests[i].Quota, x.requests[i].Order
		x.requests[i].Context = w.s.contextFor(l, x.cells[i])
		x.requests[i].Quota, x.requests[i].Order = quota, order
		x.requests[i].MovesRows, x.requests[i].Holds = w.moves || w.s.changesPartition, x.requests[i].Holds && !w.every
		x.requests[i].Recall, x.requests[i].Refusals = w.recall, w.refusals
		x.requests[i].Continues = w.reads && w.s.q != nil && w.s.mayHaveWritten(l)
		if !w.reads {
			x.requests[i].AsOf = 0
		}
	}
	set := w.s.settings
	if w.byKey {
		set = set.byKey()
	}
	if w.s.trying || w.s.yields {
		set, l.try = set.withShortLockTimeout(), w.s.trying && !l.tried
	}
	rows, lead, err := l.send(ctx, set, len(w.s.t.savepoints), x.requests)
	if err != nil {
		return nil, err
	}
	answers := make([]answer, 0, len(x.requests))
	for i := range x.requests {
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
	if len(answers) != len(x.requests) {
		return nil, types.Errorf("08P01", "shard %d returned %d results for %d statements", l.shard, len(answers), len(x.requests))
	}
	return answers, nil
}

// placed is a row with its unit and the shards that hold it.
type placed struct {
	row    types.Row
	unit   placement.Unit
	shards []cluster.ShardID

	written  hlc.Timestamp   // the write time, if the row was read for a move; 0 for unknown
	existing *placement.Unit // where an upsert last saw the row that this one conflicts with; nil for unknown
}

// place is placeAnywhere for rows that are about to be stored, whose zones it checks.
func (s *statement) place(rel *catalog.Relation, rows []types.Row) ([]placed, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil {
		return nil, err
	}
	out, err := placeAnywhere(s, p, rows)
	for i := 0; i < len(out) && err == nil; i++ {
		err = checkZone(s, rel, out[i])
	}
	return out, err
}

// placeAnywhere computes the unit and the shards of each row. For a reference table these are all serving shards.
func placeAnywhere(s *statement, p *placement.Placer, rows []types.Row) (_ []placed, err error) {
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
		out[i].shards = []cluster.ShardID{id}
	}
	return out, nil
}

// Insert writes a batch of new rows to their shards, and their entries to the table's global unique indexes,
// which detect duplicates of keys without the shard key. It also handles ON CONFLICT, and returns the rows as
// written.
func (s *statement) Insert(ctx context.Context, env *exec.Env, n *ir.Insert, rows []types.Row, conflict exec.Conflict) ([]types.Row, error) {
	s.changesPartition = env.ChangesPartition
	defer func() { s.changesPartition = false }()
	rows, err := s.r.fillRowIDs(ctx, n.Rel, rows)
	if err != nil {
		return nil, err
	}
	at, err := s.place(n.Rel, rows)
	if err != nil {
		return nil, err
	}
	if n.OnConflict != nil {
		return s.upsert(ctx, env, n, at, conflict)
	}
	keys, err := s.globalIndexes(ctx, n.Rel)
	if err != nil {
		return nil, err
	}
	if !env.Moved { // a rewrite fills new indexes
		if err := reconcileNewRows(ctx, s, keys, at); err != nil {
			return nil, err
		}
	}
	pointWrite := s.q != nil && s.q.PointWrite() != nil && s.explain == "" && !env.Moved
	writesOnlyRow := n.Rel.Placement.Shadow == 0 && len(keys) == 0
	if pointWrite && writesOnlyRow && len(at[0].shards) == 1 {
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
	own, t := s.ownRows(env, n.Rel), s.writingSQL(n.Rel)
	for _, row := range rows {
		if err := own.note(ctx, t, row); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// insertAll writes rows and their global index entries, normally in one round trip. If they are the whole
// statement, that may also carry the foreign key checks and the commit.
func (s *statement) insertAll(ctx context.Context, env *exec.Env, n *ir.Insert, keys []*globalIndex, at []placed) error {
	w := s.newBatch()
	if err := s.addKeys(w, keys, at); err != nil {
		return err
	}
	s.addInserts(w, n.Rel, at, env.Moved)
	if n.Rel.Placement.Shadow != 0 {
		return s.insertShadowed(ctx, w, n.Rel, keys, at)
	}
	whole := s.q != nil && oneBatch(n, s.q.Root, len(at), env.OnlyBatch && len(s.t.links) == 0)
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

// insertInOrder writes a row's global index entries one after the other, and then the row. It follows a
// failed optimistic attempt, which went to all shards at once and could not wait: while holding the row's
// lock it could have blocked another writer that holds the key.
func (s *statement) insertInOrder(ctx context.Context, rel *catalog.Relation, keys []*globalIndex, at []placed) error {
	for i := range keys {
		w := s.newBatch()
		if err := s.addKeys(w, keys[i:i+1], at); err != nil {
			return err
		}
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	w := s.newBatch()
	s.addInserts(w, rel, at, false)
	return w.run(ctx, false)
}

// oneWriter reports whether n is the root of the plan, and so the statement's only node that writes. It is
// always true for the router's internal statements, which have no plan.
func (s *statement) oneWriter(n ir.Node) bool { return s.q == nil || s.q.Root == n }

// oneBatch reports whether an INSERT is the root of its plan, passes all its rows to the current call of
// statement.Insert, and computes nothing afterwards that could fail. rows counts those of the call. only says that the
// executor has found the current batch to be the only one.
func oneBatch(n *ir.Insert, root ir.Node, rows int, only bool) bool {
	if root != ir.Node(n) || n.Triggers != nil && n.Triggers.Nests {
		return false
	}
	return onlyColumns(n.Returning) && (only || exec.IsWhole(n.Source, rows))
}

// addInserts adds plain inserts of rows to w, as COPY if they are many. moved says that they were in the
// table before, and are only being relocated.
func (s *statement) addInserts(w *writeBatch, rel *catalog.Relation, at []placed, moved bool) {
	t := s.writingSQL(rel)
	byShard := batchRows{}
	for i, p := range at {
		w.copies = w.copies || len(p.shards) > 1
		for _, id := range p.shards {
			byShard.add(id, i, p.row)
		}
	}
	for id, x := range byShard {
		requests := t.copyStatements(x.rows, moved)
		if requests == nil {
			requests = t.insert(x.rows, "", remote.Text)
		} else {
			s.t.loaded += len(x.rows)
		}
		w.addRows(id, x, requests, nil)
	}
}

// fillRowIDs returns the rows with their missing hidden row IDs generated, for a table without a declared
// primary key.
func (r *Router) fillRowIDs(ctx context.Context, rel *catalog.Relation, rows []types.Row) ([]types.Row, error) {
	c, ok := rel.RowID()
	if !ok {
		return rows, nil
	}
	out := slices.Clone(rows)
	for i, row := range rows {
		if row[c.Num-1].IsNull() {
			id, err := r.o.NextRowID(ctx)
			if err != nil {
				return nil, err
			}
			out[i] = slices.Clone(row)
			out[i][c.Num-1] = types.Int(r.Catalog().RegionOf(rel).RowID(id))
		}
	}
	return out, nil
}

// clockIDs is the default of Options.NextRowID, for a router without a control store. An ID consists of the
// seconds since 2020, a counter and the low 10 bits of the incarnation.
type clockIDs struct {
	wall        func() int64
	incarnation uint32
	mu          struct {
		syncutil.Mutex
		last int64
	}
}

// rowIDEpoch is 2020-01-01 in seconds since 1970.
const rowIDEpoch = 1577836800

func (d *clockIDs) next(context.Context) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	base := (d.wall()/1000 - rowIDEpoch) << 20
	d.mu.last = max(d.mu.last+1, base)
	return d.mu.last<<10 | int64(d.incarnation)&(1<<10-1), nil
}
