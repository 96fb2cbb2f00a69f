package router

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A sequence lives on one shard: the owner of the slot that its number hashes to, as a
// key would. Routers take blocks of values there; a block is logged before it is used, so
// no value is given twice, also after a failover. As with CACHE in PostgreSQL, values
// come in order within a block only, and what is left of one when the router ends is
// never used. Neither is what is left when the shard has another primary: in mode async
// that may not know of the block, and give it again.

// sequenceBlocks are the values that the router has taken and not given out.
type sequenceBlocks struct {
	mu     syncutil.Mutex
	blocks map[types.OID]*sequenceBlock
}

type sequenceBlock struct {
	turn   chan struct{} // holds one: whoever put it there may use the rest, and refill it
	next   int64
	left   int64
	called bool // nothing is left, and next is the last value given
	fresh  bool // only for the transaction that makes the sequence, until it commits
	step   int64
	from   giver
	of     catalog.Sequence // as it was when the block was taken
	pace   blockPace
}

// giver is the primary that a block was taken from.
type giver struct {
	shard cluster.ShardID
	term  uint32
}

// blockDefault is how many values a router takes at once unless the sequence says more.
const blockDefault = 32

// blockPace sizes the blocks of a busy sequence, each of which costs a round trip and a sync. A block is
// a small share of what was drawn in a row, so the gap that a router's end leaves is small by comparison.
type blockPace struct {
	taken time.Time // of the last block
	drawn int64     // in blocks that each lasted less than blockLife
}

const (
	blockShare = 16
	blockLife  = time.Second
)

var blockMax = threshold.Of[int64]("router.blockMax", 1024, 32, 128)

// next returns the size of a block that is taken now.
func (p *blockPace) next(now time.Time) int64 {
	if now.Sub(p.taken) >= blockLife {
		p.drawn = 0
	}
	size := min(max(p.drawn/blockShare, blockDefault), blockMax)
	p.taken, p.drawn = now, p.drawn+size
	return size
}

func (b *sequenceBlocks) init() { b.blocks = map[types.OID]*sequenceBlock{} }

func (b *sequenceBlocks) of(seq types.OID) *sequenceBlock {
	b.mu.Lock()
	defer b.mu.Unlock()
	x := b.blocks[seq]
	if x == nil {
		x = &sequenceBlock{turn: make(chan struct{}, 1)}
		b.blocks[seq] = x
	}
	return x
}

func (b *sequenceBlock) take(ctx context.Context) error {
	select {
	case b.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return cancelled(ctx)
	}
}

func (b *sequenceBlock) leave() { <-b.turn }

// turnSoon is how long it takes at most until one's turn while the sequence's shard answers.
const turnSoon = 250 * time.Millisecond

// block gives the block of a sequence to one caller at a time, until it leaves it. One that a
// transaction drew for a sequence of its own is of no use when another one has committed it: the
// number was given again.
func (r *Router) block(ctx context.Context, seq types.OID) (*sequenceBlock, error) {
	b, err := r.await(ctx, seq)
	if err != nil {
		return nil, err
	}
	if _, committed := r.Catalog().Counter(seq); committed && b.fresh {
		b.left, b.fresh = 0, false
	}
	return b, nil
}

// await waits for one's turn with a block. Who waits for long does so for a primary, and is counted
// with those who do.
func (r *Router) await(ctx context.Context, seq types.OID) (*sequenceBlock, error) {
	b := r.sequences.of(seq)
	select {
	case b.turn <- struct{}{}:
		return b, nil
	default:
	}
	soon, cancel := context.WithTimeout(ctx, turnSoon)
	defer cancel()
	if b.take(soon) == nil {
		return b, nil
	}
	from, err := r.giver(seq)
	if err != nil {
		return nil, err
	}
	left, err := r.o.Shards.Wait(ctx, from.shard)
	if err != nil {
		return nil, err
	}
	defer left()
	return b, b.take(ctx)
}

// goOn forgets what is left of a block: the sequence goes on behind a value, or with it when
// it was not called. A shard is asked for it, except for a sequence that no shard knows yet.
func (b *sequenceBlocks) goOn(seq types.OID, value int64, called, fresh bool) {
	x := b.of(seq)
	x.turn <- struct{}{}
	defer x.leave()
	x.next, x.left, x.called, x.fresh = value, 0, called, fresh
}

// keep lets everybody use what is left of a transaction's block: its sequence is committed.
func (b *sequenceBlocks) keep(seq types.OID) {
	x := b.of(seq)
	x.turn <- struct{}{}
	defer x.leave()
	x.fresh = false
}

// sequenceShard finds the shard of a sequence.
func sequenceShard(m *cluster.Map, seq types.OID) (cluster.ShardID, error) {
	slot := placement.SequenceUnit(seq, m.SlotCount()).N
	if id := m.Slots[slot].Shard; id != cluster.None {
		return id, nil
	}
	return cluster.None, types.Errorf("57P03", "no shard owns slot %d, where sequence %d is kept", slot, seq)
}

// errNewGiver makes Nextval begin again, after a failover or a move during its call.
var errNewGiver = errors.New("the sequence has another primary")

// nextval draws a value.
func (r *Router) nextval(ctx context.Context, rel *catalog.Relation) (int64, error) {
	if err := r.o.Repairs.AwaitSequences(ctx, r.o.Map()); err != nil {
		return 0, err
	}
	b, err := r.block(ctx, rel.OID)
	if err != nil {
		return 0, err
	}
	defer b.leave()
	from, err := r.giver(rel.OID)
	if err != nil {
		return 0, err
	}
	now := rel.Sequence
	if committed, ok := r.Catalog().Counter(rel.OID); ok { // by which the shard counts
		now = committed.Sequence
	}
	if b.left > 0 && !now.CountsAs(&b.of) {
		if err := r.giveBack(ctx, rel.OID, b); err != nil {
			return 0, err
		}
	}
	if b.left == 0 || !b.fresh && b.from != from {
		if err := r.refill(ctx, rel, b); err != nil {
			return 0, err
		}
		if now, err := r.giver(rel.OID); err == nil && now != from && !b.fresh { // the block may be of a primary that has lost its mark
			b.left = 0
			return 0, errNewGiver
		}
		b.from, b.of = from, *now
	}
	v := b.next
	if b.left--; b.left == 0 {
		b.called = true // the next one may not exist
	} else {
		b.next += b.step
	}
	return v, nil
}

// giver tells who gives blocks of a sequence now.
func (r *Router) giver(seq types.OID) (giver, error) {
	m, err := r.clusterMap()
	if err != nil {
		return giver{}, err
	}
	id, err := sequenceShard(m, seq)
	s, _ := m.Shard(id)
	return giver{id, s.Term}, err
}

// refill takes a block; the turn is its.
func (r *Router) refill(ctx context.Context, rel *catalog.Relation, b *sequenceBlock) error {
	want := max(b.pace.next(time.Now())*r.Catalog().RegionOf(rel).Stripes(), rel.Sequence.Cache)
	if _, committed := r.Catalog().Counter(rel.OID); !committed {
		return r.startNew(ctx, rel, b, want)
	}
	answer, err := r.askSequence(ctx, rel.OID, shardproto.SequenceBlock, strconv.FormatInt(want, 10))
	if err != nil {
		return err
	}
	block, ok := shardproto.ParseBlock(answer)
	if !ok {
		b.left = 0
		return types.Errorf("XX000", "a shard gave %q as a block of values of sequence %q", answer, rel.Name)
	}
	b.next, b.left, b.step, b.called, b.fresh = block.First, block.Count, block.Step, false, false
	return nil
}

// giveBack returns what is left of a block of a sequence that was altered: it goes on behind
// the value given last, unless another router has drawn a block since. The turn is its.
func (r *Router) giveBack(ctx context.Context, seq types.OID, b *sequenceBlock) error {
	end, last := b.next+(b.left-1)*b.step, b.next-b.step
	if _, committed := r.Catalog().Counter(seq); committed {
		_, err := r.askSequence(ctx, seq, shardproto.SequenceReturn,
			strconv.FormatInt(end, 10), strconv.FormatInt(last, 10))
		if err != nil {
			return err
		}
	}
	b.next, b.left, b.called = last, 0, true
	return nil
}

// startNew takes the first block of a sequence that the running transaction has made: no
// shard knows it yet, but the mark may be set.
func (r *Router) startNew(ctx context.Context, rel *catalog.Relation, b *sequenceBlock, want int64) error {
	q := rel.Sequence
	start, ok := q.Start, true
	if b.fresh {
		if start = b.next; b.called {
			start, ok = q.After(start)
		}
	}
	if !ok && q.Cycle {
		start, ok = q.Again(), true
	}
	want = q.Values(start, want)
	if !ok || want == 0 {
		return types.Errorf("2200H", "nextval: reached the end of sequence \"%s\"", rel.Name)
	}
	if err := r.setSequence(ctx, rel.OID, start+(want-1)*q.Increment, true); err != nil {
		return err
	}
	b.next, b.left, b.step, b.called, b.fresh = start, want, q.Increment, false, true
	return nil
}

// setSequence has a sequence go on behind a value, or with it when it was not called.
func (r *Router) setSequence(ctx context.Context, seq types.OID, value int64, called bool) error {
	_, err := r.askSequence(ctx, seq, shardproto.SequenceSet, shardproto.Mark{Value: value, Called: called}.String())
	return err
}

// startSequences has the sequences that a definition has made begin at their start, as the shards
// have: their numbers may have been used by a transaction that was rolled back, or by this one
// behind a savepoint.
func (t *Tx) startSequences(before *catalog.Catalog, changed []*catalog.Relation) {
	for _, rel := range changed {
		if _, old := before.ByOID(rel.OID); !old && rel.Sequence != nil {
			t.r.sequences.goOn(rel.OID, rel.Sequence.Start, false, true)
			t.made = append(t.made, rel.OID)
		}
	}
}

// sequenceState tells where a sequence stands: what this router has given last, if the newest
// block is its own, else the end of that block.
func (r *Router) sequenceState(ctx context.Context, rel *catalog.Relation) (value int64, called bool, err error) {
	b, err := r.block(ctx, rel.OID)
	if err != nil {
		return 0, false, err
	}
	defer b.leave()
	state, err := r.askSequence(ctx, rel.OID, shardproto.SequenceState)
	if err != nil || state == "" {
		return rel.Sequence.Start, false, err
	}
	mark, err := shardproto.ParseMark(state)
	if err != nil {
		return 0, false, types.Errorf("XX000", "a shard gave %q as the state of sequence %q", state, rel.Name)
	}
	value, called = mark.Value, mark.Called
	if called && b.left > 0 && b.next+(b.left-1)*b.step == value {
		if b.next == rel.Sequence.Start { // a relayed statement has borrowed the first values, and used none
			return b.next, false, nil
		}
		value = b.next - b.step
	}
	return value, called, nil
}

// askSequence calls a function at the sequence's shard, wherever it has moved to. $1 is the
// sequence, $2 the cluster's number of slots, then come the arguments.
func (r *Router) askSequence(ctx context.Context, seq types.OID, query string, args ...string) (answer string, err error) {
	r.stats.flights.Add(1)
	limit := time.Now().Add(r.o.Limits.Hold)
	for backoff := statementBackoff(); ; {
		m, err := r.clusterMap()
		if err != nil {
			return "", err
		}
		id, err := sequenceShard(m, seq)
		if err == nil {
			params := []remote.Param{textParam(strconv.FormatUint(uint64(seq), 10)), textParam(strconv.Itoa(m.SlotCount()))}
			for _, arg := range args {
				params = append(params, textParam(arg))
			}
			answer, err = r.ask(ctx, primaryOf(id), query, params...)
		}
		v := judge(err)
		if types.CodeOf(err) == "40003" { // the primary gave up its role before it knew: another block is as good
			v = lostAnswer
		}
		if err == nil || v == final || v == lostAnswer && query != shardproto.SequenceBlock {
			return answer, public(err)
		}
		if time.Now().After(limit) || remote.Held(err) {
			return "", public(err)
		}
		if err := r.refresh(ctx, m); err != nil {
			return "", err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return "", err
		}
	}
}

// sequences are the sequences as one session sees them.
type sequences struct {
	r   *Router
	cat *catalog.Catalog
	s   *sessionState
}

// callTimeout bounds a call of a function that has no context of its own.
const callTimeout = 30 * time.Second

// ask runs what a function asks of a shard: while its statement lasts, and no longer than one that
// writes waits for a primary.
func (q *sequences) ask(f func(context.Context) error) error {
	under := q.s.info.Context()
	ctx := &lazyTimeout{parent: q.s.weighed(under), timeout: q.r.o.Limits.Hold}
	defer ctx.stop()
	err := f(ctx)
	if err != nil && ctx.Err() != nil && under.Err() == nil {
		return types.Errorf("57P03", "no primary of a sequence's shard can be reached")
	}
	return err
}

func (q *sequences) relation(seq types.OID) (*catalog.Relation, error) {
	rel, ok := q.cat.ByOID(seq)
	if !ok {
		return nil, types.Errorf("42P01", "relation with OID %d does not exist", seq)
	}
	if rel.Sequence == nil {
		return nil, types.Errorf("42809", "%q is not a sequence", rel.Name)
	}
	return q.cat.NewestCounterOf(rel, q.r.Catalog()), nil
}

// onCounter asks f of the counter of a sequence. A shard refuses one that a RESTART through another
// router has replaced, and f then runs again on the new one.
func (q *sequences) onCounter(seq types.OID, f func(context.Context, *catalog.Relation) error) error {
	rel, err := q.relation(seq)
	if err != nil {
		return err
	}
	return q.ask(func(ctx context.Context) error {
		err := f(ctx, rel)
		if err == nil || types.CodeOf(err) != "42P01" {
			return err
		}
		if _, err := q.r.renew(ctx); err != nil {
			return err
		}
		if rel, err = q.relation(seq); err != nil {
			return err
		}
		return f(ctx, rel)
	})
}

// Nextval draws the next value.
func (q *sequences) Nextval(seq types.OID) (int64, error) {
	var v int64
	err := q.onCounter(seq, func(ctx context.Context, rel *catalog.Relation) (err error) {
		v, err = q.cat.RegionOf(rel).Draw(rel, func() (v int64, err error) {
			for err = errNewGiver; errors.Is(err, errNewGiver); {
				v, err = q.r.nextval(ctx, rel)
			}
			return v, err
		})
		return err
	})
	if err != nil {
		return 0, err
	}
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	q.s.mu.current[seq], q.s.mu.last = v, seq
	return v, nil
}

// Currval is the value drawn last in this session.
func (q *sequences) Currval(seq types.OID) (int64, error) {
	rel, err := q.relation(seq)
	if err != nil {
		return 0, err
	}
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	v, ok := q.s.mu.current[seq]
	if !ok {
		return 0, types.Errorf("55000", "currval of sequence %q is not yet defined in this session", rel.Name)
	}
	return v, nil
}

// Lastval is the value drawn last in this session of any sequence.
func (q *sequences) Lastval() (int64, error) {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	v, ok := q.s.mu.current[q.s.mu.last]
	if !ok {
		return 0, types.Errorf("55000", "lastval is not yet defined in this session")
	}
	return v, nil
}

// Setval makes the sequence go on after a value, or with it when it was not called. Other
// routers first use up the blocks they have.
func (q *sequences) Setval(seq types.OID, value int64, called bool) error {
	rel, err := q.relation(seq)
	if err != nil {
		return err
	}
	if err := q.cat.MaySetSequence(seq); err != nil {
		return err
	}
	d := rel.Sequence
	if value < d.Min || value > d.Max {
		return types.Errorf("22003", "setval: value %d is out of bounds for sequence \"%s\" (%d..%d)", value, rel.Name, d.Min, d.Max)
	}
	if err := q.onCounter(seq, func(ctx context.Context, counter *catalog.Relation) error {
		rel = counter
		return q.r.setSequence(ctx, rel.OID, value, called)
	}); err != nil {
		return err
	}
	_, committed := q.r.Catalog().Counter(rel.OID)
	q.r.sequences.goOn(rel.OID, value, called, !committed)
	if called {
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		q.s.mu.current[seq] = value
	}
	return nil
}

// StateOf tells where a sequence stands.
func (q *sequences) StateOf(seq types.OID) (value int64, called bool, err error) {
	err = q.onCounter(seq, func(ctx context.Context, rel *catalog.Relation) (err error) {
		value, called, err = q.r.sequenceState(ctx, rel)
		return err
	})
	return value, called, err
}

// NextID draws the number of a transaction.
func (q *sequences) NextID() int64 { return q.r.rowIDs.next(q.r.o.Wall()) }

// Size answers the size functions by the sum over the shards.
func (q *sequences) Size(function string, args []types.Value) (int64, bool, error) {
	switch function {
	case "pg_database_size":
		return q.sum("SELECT pg_database_size(current_database())")
	case "pg_tablespace_size":
		return 0, true, nil
	}
	rel, ok := q.cat.ByOID(types.OID(args[0].AsInt()))
	if !ok || rel.Local() || len(args) > 1 && args[1].AsText() != "main" {
		return 0, ok, nil
	}
	return q.sum(fmt.Sprintf("SELECT coalesce(%s(%d::oid), 0)", function, rel.OID)) // they may not know it yet
}

// sum adds up the sizes that the shards answer to a query.
func (q *sequences) sum(query string) (int64, bool, error) {
	m, err := q.r.clusterMap()
	if err != nil {
		return 0, false, err
	}
	ctx, cancel := context.WithTimeout(q.s.info.Context(), callTimeout)
	defer cancel()
	var sum int64
	for _, id := range serving(m) {
		text, err := q.r.ask(ctx, endpoint{shard: id, anyNode: true}, query)
		if err != nil {
			return 0, false, public(err)
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, false, types.Errorf("XX000", "shard %d gave %q as a size", id, text)
		}
		sum += n
	}
	return sum, true, nil
}
