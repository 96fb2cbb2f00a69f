package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// Gather returns the rows of a plan fragment from the shards that it concerns. Unless it is eager, nothing is
// computed or sent before the first row is requested. So a Gather that nobody reads cannot fail, and several
// Gathers over one connection are read one after the other.
func (s *statement) Gather(ctx context.Context, env *exec.Env, g *ir.Gather) (exec.Rows, error) {
	gr := &gatherRows{s: s, env: env, g: g, columns: g.Columns}
	if g.Relayed || s.q != nil && s.q.ReadOnly {
		gr.write = !s.q.ReadOnly
	} else {
		gr.write, gr.count = writes(g.Fragment)
	}
	if gr.count {
		gr.columns = []ir.Col{{Type: types.T(types.Int8OID)}}
	}
	if g.Eager && s.q != nil && s.q.ReadOnly && s.at != 0 && !s.streaming && !s.linked() { // each stream then has its own connection
		gr.early = &earlySend{gr.send(ctx)}
	}
	return gr, nil
}

// earlySend is the outcome of sending an eager Gather. Its error is reported with the first row.
type earlySend struct{ err error }

// rowsWanted evaluates the LIMIT of a nearest-neighbour search. NULL yields math.MaxInt64.
func rowsWanted(ctx context.Context, env *exec.Env, n *ir.KNN) (int64, error) {
	k, err := exec.EvalConst(ctx, n.K, env)
	if err != nil || k.IsNull() {
		return math.MaxInt64, err
	}
	return k.AsInt(), nil
}

// fragment returns the SQL of a Gather's fragment with its parameters evaluated.
func (s *statement) fragment(ctx context.Context, env *exec.Env, g *ir.Gather) (remote.Statement, error) {
	text, args := g.SQL()
	params, err := paramsOf(ctx, env, args)
	return remote.Statement{SQL: text, Params: params, Result: remote.Binary}, err
}

// paramsOf evaluates expressions into binary parameters for a shard.
func paramsOf(ctx context.Context, env *exec.Env, args []ir.Expr) (params []remote.Param, err error) {
	for _, arg := range args {
		v, err := exec.EvalConst(ctx, arg, env)
		if err != nil {
			return nil, err
		}
		params = append(params, param(arg.Type(), v))
	}
	return params, nil
}

// param encodes a value as a binary parameter for a shard.
func param(t types.Type, v types.Value) remote.Param {
	p, _ := paramIn([]byte{}, t, v)
	return p
}

// paramIn is param that appends the value's bytes to buf. It also returns the extended buffer.
func paramIn(buf []byte, t types.Type, v types.Value) (remote.Param, []byte) {
	if t.OID == types.UnknownOID {
		t = types.T(types.TextOID)
	}
	p := remote.Param{Type: t.OID, Format: remote.Binary}
	if !v.IsNull() {
		at := len(buf)
		buf = types.AppendBinary(buf, t, types.Relabel(t, v, nil))
		p.Value = buf[at:len(buf):len(buf)]
	}
	return p, buf
}

// writes reports whether a fragment writes or locks rows, and whether its result is only a row count.
func writes(n ir.Node) (write, count bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Update:
			write, count = true, len(n.Returning) == 0
		case *ir.Delete:
			write, count = true, len(n.Returning) == 0
		case *ir.Lock:
			write = true
		}
		return true
	})
	return write, count
}

// locksRows reports whether a fragment has a locking clause.
func locksRows(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		_, is := n.(*ir.Lock)
		found = found || is
		return !found
	})
	return found
}

// gatherRows is the iterator of a running Gather: it sends the fragment to shards and combines their streams.
type gatherRows struct {
	s            *statement
	env          *exec.Env
	g            *ir.Gather
	request      remote.Statement
	columns      []ir.Col
	write, count bool
	search             // the shards to ask; a Gather that is not a nearest-neighbour search uses only near
	k            int64 // rows wanted of a nearest-neighbour search
	held         int64 // bytes of rows charged to the statement's memory
	batched      bool  // it is one of the searches of a NearestEach

	early   *earlySend
	streams []*stream
	unwatch func() bool // ends the watch that the streams share; may be nil
	source  interface {
		next(ctx context.Context) ([]types.Row, error)
	}
}

// Next returns the next batch of rows, or io.EOF. The first call sends the fragment, unless the Gather is
// eager.
func (gr *gatherRows) Next(ctx context.Context) ([]types.Row, error) {
	if gr.source == nil {
		err := gr.s.byNewestMap(ctx, func(s *statement) error {
			early := gr.early
			if gr.early = nil; early == nil || s != gr.s {
				gr.s = s
				gr.closeStreams()
				early = &earlySend{gr.send(ctx)}
			}
			if early.err != nil {
				return early.err
			}
			return gr.start(ctx)
		})
		if err != nil {
			return nil, err
		}
	}
	return gr.source.next(ctx)
}

// Close closes the shards' streams and releases the memory of buffered rows.
func (gr *gatherRows) Close() error {
	gr.closeStreams()
	held := gr.held
	gr.held = 0
	return gr.env.Grow(-held)
}

func (gr *gatherRows) closeStreams() {
	for _, x := range gr.streams {
		x.close()
	}
	if gr.streams = nil; gr.unwatch != nil {
		gr.unwatch()
		gr.unwatch = nil
	}
}

// fewRows returns the most rows that a shard can return for a nearest-neighbour search, or 0 if that may be a
// batch or more, or the Gather is not such a search. Short results are never cancelled individually, so their
// streams share one watch for the context's cancellation.
func (gr *gatherRows) fewRows() int {
	if gr.g.KNN == nil || gr.write || gr.k >= int64(streamBatch) {
		return 0
	}
	return cmp.Or(gr.quota.count(), int(gr.k))
}

// prepare evaluates the fragment's parameters and chooses the shards and cells to ask.
func (gr *gatherRows) prepare(ctx context.Context) (err error) {
	s, g := gr.s, gr.g
	if gr.request, err = s.fragment(ctx, gr.env, g); err != nil {
		return err
	}
	if g.KNN != nil {
		if gr.search, err = s.nearTargets(ctx, gr.env, g, gr.batched); err != nil {
			return err
		}
		if gr.monitor(ctx); !s.t.o.Info.Background() {
			s.r.asked.note(s.m, g.Rels[0].Rel, gr.near)
		}
		gr.k, err = rowsWanted(ctx, gr.env, g.KNN)
		return err
	}
	if gr.near, err = s.targets(ctx, gr.env, g); err != nil {
		return err
	}
	if s.explain != "" {
		s.noteGather(g, len(gr.near), 0, 0, "")
	}
	gr.search = search{near: gr.near}
	gr.monitor(ctx)
	return nil
}

func (gr *gatherRows) send(ctx context.Context) error {
	if err := gr.prepare(ctx); err != nil {
		return err
	}
	lead, _ := gr.splitFirstPass()
	return gr.openStreams(ctx, lead)
}

// start sets gr.source to combine the open streams: by concatenation, ordered merge or nearest-neighbour
// passes.
func (gr *gatherRows) start(ctx context.Context) error {
	if gr.s.remaps() { // return no rows while another shard may still refuse
		for _, x := range gr.streams {
			if err := x.awaitFirst(ctx); classify(err) != final {
				return err
			}
		}
	}
	switch {
	case gr.g.Everywhere:
		return gr.startEverywhere(ctx)
	case gr.g.KNN != nil:
		return gr.startNearest(ctx)
	case len(gr.g.MergeKeys) > 0 && len(gr.streams) > 1:
		gr.source = newMerge(gr.g, gr.streams)
	default:
		gr.source = &concat{streams: gr.streams}
	}
	return nil
}

// inlineShards is the most shards to which the statement's own goroutine sends a read, one after another.
// Writing to a socket, and reading a few rows, takes less time than starting a goroutine and waiting for it.
var inlineShards = threshold.Of("router.inlineShards", 8, 1, 2)

// inlineSearchShards replaces inlineShards for a nearest-neighbour search, which needs all replies before its
// first row.
var inlineSearchShards = threshold.Of("router.inlineSearchShards", 64, 1, 2)

// openStreams sends the fragment to the targets, normally in parallel, and adds a stream for each. As in
// writeBatch.sendAll, a reference table is written on the first shard before the others, and writes that may
// wait for locks go shard by shard unless the attempt is optimistic.
func (gr *gatherRows) openStreams(ctx context.Context, targets []target) error {
	s := gr.s
	s.r.stats.roundTrips.Add(1)
	mayDeadlock := gr.write && len(targets) > 1
	inTurn := mayDeadlock && (!s.autocommit || s.attempt.ordered() || locksRows(gr.g.Fragment))
	last := mayDeadlock && !inTurn && endsStatement(s.q.Root, gr.g) && reachesAll(targets, s.t.order)
	optimistic := mayDeadlock && !gr.g.Everywhere && s.attempt.tryOptimistic()
	if kind := chooseCommit(s.commitFacts(len(targets), last)); kind == commitTwoPhasePipelined {
		s.commit = kind
		for _, t := range targets { // in order: the first is the coordinator shard
			if _, err := s.link(ctx, t.shard, writesPart); err != nil {
				return err
			}
		}
	}
	if gr.fewRows() > 0 {
		ctx, gr.unwatch = remote.Watched(ctx)
	}
	first := len(gr.streams)
	gr.streams = append(gr.streams, make([]*stream, len(targets))...)
	errs := make([]error, len(targets))
	inline := !gr.write && !gr.g.Eager && (len(targets) <= inlineShards || gr.g.KNN != nil && len(targets) <= inlineSearchShards)
	var wg sync.WaitGroup
	for i, t := range targets {
		one := func() {
			errs[i] = types.Guarded(func() (err error) {
				if gr.streams[first+i], err = gr.openStream(ctx, t, len(targets)); err == nil && !inline {
					go gr.streams[first+i].read()
				}
				return err
			})
		}
		ahead := inTurn && !optimistic && !gr.g.Everywhere || i == 0 && gr.g.Everywhere
		switch {
		case i == len(targets)-1 || inline:
			one()
		case ahead:
			if one(); errs[i] == nil {
				errs[i] = gr.streams[first+i].detach()
			}
			s.r.stats.roundTrips.Add(1) // the round trip to the remaining shards
		default:
			wg.Go(one)
		}
		if (ahead || inline) && errs[i] != nil {
			break
		}
	}
	wg.Wait()
	for i := 0; optimistic && i < len(errs); i++ { // a LIMIT must not hide a refusal
		if errs[i] == nil {
			errs[i] = gr.streams[first+i].detach()
		}
	}
	started := gr.streams[:first]
	for _, x := range gr.streams[first:] {
		if x != nil {
			started = append(started, x)
		}
	}
	gr.streams = started
	s.mu.Lock()
	s.mu.streams = append(s.mu.streams, gr.streams[first:]...)
	s.mu.Unlock()
	// An error about lost writes comes first, because the session gets it only once.
	slices.SortStableFunc(errs, func(a, b error) int { return lossFirst(a) - lossFirst(b) })
	if inline {
		return readFirstBatches(ctx, gr.streams[first:], errors.Join(errs...))
	}
	return errors.Join(errs...)
}

// readFirstBatches reads short results on the caller's goroutine. After a long result or an error, including
// the send error err, it starts a goroutine for each remaining stream.
func readFirstBatches(ctx context.Context, streams []*stream, err error) error {
	short := err == nil
	for _, x := range streams {
		if short {
			short = x.readFirst()
		} else {
			go x.read()
		}
	}
	if err == nil && ctx.Err() != nil {
		return cancelled(ctx)
	}
	return err
}

func lossFirst(err error) int {
	if types.CodeOf(err) == "40001" {
		return 0
	}
	return 1
}

// openStream sends the fragment to one of a Gather's shards, with a pipelined PREPARE or COMMIT if one is
// due. The caller must start reading the returned stream.
func (gr *gatherRows) openStream(ctx context.Context, t target, shards int) (*stream, error) {
	s := gr.s
	what := readsOnly
	if gr.write {
		what = s.writing(shards == 1 && (wholeStatement(s.q.Root, gr.g) || gr.endsOn(t.shard)))
	}
	byItself := what == writesByItself
	l, err := s.link(ctx, t.shard, what)
	if err != nil {
		return nil, err
	}
	if byItself {
		s.committed = l
	}
	few, cancel := gr.fewRows(), context.CancelFunc(func() {})
	if few == 0 {
		ctx, cancel = context.WithCancel(ctx)
	}
	requests := []shardRequest{gr.requestFor(l, t)}
	if s.commit == commitTwoPhasePipelined && t.shard != s.t.order[0] {
		requests = append(requests, shardRequest{Context: shardproto.Context{Versions: shardproto.Versions{Ownership: s.m.Ownership}}, Statement: prepareRequest(s.t.fullGID()), bare: true})
	}
	if byItself && l.bound {
		requests = append(requests, commitRequest(s.m))
	}
	var answered func(tag string)
	if gr.g.Relayed {
		if err := l.drain(); err != nil { // its last stream may still be using the connection
			cancel()
			return nil, err
		}
		answered = relayer{Call: gr.env.Relay}.prepare(l, &requests[0])
	}
	var rows *remote.Rows
	var lead []int
	err = l.guarded(func() (err error) {
		rows, lead, err = l.send(ctx, s.settings, len(s.t.savepoints), requests)
		return err
	})
	if err != nil {
		cancel()
		if !l.bound {
			l.release()
		}
		return nil, err
	}
	x := &stream{
		link: l, rows: rows, lead: lead[0], columns: gr.columns, count: gr.count, few: few,
		memory: gr.env.Memory, wait: byItself, cancel: cancel, answered: answered,
	}
	if s.explain != "" || gr.refused != nil || gr.deferred != nil {
		x.ended = func() { gr.noteReports(l) }
	}
	if !l.bound {
		x.release = func(l *link) {
			// After an error the link's timestamp is that of an earlier statement. lostWrite records a commit then, if any.
			if s.committed != nil && l.err == nil {
				s.t.s.committed(l.observe())
			} else if s.r.o.Reads != nil {
				s.t.s.noteSeen(l.observe())
			}
			l.release()
		}
	}
	return x.attach(), nil
}

// requestFor returns the fragment with its context for one of a Gather's shards.
func (gr *gatherRows) requestFor(l *link, t target) shardRequest {
	s := gr.s
	r := shardRequest{Context: s.contextFor(l, t.cells), Statement: gr.request}
	r.Continues, r.Recall, r.Bound = s.mayHaveWritten(l), gr.recall, gr.bound
	r.Refusals, r.Quota, r.Rivals = gr.refused.count(), gr.quota.count(), gr.deferred.nextRivals()
	if gr.write {
		r.Order, r.Whole = s.steps.next(), true
	}
	if gr.g.SkipLocked != 0 {
		r.SkipLocked = gr.g.SkipLocked
	}
	return r
}

// noteReports collects what a shard has reported beside its rows: the rows that its filter rejected, those that
// it deferred, and its plan for EXPLAIN ANALYZE.
func (gr *gatherRows) noteReports(l *link) {
	if gr.deferred.nextRivals() != nil {
		gr.deferred.record(l.shard, l.conn.Parameter(shardproto.DeferredParameter))
	}
	if gr.refused.record(l); gr.s.explain != "" {
		gr.s.noteShardPlan(gr.g, l.conn.Parameter("helios.plan"))
	}
}

// wholeStatement reports whether a Gather is the root of the plan, so that nothing in the router can fail
// after the shard has committed it.
func wholeStatement(root ir.Node, g *ir.Gather) bool { return root == ir.Node(g) }

// endsStatement reports whether a Gather is the last thing that a plan runs: its root, apart from InitPlans
// before it, such as the locking subquery of a job queue.
func endsStatement(root ir.Node, g *ir.Gather) bool {
	if init, ok := root.(*ir.InitPlans); ok {
		root = init.Body
	}
	return wholeStatement(root, g)
}

// reachesAll reports whether each of the shards is a target.
func reachesAll(targets []target, shards []cluster.ShardID) bool {
	return !slices.ContainsFunc(shards, func(id cluster.ShardID) bool {
		return !slices.ContainsFunc(targets, func(t target) bool { return t.shard == id })
	})
}

// startEverywhere waits for a write that every shard runs on its copy of a reference table, and yields only
// the first shard's rows.
func (gr *gatherRows) startEverywhere(ctx context.Context) error {
	first := gr.env.NewSpool()
	for i, x := range gr.streams {
		keep := first.Add
		if i > 0 {
			keep = nil
		}
		if err := x.each(ctx, keep); err != nil {
			return err
		}
	}
	gr.source = &spoolSource{first.Batches()}
	return nil
}

// spoolSource adapts spooled rows to gatherRows.source.
type spoolSource struct{ exec.Rows }

func (s *spoolSource) next(ctx context.Context) ([]types.Row, error) { return s.Next(ctx) }

// secondPassTargets returns the shards and cells that a nearest-neighbour search must still ask, given the
// rows of its first pass. It also updates the search metrics.
func (gr *gatherRows) secondPassTargets(found []types.Row) ([]target, error) {
	targets, err := gr.secondPass(found, gr.g.MergeKeys, gr.k)
	if !gr.s.t.o.Info.Background() {
		gr.s.r.asked.note(gr.s.m, gr.table, targets)
		gr.s.r.o.Metrics.Search(distinctShards(gr.near, targets))
	}
	return targets, err
}

// each reads the stream to its end, and passes every batch to keep, which may be nil.
func (s *stream) each(ctx context.Context, keep func(...types.Row) error) error {
	for {
		batch, err := s.next(ctx)
		if err == io.EOF {
			return nil
		}
		if err == nil && keep != nil {
			err = keep(batch...)
		}
		if err != nil {
			return err
		}
	}
}

// noteGather records for EXPLAIN how many shards and cells a Gather asks, and why.
func (s *statement) noteGather(g *ir.Gather, shards, cells, cellsAll int, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.touched.gathers == nil {
		s.mu.touched.gathers = map[*ir.Gather]*gatherStats{}
	}
	s.mu.touched.gathers[g] = &gatherStats{
		shards: shards, shardsAll: len(serving(s.m)), cells: cells, cellsAll: cellsAll, reason: reason,
	}
}

// noteSecondPass adds a search's second pass, over others, to its EXPLAIN counts. short says that the first
// pass found too few rows.
func (s *statement) noteSecondPass(g *ir.Gather, near, others []target, short bool, why string) {
	var all targetSet
	for _, t := range slices.Concat(near, others) {
		all.add(t.shard)
		for table, cells := range t.cells {
			for _, cell := range cells {
				if !cluster.IsBorder(cell) {
					all.addCell(t.shard, table, cell)
				}
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.mu.touched.gathers[g]
	st.shards = len(all.shards)
	if short {
		st.cells, st.reason = st.cellsAll, st.reason+"; second pass over all other cells: too few rows"
		return
	}
	cells := all.cells(g.Rels[0].Rel.OID)
	st.cells, st.reason = cells, fmt.Sprintf("%s; second pass over %d more: %s", st.reason, cells-st.cells, why)
}
