package txntable

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// preparedTx is a transaction, or a part of a large one, that holds its locks until it is resolved.
type preparedTx struct {
	time      hlc.Timestamp // 0 while the PREPARE record is in flight
	locks     txn.ID        // shared by all parts; 0 on a standby
	since     time.Time     // from when it counts as abandoned
	resolving bool
	// written bounds its keys in each table and index. Only a client's whole transaction has it.
	written map[string]serial.Span

	// Derived from the GID by preparedSet.put.
	deciders   []twophase.ShardID
	ofClient   bool    // it comes from a client's PREPARE TRANSACTION
	clientName *string // nil unless this shard also coordinates it
}

// NamedMax bounds the transactions that clients keep prepared, as max_prepared_transactions does in
// PostgreSQL. Their coordinator shard enforces it for the cluster.
const NamedMax = 10_000

func (p *preparedTx) applied() bool { return p.time != 0 }

// Preparation identifies a prepared transaction or part. The prepare timestamp belongs to it,
// because a GID can be used again.
type Preparation struct {
	GID string
	At  hlc.Timestamp
}

// ErrInUse returns the error for a second transaction under one name.
func ErrInUse(gid string) *types.Error {
	return types.Errorf("42710", "transaction identifier \"%s\" is already in use", gid)
}

// ErrNotPrepared returns the error for a name under which nothing is prepared.
func ErrNotPrepared(name string) *types.Error {
	return types.Errorf("42704", "prepared transaction with identifier \"%s\" does not exist", name)
}

// Prepare logs a PREPARE record and returns its timestamp. The transaction's locks stay until
// Resolve. p.GID may name a part. check runs under the log latch with the mutex held, and may refuse;
// named tells it that a client prepares the transaction and this shard coordinates it.
func (t *Table) Prepare(ctx context.Context, p record.Prepared, check func(named bool) error) (hlc.Timestamp, error) {
	payload := p.Encode()
	if err := commit.Fits(payload); err != nil {
		return 0, err
	}
	if err := t.AwaitInheritedParts(ctx, p.Batch); err != nil {
		return 0, err
	}
	client, _ := twophase.ParseGID(p.GID)
	named := record.WholeGID(p.GID) == p.GID && client.Own() && client.Owner == t.o.ID
	return t.o.Pipeline.Commit(ctx, commit.Header{Type: wal.TypePrepare, TxID: p.TxID}, func(hlc.Timestamp) ([]byte, error) {
		if named {
			if _, used := t.namedLocked(client.Name); used {
				return nil, ErrInUse(client.Name)
			}
			if t.CountNamedLocked() >= NamedMax {
				return nil, types.Errorf("53200", "maximum number of prepared transactions reached").
					WithHint("Commit or roll back some of the %d transactions in pg_prepared_xacts.", NamedMax)
			}
		}
		if t.abortedLocked(record.WholeGID(p.GID)) {
			return nil, errAbandoned()
		}
		if err := check(named); err != nil {
			return nil, err
		}
		t.prepared.put(p.GID, &preparedTx{locks: txn.ID(p.TxID), since: time.Now()})
		return payload, nil
	}, func() {})
}

// ApplyPrepareLocked takes an applied PREPARE record with its batch.
func (t *Table) ApplyPrepareLocked(gid string, ts hlc.Timestamp, b *storage.Batch) {
	p := t.prepared.remove(gid)
	if p == nil {
		p = &preparedTx{}
	}
	p.time, p.since = ts, time.Now()
	p.written = boundsOf(gid, func(yield func([]byte) bool) {
		for op := range b.Ops() {
			if op.Kind != storage.OpLock && !yield(op.Key) {
				return
			}
		}
	})
	t.prepared.put(gid, p)
}

// boundsOf returns preparedTx.written.
func boundsOf(gid string, keys iter.Seq[[]byte]) map[string]serial.Span {
	if g, err := twophase.ParseGID(gid); err != nil || !g.Own() || record.WholeGID(gid) != gid {
		return nil
	}
	return serial.Bounds(keys)
}

// Relock records under which ID a new primary takes the locks of a prepared transaction again.
func (t *Table) Relock(p storage.Prepared, locks txn.ID) {
	stored := storedTx(p)
	stored.locks = locks
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	t.prepared.put(p.GID, stored)
	if record.WholeGID(p.GID) != p.GID {
		t.prepared.inherited[p.GID] = true
	}
}

func storedTx(p storage.Prepared) *preparedTx {
	return &preparedTx{time: p.Time, since: time.Now(), written: boundsOf(p.GID, slices.Values(p.Keys))}
}

// claim is the state of a transaction that is being logged in parts.
type claim struct{ aborted bool }

// Claim reserves a GID for a transaction that is logged in parts. Until done is called, nobody else
// can use the GID or abort the transaction as abandoned.
func (t *Table) Claim(gid string) (done func(), err error) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	if err := t.UnusedLocked(gid); err != nil {
		return func() {}, err
	}
	t.inParts[gid] = claim{}
	return func() {
		t.o.Mu.Lock()
		defer t.o.Mu.Unlock()
		delete(t.inParts, gid)
	}, nil
}

// UnusedLocked returns ErrInUse if a GID is claimed, or prepared as a whole or in parts.
func (t *Table) UnusedLocked(gid string) error {
	if _, claimed := t.inParts[gid]; claimed || t.prepared.has(gid) {
		return ErrInUse(gid)
	}
	return nil
}

// Named finds the undecided transaction that a client has prepared under a name, among those that
// this shard coordinates.
func (t *Table) Named(name string) (twophase.GID, bool) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return t.namedLocked(name)
}

func (t *Table) namedLocked(name string) (twophase.GID, bool) {
	for _, text := range t.prepared.byName[name] {
		if _, over := t.decided[text]; !over {
			gid, err := twophase.ParseGID(text)
			return gid, err == nil
		}
	}
	return twophase.GID{}, false
}

// Resolve commits or rolls back a prepared transaction with all its parts. It returns ErrNotPrepared
// if there is none, which the caller takes for an earlier resolution. So only a serving primary says
// that (T13).
func (t *Table) Resolve(ctx context.Context, gid string, o twophase.Outcome) error {
	return t.resolve(ctx, gid, o, false)
}

// ResolveEarly is Resolve for a router that has acknowledged the commit, and does not need the answer
// soon. It permits Options.EarlyRelease. It too returns only when the resolution is durable, since the
// coordinator shard may forget its decision then (T13).
func (t *Table) ResolveEarly(ctx context.Context, gid string, o twophase.Outcome) error {
	return t.resolve(ctx, gid, o, t.o.EarlyRelease != nil && o.State == twophase.Committed)
}

func (t *Table) resolve(ctx context.Context, gid string, o twophase.Outcome, early bool) error {
	if o.State == twophase.Undecided {
		return types.Errorf("55000", "transaction %q is not decided yet", gid).
			WithHint("Its router is still committing it. Retry, or run SELECT helios.resolve('%s') on the coordinator shard.", gid)
	}
	var parts []string
	var whole bool
	find := func() error {
		if parts, whole = t.beginResolve(gid, o); len(parts) == 0 && !whole {
			return ErrNotPrepared(gid)
		}
		return nil
	}
	if seeded("T13 only a serving primary says not prepared") && find() != nil {
		return ErrNotPrepared(gid)
	}
	if err := t.o.Pipeline.AsPrimary(find); err != nil {
		return err
	}
	for _, name := range parts { // one at a time, so that other commits pass between them
		if err := t.resolvePart(ctx, name, o, false); err != nil {
			return err
		}
	}
	if !whole {
		return nil
	}
	return t.resolvePart(ctx, gid, o, early && len(parts) == 0)
}

// beginResolve lists the prepared parts of a transaction in order, and reports whether it is also
// prepared under its own GID. An abort also stops a session that is still logging parts, because
// resolving the listed ones releases all of its locks.
func (t *Table) beginResolve(gid string, o twophase.Outcome) (parts []string, whole bool) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	if _, claimed := t.inParts[gid]; claimed && o.State == twophase.Aborted {
		t.inParts[gid] = claim{aborted: true}
	}
	for _, name := range t.prepared.byWhole[gid] {
		if name != gid {
			parts = append(parts, name)
		}
	}
	slices.Sort(parts)
	return parts, t.prepared.all[gid] != nil
}

// resolvePart resolves what one PREPARE record holds, unless another caller does so. It first waits for
// that record, since an abort may overtake it.
func (t *Table) resolvePart(ctx context.Context, gid string, o twophase.Outcome, mayRelease bool) error {
	var p *preparedTx
	var prepared Preparation
	var locks txn.ID
	err := t.o.Pipeline.Wait(ctx, func() (bool, error) {
		switch p = t.prepared.all[gid]; {
		case !t.o.Pipeline.LeadingLocked():
			return false, commit.NotPrimary()
		case p == nil:
			return true, nil
		case p.resolving || !p.applied():
			return false, nil
		}
		if t.orphanedLocked(gid) {
			o = twophase.Outcome{State: twophase.Aborted} // if it has committed elsewhere, the rest is lost (T16)
		}
		p.resolving, prepared, locks = true, Preparation{gid, p.time}, p.locks
		return true, nil
	})
	if err != nil || p == nil {
		return err
	}
	err = t.logResolution(ctx, prepared, locks, o, mayRelease)
	if err != nil {
		t.o.Mu.Lock()
		p.resolving = false
		t.o.Mu.Unlock()
	}
	return err
}

func (t *Table) logResolution(ctx context.Context, p Preparation, locks txn.ID, o twophase.Outcome, mayRelease bool) error {
	if mayRelease {
		if releaseLocked, lazy := t.o.EarlyRelease(p.GID, locks, o.Time); releaseLocked != nil {
			return t.o.Pipeline.ResolveEarly(ctx, p.GID, o.Time, lazy, func() {
				t.resolutions.note(p, o, time.Now(), t.o.OldestSnapshotLocked())
				releaseLocked()
			})
		}
	}
	return t.o.Pipeline.LogResolution(ctx, p.GID, o.Time)
}

// ApplyResolutionLocked takes an applied RESOLVE record, whose timestamp is 0 for an abort. The last
// part releases the locks.
func (t *Table) ApplyResolutionLocked(gid string, commit hlc.Timestamp) {
	if d, ok := t.stagedDecision(gid, commit); ok {
		t.decided[gid] = d
	}
	if p := t.prepared.remove(gid); p != nil && p.locks != 0 && len(t.prepared.byLocks[p.locks]) == 0 {
		t.o.Locks.Release(p.locks)
	}
}

// WaitResolved returns when the store holds no intent of p any more. The applier notes an outcome
// before it writes the versions and removes p afterwards, so only the removal proves that.
func (t *Table) WaitResolved(ctx context.Context, p Preparation) error {
	return t.o.Pipeline.Wait(ctx, func() (bool, error) {
		now := t.prepared.all[p.GID]
		return now == nil || now.time != p.At, nil
	})
}

// AwaitPart is WaitResolved for a reader that needs the versions of one committed part. A primary
// resolves that part ahead of the others, so the reader waits neither for them nor for the router.
func (t *Table) AwaitPart(ctx context.Context, p Preparation, o twophase.Outcome) error {
	_, noted := t.Resolved(p)
	if _, leading := t.o.Pipeline.Leading(); leading && !noted {
		if err := t.resolvePart(ctx, p.GID, o, false); types.CodeOf(err) == "40003" && ctx.Err() == nil { // the reader has written nothing
			return commit.NotPrimary()
		} else if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	return t.WaitResolved(ctx, p)
}

// list returns the applied preparations that keep accepts. keep runs with the mutex held.
func (t *Table) list(keep func(gid string, p *preparedTx) bool) (out []Preparation) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	for gid, p := range t.prepared.all {
		if p.applied() && keep(gid, p) {
			out = append(out, Preparation{gid, p.time})
		}
	}
	return out
}

// Undecided lists the rows of pg_prepared_xacts, ordered by GID. A transaction that this shard has
// decided is left out, although its resolution may take a moment.
func (t *Table) Undecided() []Preparation {
	out := t.list(func(gid string, _ *preparedTx) bool {
		_, over := t.decided[gid]
		return !over && record.WholeGID(gid) == gid
	})
	slices.SortFunc(out, func(a, b Preparation) int { return strings.Compare(a.GID, b.GID) })
	return out
}

// OldestAge returns how long before now the oldest undecided transaction was prepared, or 0 if there is none.
func (t *Table) OldestAge(now hlc.Timestamp) (age time.Duration) {
	for _, p := range t.Undecided() {
		age = max(age, time.Duration(now.Millis()-p.At.Millis())*time.Millisecond)
	}
	return age
}

// PreparedUpTo lists what was prepared at or below ts.
func (t *Table) PreparedUpTo(ts hlc.Timestamp) []Preparation {
	return t.list(func(_ string, p *preparedTx) bool { return p.time <= ts })
}

// Holding lists the preparations that own their locks under one of these IDs.
func (t *Table) Holding(ids []txn.ID) (out []Preparation) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	for _, id := range ids {
		for _, name := range t.prepared.byLocks[id] {
			if p := t.prepared.all[name]; p.applied() {
				out = append(out, Preparation{name, p.time})
			}
		}
	}
	return out
}

// OldestLocked returns the oldest prepare timestamp, or hlc.Max. The garbage horizon stays at or below it.
func (t *Table) OldestLocked() hlc.Timestamp {
	oldest := hlc.Max
	for _, p := range t.prepared.all {
		if p.applied() {
			oldest = min(oldest, p.time)
		}
	}
	return oldest
}

// NameLockOwnersLocked adds the routers' prepared transactions to the names for deadlock detection.
// A transaction that was prepared together with its statement may still wait on another shard.
func (t *Table) NameLockOwnersLocked(names map[txn.ID]string) {
	for text, p := range t.prepared.all {
		if p.ofClient {
			continue
		}
		if gid, err := twophase.ParseGID(text); err == nil {
			names[p.locks] = gid.Transaction()
		}
	}
}

// CountNamedLocked counts the transactions that clients have prepared and this shard coordinates.
func (t *Table) CountNamedLocked() int { return len(t.prepared.byName) }

// Involving counts what must end here before a shard can be removed: the prepared transactions that
// it coordinates or, on that shard itself, everything that is prepared or being decided.
func (t *Table) Involving(leaving twophase.ShardID) (n int) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	if leaving == t.o.ID {
		return len(t.prepared.all) + len(t.deciding) + len(t.inParts)
	}
	for gid := range t.prepared.all {
		if DecidedBy(gid, leaving) {
			n++
		}
	}
	for gid := range t.inParts {
		if DecidedBy(gid, leaving) {
			n++
		}
	}
	return n
}
