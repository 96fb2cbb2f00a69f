package vecstore

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// The applier only notes which versions it has applied, so commits do not wait for an order. The order's
// goroutine reads and codes them, or the next search if it comes first.

var (
	// notesPerBatch is the number of notes that wakes an order's goroutine, and that it resolves at a time. Where tests
	// draw it above notesAwaited, searches meet an order that is far behind.
	notesPerBatch = threshold.Of("vecstore.notesPerBatch", 64, 2, 512)
	// notesAwaited is the most notes that a search resolves. For more, see orders_backlog.go.
	notesAwaited = threshold.Of("vecstore.notesAwaited", 2048, 2, 128)
	// untidyMembersMax bounds the members that notes add before a Tidy, until which each takes the memory of all codes.
	untidyMembersMax = threshold.Of[int64]("vecstore.untidyMembersMax", 1<<16, 64, 1024)
)

// ofRow returns the orders of the table that a key belongs to, if it is a row's key or the start of a range of such.
func (m ordersByTable) ofRow(key []byte) []*order {
	if len(key) < tablecodec.IndexPrefixBytes || key[0] != tablecodec.RowTag {
		return nil
	}
	return m[tablecodec.TableOfRowKey(key)]
}

// writesVersion reports whether an op gives its key a new version, or a deletion.
func writesVersion(op storage.Op) bool {
	switch op.Kind {
	case storage.OpPut, storage.OpDelete, storage.OpPutMoved, storage.OpDeleteMoved, storage.OpVersion, storage.OpPatch:
		return true
	}
	return false
}

// commit notes the row versions of a batch that commits at ts. Only the applier calls it.
func (o *Orders) commit(b *storage.Batch, ts hlc.Timestamp) {
	tables := o.byTable()
	for op := range b.Ops() {
		switch orders := tables.ofRow(op.Key); {
		case len(op.Key) > 0 && op.Key[0] == announcementTag:
			o.announced.current.Store(false)
		case op.Kind == storage.OpVersion:
			noteVersion(orders, op.Key, op.Time)
		case writesVersion(op):
			noteVersion(orders, op.Key, ts)
		case op.Kind == storage.OpDeleteRange:
			for _, r := range orders {
				r.units.erase(op.Key, op.Value)
			}
		}
	}
}

// prepare remembers the rows that a prepared transaction writes to tables with orders. Only the applier calls it.
func (o *Orders) prepare(gid string, b *storage.Batch) {
	tables := o.byTable()
	if len(tables) == 0 {
		return
	}
	written := map[catalog.StorageID][]string{}
	for op := range b.Ops() {
		if len(tables.ofRow(op.Key)) > 0 && writesVersion(op) {
			table := tablecodec.TableOfRowKey(op.Key)
			written[table] = append(written[table], string(op.Key[tablecodec.IndexPrefixBytes:]))
		}
	}
	for table, keys := range written {
		count := o.prepared.hold(table, gid, o.v.setOf(gid, keys))
		for _, r := range tables[table] {
			if count > heldKeysMax && r.unlisted != nil {
				r.lose(errOrderObsolete)
			}
		}
	}
}

// resolve notes the rows of a prepared transaction that commits at ts, or forgets it if ts is 0. Only the applier
// calls it, while the store still has the transaction.
func (o *Orders) resolve(gid string, ts hlc.Timestamp) {
	if !o.prepared.has(gid) {
		return
	}
	defer o.prepared.release(gid) // after the notes, so that a search finds each key in one of the two
	tables := o.byTable()
	p, _, err := o.v.host.Store().PreparedAs(gid)
	for i := 0; i < len(p.Keys) && ts != 0; i++ {
		noteVersion(tables.ofRow(p.Keys[i]), p.Keys[i], ts)
	}
	for r := range tables.all {
		if err != nil {
			r.lose(err)
		}
	}
}

func noteVersion(orders []*order, key []byte, ts hlc.Timestamp) {
	if len(orders) == 0 {
		return
	}
	own := string(key[tablecodec.IndexPrefixBytes:])
	for _, r := range orders {
		r.notes.add(own, ts)
	}
}

// lose gives up an order that may lack a version.
func (r *order) lose(cause error) {
	r.notes.lost.Store(true)
	r.stop(cause)
}

// unitRows counts an order's rows by unit, to tell how many of them have left the shard. Their members stay.
type unitRows struct {
	mu struct {
		syncutil.Mutex
		rows          map[uint32]int
		total, erased int
	}
}

// add counts a row that has come, or with -1 one that was replaced or deleted.
func (u *unitRows) add(key []byte, n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.mu.rows == nil {
		u.mu.rows = map[uint32]int{}
	}
	u.mu.rows[tablecodec.UnitOfRowKey(key)] += n
	u.mu.total += n
}

// erase counts the rows of each unit whose end is in a range of row keys. A shard drops a unit from its start.
func (u *unitRows) erase(lo, hi []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(lo) >= tablecodec.UnitPrefixBytes && bytes.HasPrefix(hi, lo[:tablecodec.UnitPrefixBytes]) {
		return
	}
	for unit, rows := range u.mu.rows {
		end := tablecodec.PrefixEnd(tablecodec.UnitPrefix(tablecodec.TableOfRowKey(lo), unit))
		if bytes.Compare(lo, end) < 0 && bytes.Compare(end, hi) <= 0 {
			u.mu.erased += rows
			delete(u.mu.rows, unit)
		}
	}
}

// counts returns the number of rows, and how many of those have left.
func (u *unitRows) counts() (total, erased int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.mu.total, u.mu.erased
}

// unitCounts is the stored form of a unitRows.
type unitCounts struct {
	Rows   map[uint32]int `json:"rows"`
	Total  int            `json:"total"`
	Erased int            `json:"erased"`
}

func (u *unitRows) snapshot() unitCounts {
	u.mu.Lock()
	defer u.mu.Unlock()
	return unitCounts{maps.Clone(u.mu.rows), u.mu.total, u.mu.erased}
}

func (u *unitRows) restore(c unitCounts) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.rows, u.mu.total, u.mu.erased = c.Rows, c.Total, c.Erased
}

// catchUp resolves all notes for a search, and returns the keys of those up to a time that the store cannot
// resolve yet. ok is false if the order cannot serve the search.
func (r *order) catchUp(upTo hlc.Timestamp) (uncertain []string, ok bool) {
	if n := r.notes.count.Load(); n > int64(notesAwaited) || n*r.width.Load() > untidyMembersMax || n > 0 && r.notes.hasUnread() {
		return nil, false
	} else if n > 0 {
		left, err := r.resolve(math.MaxInt, nil)
		if err != nil {
			return nil, false
		}
		for _, n := range left {
			if n.time <= upTo {
				uncertain = append(uncertain, n.key)
			}
		}
	}
	return uncertain, true
}

// drain resolves as many notes as there are now, in batches between which searches get their turn.
func (r *order) drain(ctx context.Context) error {
	untidy := int64(0)
	for n, count := 0, int(r.notes.count.Load()); n < count && ctx.Err() == nil; {
		if err := r.notes.refill(r.store); err != nil {
			return err
		}
		if _, err := r.resolve(notesPerBatch, nil); err != nil {
			return err
		}
		untidy += int64(notesPerBatch) * r.width.Load()
		if n += notesPerBatch; n%orderStepRows < notesPerBatch || untidy > untidyMembersMax {
			untidy = 0
			if err := r.tidyAndPersist(); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// settle resolves the notes, and drops those of versions that were collected or erased before they were read.
// The store may still get a version while its record is being applied, or while a transaction that was prepared
// by its time is unresolved, since a large one is resolved part by part.
func (r *order) settle(ctx context.Context, host Host) error {
	if err := r.drain(ctx); err != nil {
		return err
	}
	for ctx.Err() == nil {
		missing, err := r.resolve(notesAwaited, nil)
		if len(missing) == 0 || err != nil {
			return err
		}
		host.PauseApply()()
		oldest, settled := host.OldestPrepared(), map[note]bool{}
		for _, n := range missing {
			if n.time < oldest {
				settled[n] = true
			}
		}
		r.notes.putFirst(missing)
		if _, err = r.resolve(len(missing), settled); 2*len(settled) < notesAwaited || err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// resolve makes members of the versions of up to n notes, and returns the notes that remain of those: the ones
// whose versions the store lacks, unless they are settled. After an error the order is lost.
func (r *order) resolve(n int, settled map[note]bool) (left []note, err error) {
	r.notes.resolving.Lock()
	defer r.notes.resolving.Unlock()
	notes, complete := r.notes.take(n), false
	defer func() { // also after a panic
		if !complete {
			r.lose(cmp.Or(err, errOrderObsolete))
		}
		r.notes.done(notes, left)
	}()
	left, err = r.read(notes)
	complete = err == nil
	return slices.DeleteFunc(left, func(n note) bool { return settled[n] }), err
}

// read makes members of the noted versions, and ends or renews the members that they replace. It returns the notes whose
// versions the store does not have.
func (r *order) read(notes []note) (missing []note, err error) {
	if len(notes) == 0 {
		return nil, nil
	}
	rows, err := r.store.Lookup()
	if err != nil {
		return nil, err
	}
	defer rows.Close() // its reads report their errors
	formers, err := r.store.Lookup()
	if err != nil {
		return nil, err
	}
	defer formers.Close()
	formers.Summaries(r.layout.t.SummariesFor(r.layout.need))
	slices.SortFunc(notes, func(a, b note) int { return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.time, b.time)) })
	key, buf := tablecodec.TablePrefix(r.layout.t.Rel.StorageID()), r.newBuffers()
	for _, n := range notes {
		key = append(key[:tablecodec.IndexPrefixBytes], n.key...)
		former, replaces, _ := formers.At(key, n.time-1) // without it, the former member only stays longer
		if replaces = replaces && !former.Tombstone; replaces {
			if former.Key, former.Value = key, slices.Clone(former.Value); r.renew(formers, former, n.time) {
				continue
			}
		}
		v, ok, err := rows.At(key, n.time)
		if err == nil && (!ok || v.Time != n.time) {
			missing = append(missing, n)
			continue
		}
		if err == nil && !v.Tombstone {
			err = r.code(v, buf, func(key, coded []byte) error { r.enterAndJournal(key, coded); return nil })
		}
		if err != nil {
			return nil, err
		}
		if replaces {
			r.end(former, n.time)
		}
	}
	return missing, nil
}
