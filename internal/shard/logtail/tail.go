// Package logtail follows a shard's write-ahead log as a stream of committed row versions, and
// tracks how much of the log its readers still need.
package logtail

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/wal"
)

// Source is the shard whose log a Tail follows.
type Source interface {
	Log() *wal.Log
	// Freeze returns a consistent view of the store at a known log position. The caller closes it.
	Freeze() (*storage.Frozen, error)
	// Lookup returns a reader of the store's versions. The caller closes it.
	Lookup() (*storage.Lookup, error)
	// WaitApplied returns once every record below end is applied, and therefore committed.
	WaitApplied(ctx context.Context, end wal.LSN) error
	// Catalog returns the newest applied catalog.
	Catalog() *catalog.Catalog
}

// Tail reports the row versions that are committed in a set of units after the Tail was created.
// A copy that starts later and then applies these versions is identical to the source.
//
// Create the Tail before the copy starts: a copy omits the writes of prepared transactions, so the
// Tail must record them first. A Tail is not safe for concurrent use.
type Tail struct {
	source   Source
	units    map[placement.Unit]bool
	numbers  map[uint32]bool // of the units, in whichever space
	from     wal.LSN
	prepared map[string][]storage.Version // by GID; their commit time is not known yet
}

// New returns a Tail of units that starts at the source's applied position.
func New(source Source, units []placement.Unit) (*Tail, error) {
	t := &Tail{source: source, units: map[placement.Unit]bool{}, numbers: map[uint32]bool{}, prepared: map[string][]storage.Version{}}
	for _, u := range units {
		t.units[u], t.numbers[u.N] = true, true
	}
	state, err := source.Freeze()
	if err != nil {
		return nil, err
	}
	t.from = state.At().LSN
	cat := source.Catalog()
	err = state.Intents(func(key []byte) bool { return t.follows(cat, key) }, func(in storage.Intent) {
		t.prepared[in.GID] = append(t.prepared[in.GID], in.At(0))
	})
	return t, errors.Join(err, state.Close())
}

// Run first calls emit with the starting LSN and no versions. It then calls emit for each applied
// record, with the record's end and the versions, if any, that it commits in the units. It returns
// when ctx ends or emit fails. Run reads nothing while emit blocks, which provides backpressure.
func (t *Tail) Run(ctx context.Context, emit func(end uint64, versions []storage.Version) error) error {
	r, err := t.source.Log().ReadFrom(t.from)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := emit(uint64(t.from), nil); err != nil {
		return err
	}
	for {
		rec, err := r.Next(ctx)
		if err != nil {
			return err
		}
		if err := t.source.WaitApplied(ctx, rec.End()); err != nil {
			return err
		}
		versions, err := t.committedBy(rec)
		if err == nil {
			versions, err = t.completed(versions)
		}
		if err != nil {
			return err
		}
		if err := emit(uint64(rec.End()), versions); err != nil {
			return err
		}
	}
}

// follows reports whether key may be the key of a row or event in one of the Tail's units. The catalog lacks
// storage that is replaced by now, or that an undecided transaction has drawn. Its rows count if their
// unit's number fits: a target ignores those of units that it does not own, and drops them before a copy.
func (t *Tail) follows(cat *catalog.Catalog, key []byte) bool {
	if u, _, ok := tablecodec.ParseEventHead(key); ok {
		return t.units[u]
	}
	if len(key) < tablecodec.UnitPrefixBytes || key[0] != tablecodec.RowTag {
		return false
	}
	n := tablecodec.UnitOfRowKey(key)
	if !t.numbers[n] {
		return false
	}
	rel, ok := cat.ByStorage(tablecodec.TableOfRowKey(key))
	if !ok {
		return true
	}
	switch rel.Placement.Strategy {
	case catalog.Range, catalog.Geo, catalog.Vector, catalog.Reference:
		return t.units[placement.Unit{Space: rel.Space(), N: n}]
	}
	return t.units[placement.Unit{N: n}]
}

// committedBy returns the versions that a record commits in the units. It holds back the writes of
// a PREPARE record until the matching RESOLVE record.
func (t *Tail) committedBy(rec wal.Record) ([]storage.Version, error) {
	txn, err := record.Decode(rec)
	if err != nil {
		return nil, err
	}
	ts := hlc.Timestamp(rec.Time)
	switch rec.Type {
	case wal.TypeTxn, wal.TypeIngest, wal.TypeDecision:
		return t.versionsIn(txn.Batch, ts), nil
	case wal.TypePrepare:
		t.prepared[txn.GID] = t.versionsIn(txn.Batch, 0)
	case wal.TypeResolve:
		return t.resolve(txn.GID, ts), nil
	}
	return nil, nil
}

// completed reads the values of the patches among applied versions, which have none yet. It omits one that the store
// no longer has, as a copy would: a later record has replaced or removed its row.
func (t *Tail) completed(versions []storage.Version) (whole []storage.Version, err error) {
	isPatch := func(v storage.Version) bool { return v.Value == nil && !v.Tombstone }
	if !slices.ContainsFunc(versions, isPatch) {
		return versions, nil
	}
	stored, err := t.source.Lookup()
	if err != nil {
		return nil, err
	}
	defer stored.Close() // its reads report their errors
	for _, v := range versions {
		if isPatch(v) {
			found, ok, err := stored.At(v.Key, v.Time)
			if err != nil {
				return nil, err
			}
			if !ok || found.Time != v.Time || found.Tombstone {
				continue
			}
			v.Value = slices.Clone(found.Value)
		}
		whole = append(whole, v)
	}
	return whole, nil
}

// resolve forgets a prepared transaction and returns its versions, stamped with the commit time.
// It returns none for an abort, whose ts is 0.
func (t *Tail) resolve(gid string, ts hlc.Timestamp) []storage.Version {
	versions := t.prepared[gid]
	delete(t.prepared, gid)
	if ts == 0 {
		return nil
	}
	for i := range versions {
		versions[i].Time = ts
		if versions[i].WriteTime == 0 {
			versions[i].WriteTime = ts
		}
	}
	return versions
}

// versionsIn returns the versions that a batch committed at ts writes in the units.
func (t *Tail) versionsIn(b *storage.Batch, ts hlc.Timestamp) []storage.Version {
	cat := t.source.Catalog()
	var out []storage.Version
	for op := range b.Ops() {
		v := storage.Version{Key: op.Key, Value: op.Value, Time: ts, WriteTime: ts, Tombstone: op.Tombstone}
		switch op.Kind {
		case storage.OpPut, storage.OpDelete:
		case storage.OpPatch:
			v.Value = nil // see completed
		case storage.OpPutMoved, storage.OpDeleteMoved:
			v.WriteTime = op.WriteTime
		case storage.OpVersion:
			v.Time, v.WriteTime = op.Time, max(op.WriteTime, 0)
			if v.WriteTime == 0 {
				v.WriteTime = v.Time
			}
		default:
			continue
		}
		if t.follows(cat, op.Key) {
			out = append(out, v)
		}
	}
	return out
}
