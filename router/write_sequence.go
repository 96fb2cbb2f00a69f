package router

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A sequence is stored on one shard: the owner of the slot that its OID hashes to. Routers reserve blocks of
// values there. A block is logged before it is used, so no value is returned twice, even after a failover. As
// with CACHE in PostgreSQL, values are ordered only within a block, and the rest of a block is lost when the
// router stops. It is also dropped when the shard gets another primary, which in async mode may not know of
// the block, and hand it out again. A drawLog protects the values that transactions hold by then.

// sequenceBlocks holds, for each sequence, the values that the router has reserved and not yet handed out.
type sequenceBlocks struct {
	mu     syncutil.Mutex
	blocks map[types.OID]*sequenceBlock
}

type sequenceBlock struct {
	turn   chan struct{} // a semaphore of one, whose holder may use and refill the block
	next   int64
	left   int64
	called bool // nothing is left, and next is the last value returned
	fresh  bool // only for the transaction that creates the sequence, until it commits
	step   int64
	from   blockIssuer
	of     catalog.Sequence // the definition when the block was reserved
	pace   blockPace
	lease  blockLease
}

// blockIssuer identifies the primary, by shard and term, that issues a sequence's blocks.
type blockIssuer struct {
	shard cluster.ShardID
	term  uint32
}

// blockDefault is how many values a router reserves at once, unless the sequence's CACHE or its rate of use
// asks for more.
const blockDefault = 32

// blockPace sizes the blocks of a busy sequence, each of which costs a round trip and a sync. A block is a
// small share of the values drawn in the current burst, so the gap that a router's exit leaves is small by
// comparison.
type blockPace struct {
	taken time.Time // of the last block
	drawn int64     // in blocks that each lasted less than blockLife
}

const (
	blockShare = 16
	blockLife  = time.Second
)

var blockMax = threshold.Of[int64]("router.blockMax", 1024, 32, 128)

// next returns the size of the block to reserve now, and counts it.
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

// turnSoon is the longest that a caller should wait for a block's lock while the sequence's shard responds.
const turnSoon = 250 * time.Millisecond

// lockBlock locks and returns the block of a sequence; the caller must call leave. It empties a block that
// was drawn for an uncommitted sequence once that OID is committed, since another transaction has then reused
// the OID.
func (r *Router) lockBlock(ctx context.Context, seq types.OID) (*sequenceBlock, error) {
	b, err := r.awaitBlock(ctx, seq)
	if err != nil {
		return nil, err
	}
	if _, committed := r.Catalog().Counter(seq); committed && b.fresh {
		b.left, b.fresh = 0, false
	}
	return b, nil
}

// awaitBlock waits for the lock of a sequence's block, and returns the block. A caller that waits longer than
// turnSoon is in effect waiting for a primary, and is counted among such waiters.
func (r *Router) awaitBlock(ctx context.Context, seq types.OID) (*sequenceBlock, error) {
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
	from, err := r.issuer(seq)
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

// reset discards the rest of a block, so that the sequence continues after value, or with it if called is
// false. The next value comes from the shard, except for an uncommitted (fresh) sequence, which no shard
// knows yet.
func (b *sequenceBlocks) reset(seq types.OID, value int64, called, fresh bool) {
	x := b.of(seq)
	x.turn <- struct{}{}
	defer x.leave()
	x.next, x.left, x.called, x.fresh, x.lease = value, 0, called, fresh, blockLease{}
}

// markCommitted lets all sessions use the rest of a block, once the transaction that created its sequence has
// committed.
func (b *sequenceBlocks) markCommitted(seq types.OID) {
	x := b.of(seq)
	x.turn <- struct{}{}
	defer x.leave()
	x.fresh = false
}

// sequenceShard returns the shard that stores a sequence: the owner of its slot in m.
func sequenceShard(m *cluster.Map, seq types.OID) (cluster.ShardID, error) {
	slot := placement.SequenceUnit(seq, m.SlotCount()).N
	if id := m.Slots[slot].Shard; id != cluster.None {
		return id, nil
	}
	return cluster.None, types.Errorf("57P03", "no shard owns slot %d, where sequence %d is kept", slot, seq)
}

// errNewIssuer makes nextval start again, after a failover or a move of the sequence during its call.
var errNewIssuer = errors.New("the sequence has another primary")

// nextval returns the next value from the router's block of a sequence, and reserves a new block when needed.
// It records the value's issuer in the session's drawLog.
func (q *sequences) nextval(ctx context.Context, rel *catalog.Relation) (int64, error) {
	for {
		from, err := q.r.issuer(rel.OID)
		if err != nil {
			return 0, err
		}
		var v int64
		draw := func() (int64, error) { return q.r.nextval(ctx, rel, from) }
		if committed, ok := q.r.Catalog().Counter(rel.OID); ok && q.cat.Edited() && !rel.Sequence.CountsAs(committed.Sequence) {
			v, err = alteredSequence{q.r, rel, committed.Sequence, from}.next(ctx, draw)
		} else {
			v, err = draw()
		}
		if err == nil && q.s.info != nil { // a client's transaction
			q.s.draws.add(from)
		}
		if !errors.Is(err, errNewIssuer) {
			return v, err
		}
	}
}

// nextval returns a value that the given primary has issued, or errNewIssuer.
func (r *Router) nextval(ctx context.Context, rel *catalog.Relation, from blockIssuer) (int64, error) {
	b, err := lockCurrentBlock(ctx, r, rel.OID, from)
	if err != nil {
		return 0, err
	}
	defer b.leave()
	now := rel.Sequence
	if committed, ok := r.Catalog().Counter(rel.OID); ok { // the shard counts by the committed definition
		now = committed.Sequence
	}
	if b.left > 0 && !now.CountsAs(&b.of) {
		if err := r.giveBack(ctx, rel.OID, b); err != nil {
			return 0, err
		}
	}
	if b.left == 0 {
		if err := r.refill(ctx, rel, b); err != nil {
			return 0, err
		}
		if now, err := r.issuer(rel.OID); err == nil && now != from && !b.fresh { // the block may come from a primary whose record of it is lost
			b.left = 0
			return 0, errNewIssuer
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

// issuer returns the primary that currently issues the blocks of a sequence.
func (r *Router) issuer(seq types.OID) (blockIssuer, error) {
	m, err := r.clusterMap()
	if err != nil {
		return blockIssuer{}, err
	}
	id, err := sequenceShard(m, seq)
	s, _ := m.Shard(id)
	return blockIssuer{id, s.Term}, err
}

// refill reserves a new block of a sequence on its shard. The caller holds the block's lock.
func (r *Router) refill(ctx context.Context, rel *catalog.Relation, b *sequenceBlock) error {
	want := max(b.pace.next(time.Now())*r.Catalog().RegionOf(rel).Stripes(), rel.Sequence.Cache)
	if _, committed := r.Catalog().Counter(rel.OID); !committed {
		return r.refillUncommitted(ctx, rel, b, want)
	}
	answer, err := r.querySequence(ctx, rel.OID, shardproto.SequenceBlock, strconv.FormatInt(want, 10))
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

// giveBack returns the unused rest of a block to the shard after ALTER SEQUENCE. The sequence then continues
// after the last value handed out, unless another router has reserved a block since. The caller holds the
// block's lock.
func (r *Router) giveBack(ctx context.Context, seq types.OID, b *sequenceBlock) error {
	end, last := b.next+(b.left-1)*b.step, b.next-b.step
	if _, committed := r.Catalog().Counter(seq); committed {
		_, err := r.querySequence(ctx, seq, shardproto.SequenceReturn,
			strconv.FormatInt(end, 10), strconv.FormatInt(last, 10))
		if err != nil {
			return err
		}
	}
	b.next, b.left, b.called = last, 0, true
	return nil
}

// refillUncommitted reserves a block of a sequence that the running transaction has created. Its shard does
// not know the definition yet, so the router computes the block and only stores its end there.
func (r *Router) refillUncommitted(ctx context.Context, rel *catalog.Relation, b *sequenceBlock, want int64) error {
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
	if _, err := b.lease.renew(ctx, r, rel.OID, 0); err != nil { // for its epoch, so that the block outlasts the commit
		return err
	}
	b.next, b.left, b.step, b.called, b.fresh = start, want, q.Increment, false, true
	return nil
}

// setSequence stores a sequence's position on its shard: it continues after value, or with it if called is
// false.
func (r *Router) setSequence(ctx context.Context, seq types.OID, value int64, called bool) error {
	_, err := r.querySequence(ctx, seq, shardproto.SequenceSet, shardproto.Mark{Value: value, Called: called}.String())
	return err
}

// startSequences resets the router's blocks of newly created sequences to their start values, as the shards
// have done. Their OIDs may have been used before by DDL that was rolled back, in another transaction or to a
// savepoint of this one.
func (t *Tx) startSequences(before *catalog.Catalog, changed []*catalog.Relation) {
	for _, rel := range changed {
		if _, old := before.ByOID(rel.OID); !old && rel.Sequence != nil {
			t.r.sequences.reset(rel.OID, rel.Sequence.Start, false, true)
			t.made = append(t.made, rel.OID)
		}
	}
}

// sequenceState returns a sequence's last_value and is_called. The value is the last that this router has
// handed out if it owns the newest block, and otherwise the end of that block.
func (r *Router) sequenceState(ctx context.Context, rel *catalog.Relation) (value int64, called bool, err error) {
	b, err := r.lockBlock(ctx, rel.OID)
	if err != nil {
		return 0, false, err
	}
	defer b.leave()
	state, err := r.querySequence(ctx, rel.OID, shardproto.SequenceState)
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

// querySequence runs a query on the shard that currently stores a sequence, and retries across moves and
// failovers for up to Limits.Hold. $1 is the sequence, $2 the cluster's number of slots, and args follow.
func (r *Router) querySequence(ctx context.Context, seq types.OID, query string, args ...string) (answer string, err error) {
	if query != shardproto.SequenceLease { // those follow the clock, and not the statements
		r.stats.roundTrips.Add(1)
	}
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
			answer, err = r.queryValue(ctx, primaryOf(id), query, params...)
		}
		v := classify(err)
		if types.CodeOf(err) == "40003" { // the primary stepped down before it knew the outcome; another block is as good
			v = lostAnswer
		}
		if err == nil || v == final || v == lostAnswer && query != shardproto.SequenceBlock && query != shardproto.SequenceLease {
			return answer, clientError(err)
		}
		if time.Now().After(limit) || remote.Held(err) {
			return "", clientError(err)
		}
		if err := r.refreshMap(ctx, m); err != nil {
			return "", err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return "", err
		}
	}
}

// sequences implements the sequence and size functions for one session.
type sequences struct {
	r   *Router
	cat *catalog.Catalog
	s   *sessionState
}

// callTimeout bounds a request to shards on behalf of a SQL function that has no deadline of its own.
const callTimeout = 30 * time.Second

// withHold runs f, a sequence function's request to a shard, under the statement's context and with a timeout
// of Limits.Hold, after which it fails with 57P03.
func (q *sequences) withHold(f func(context.Context) error) error {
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

// onCounter calls f with the relation that holds a sequence's counter. A shard refuses a counter that a
// RESTART through another router has replaced, and f then runs again with the new one.
func (q *sequences) onCounter(seq types.OID, f func(context.Context, *catalog.Relation) error) error {
	rel, err := q.relation(seq)
	if err != nil {
		return err
	}
	return q.withHold(func(ctx context.Context) error {
		err := f(ctx, rel)
		if err == nil || types.CodeOf(err) != "42P01" {
			return err
		}
		if _, err := q.r.refreshCatalog(ctx); err != nil {
			return err
		}
		if rel, err = q.relation(seq); err != nil {
			return err
		}
		return f(ctx, rel)
	})
}

// Nextval implements nextval, and records the value for the session's currval and lastval.
func (q *sequences) Nextval(seq types.OID) (int64, error) {
	var v int64
	err := q.onCounter(seq, func(ctx context.Context, rel *catalog.Relation) (err error) {
		v, err = q.cat.RegionOf(rel).Draw(rel, func() (int64, error) { return q.nextval(ctx, rel) })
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

// Currval returns the value that this session last drew from a sequence, or 55000.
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

// Lastval returns the value that this session last drew from any sequence, or 55000.
func (q *sequences) Lastval() (int64, error) {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	v, ok := q.s.mu.current[q.s.mu.last]
	if !ok {
		return 0, types.Errorf("55000", "lastval is not yet defined in this session")
	}
	return v, nil
}

// Setval makes the sequence continue after value, or with it if called is false. It returns once other routers
// have stopped using their blocks.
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
		if err := endLease(ctx, q.r, rel.OID); err != nil {
			return err
		}
		return q.r.setSequence(ctx, rel.OID, value, called)
	}); err != nil {
		return err
	}
	_, committed := q.r.Catalog().Counter(rel.OID)
	q.r.sequences.reset(rel.OID, value, called, !committed)
	if called {
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		q.s.mu.current[seq] = value
	}
	return nil
}

// StateOf returns a sequence's last_value and is_called.
func (q *sequences) StateOf(seq types.OID) (value int64, called bool, err error) {
	err = q.onCounter(seq, func(ctx context.Context, rel *catalog.Relation) (err error) {
		value, called, err = q.r.sequenceState(ctx, rel)
		return err
	})
	return value, called, err
}

// NextID returns a transaction ID, which comes from the same source as row IDs, or 0 if there is none.
func (q *sequences) NextID() int64 {
	id, _ := q.r.o.NextRowID(q.s.info.Context())
	return id
}

// Size implements pg_relation_size and its relatives, as the sum over all shards. It returns false for an
// unknown relation.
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
	return q.sum(fmt.Sprintf("SELECT coalesce(%s(%d::oid), 0)", function, rel.OID)) // a shard may not know it yet
}

// sum runs a query for a size on every shard, and returns the total.
func (q *sequences) sum(query string) (int64, bool, error) {
	m, err := q.r.clusterMap()
	if err != nil {
		return 0, false, err
	}
	ctx, cancel := context.WithTimeout(q.s.info.Context(), callTimeout)
	defer cancel()
	var sum int64
	for _, id := range serving(m) {
		text, err := q.r.queryValue(ctx, endpoint{shard: id, anyNode: true}, query)
		if err != nil {
			return 0, false, clientError(err)
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, false, types.Errorf("XX000", "shard %d gave %q as a size", id, text)
		}
		sum += n
	}
	return sum, true, nil
}
