package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// state is a cluster at one point: a snapshot, overlaid with the last archived version of each row
// that changed after it. The overlay is a temporary Pebble store, so its size is not bounded by memory.
type state struct {
	r      *Repository
	index  chunkIndex
	at     Point
	cat    *catalog.Catalog
	marks  map[types.OID]mark
	tables map[types.OID]*tableState

	overlay     *pebble.DB // nil until a row changes
	overlayPath string
	prefixes    uint32 // drawn so far
}

// tableState is the rows of one table.
type tableState struct {
	base    extract           // in the snapshot
	baseRel *catalog.Relation // as of the snapshot
	prefix  []byte            // of its keys in the overlay; nil if no row has changed
	changes int64
	byRowID bool // the overlay has its rows under their row IDs alone; see keyByRowID
}

// readState reads the catalog and folds the archive. The caller closes the state.
func (r *Repository) readState(ctx context.Context, until Point, report *reporter) (*state, error) {
	t, err := r.readTimeline(ctx)
	if err != nil {
		return nil, err
	}
	m, chain, at, err := t.plan(until)
	if err != nil {
		return nil, err
	}
	s := &state{r: r, at: at}
	if err := s.readSnapshot(ctx, m); err != nil {
		return nil, err
	}
	if len(chain) > 0 {
		report.begin("reading the archive", int64(len(chain)))
	}
	f := folder{state: s, after: m.At}
	for _, segment := range chain {
		if err := f.fold(ctx, segment); err != nil {
			s.close()
			return nil, err
		}
		report.advance(1, 0)
	}
	return s, nil
}

func (s *state) readSnapshot(ctx context.Context, m *manifest) (err error) {
	var c contents
	if s.index, c, err = s.r.readContents(ctx, m); err != nil {
		return err
	}
	stored := catalog.Stored{Version: uint64(m.At)}
	err = s.r.eachRecord(ctx, s.index, c.Catalog.Chunks, func(key, value []byte) error {
		stored.Rows = append(stored.Rows, catalog.Change{Key: key, Value: value})
		return nil
	})
	if err != nil {
		return err
	}
	if s.cat, err = stored.Load(); err != nil {
		return fmt.Errorf("cannot read the catalog; this program may be older than the backup: %w", err)
	}
	s.marks, s.tables = map[types.OID]mark{}, map[types.OID]*tableState{}
	maps.Copy(s.marks, c.Sequences)
	for oid, rows := range c.Tables {
		rel, _ := s.cat.ByOID(oid)
		s.tables[oid] = &tableState{base: rows, baseRel: rel}
	}
	return nil
}

func (s *state) close() {
	if s.overlay != nil {
		s.overlay.Close() //nolint:errcheck // temporary
	}
	if s.overlayPath != "" {
		os.RemoveAll(s.overlayPath) //nolint:errcheck // temporary
	}
}

func (s *state) table(oid types.OID) *tableState {
	if s.tables[oid] == nil {
		s.tables[oid] = &tableState{}
	}
	return s.tables[oid]
}

// appendIdentity appends what identifies a row of the table, given its key under the definition rel. That is the
// whole key: releases up to 0.5.0 could give rows of different shard keys the same hidden row ID.
func (t *tableState) appendIdentity(dst []byte, rel *catalog.Relation, key []byte) (_ []byte, err error) {
	if keys := rel.PrimaryKey.Keys; t.byRowID && rel.PrimaryKey.Hidden {
		for _, k := range keys[:len(keys)-1] {
			if _, key, err = types.DecodeKey(key, storedType(rel.Columns[k.Column-1].Type), false); err != nil {
				return nil, fmt.Errorf("table %q: %w", rel.Name, err)
			}
		}
	}
	return append(dst, key...), nil
}

// eachBaseRow calls f with the stored rows of some of a table's chunks that have not changed since.
func (s *state) eachBaseRow(ctx context.Context, t *tableState, chunks []chunkID, f func(row []byte) error) error {
	id := bytes.Clone(t.prefix)
	return s.r.eachRecord(ctx, s.index, chunks, func(key, row []byte) (err error) {
		if t.prefix == nil {
			return f(row)
		}
		if id, err = t.appendIdentity(id[:len(t.prefix)], t.baseRel, key); err != nil {
			return err
		}
		_, closer, err := s.overlay.Get(id)
		if errors.Is(err, pebble.ErrNotFound) {
			return f(row)
		} else if err != nil {
			return err
		}
		return closer.Close()
	})
}

// eachChangedRow calls f with the stored rows that were written after the snapshot.
func (s *state) eachChangedRow(t *tableState, f func(row []byte) error) error {
	return s.eachOverlaid(t.prefix, func(_, row []byte) error {
		if len(row) == 0 {
			return nil
		}
		return f(row)
	})
}

// eachOverlaid calls f with the identities under a prefix of the overlay, and their rows. A deleted row is empty.
func (s *state) eachOverlaid(prefix []byte, f func(identity, row []byte) error) error {
	end := binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(prefix)+1)
	it, err := s.overlay.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: end})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		err = f(it.Key()[len(prefix):], it.Value())
	}
	return cmp.Or(err, it.Close())
}

// folder applies archived events to a state.
type folder struct {
	*state
	after      Point            // the state has all commits up to it
	overshoots bool             // the current segment ends after the state's point
	pending    []catalog.Change // of the commit at pendingAt
	pendingAt  Point
	key        []byte
	failure    atomic.Pointer[error] // of the overlay in the background
}

func (f *folder) fold(ctx context.Context, s segment) error {
	if f.overshoots = s.to > f.at; s.kind != idleSegment {
		if err := f.r.eachEvent(ctx, s, f.apply); err != nil {
			return err
		}
	}
	f.after = s.to
	return f.applyCatalog()
}

func (f *folder) apply(e event) error {
	if e.at > f.at {
		return nil
	}
	if e.op == sequenceEvent { // it covers its whole segment, even if it precedes the snapshot
		var m mark
		err := json.Unmarshal(e.value, &m)
		rel, exists := f.cat.ByOID(e.relation)
		if earlier, used := f.marks[e.relation]; used && exists && rel.Sequence != nil && f.overshoots { // it may follow a later RESTART
			m = further(rel.Sequence, earlier, m)
		}
		f.marks[e.relation] = m
		return err
	}
	if e.at <= f.after {
		return nil
	}
	if e.op != catalogEvent || e.at != f.pendingAt {
		if err := f.applyCatalog(); err != nil {
			return err
		}
	}
	switch e.op {
	case catalogEvent:
		if len(e.value) == 0 {
			e.value = nil
		}
		f.pending, f.pendingAt = append(f.pending, catalog.Change{Key: e.key, Value: e.value}), e.at
	case truncateEvent:
		delete(f.tables, e.relation)
	case rowEvent:
		return f.applyRow(e)
	default:
		return fmt.Errorf("the archive has an event of unknown kind %q", e.op)
	}
	return nil
}

// applyCatalog applies the catalog rows of one commit. If a shadow table replaces its source there,
// as it does below protocol version 11, it takes over the source's rows.
func (f *folder) applyCatalog() error {
	if len(f.pending) == 0 {
		return nil
	}
	next, err := f.cat.Apply(uint64(f.pendingAt), f.pending)
	if err != nil {
		return fmt.Errorf("cannot read the catalog; this program may be older than the backup: %w", err)
	}
	for _, row := range f.pending {
		if !catalog.IsRelation(row.Key) {
			continue
		}
		oid := types.OID(binary.BigEndian.Uint32(row.Key[1:]))
		shadow, existed := f.cat.ByOID(oid)
		if now, exists := next.ByOID(oid); existed && exists && shadow.Transition != nil && now.Transition == nil {
			f.tables[oid] = f.table(shadow.Transition.Source)
			delete(f.tables, shadow.Transition.Source)
			if source, ok := f.cat.ByOID(shadow.Transition.Source); ok && !slices.EqualFunc(source.PrimaryKey.Keys, now.PrimaryKey.Keys, sameColumn) {
				if err := f.keyByRowID(f.tables[oid], source); err != nil {
					return err
				}
			}
		}
	}
	f.cat, f.pending = next, nil
	return nil
}

func sameColumn(a, b catalog.IndexKey) bool { return a.Column == b.Column }

// keyByRowID prepares a table for a shadow that puts another shard key in front of the row IDs, so that only
// those still connect a later event with its row. rel is the definition before.
func (f *folder) keyByRowID(t *tableState, rel *catalog.Relation) error {
	old := t.prefix
	if t.byRowID || old == nil {
		t.byRowID = true
		return nil
	}
	t.byRowID, t.prefix = true, f.newPrefix()
	for _, deleted := range []bool{true, false} { // a row that changed its shard key was deleted under the former
		err := f.eachOverlaid(old, func(key, row []byte) (err error) {
			if deleted != (len(row) == 0) {
				return nil
			}
			if f.key, err = t.appendIdentity(append(f.key[:0], t.prefix...), rel, key); err != nil {
				return err
			}
			return f.overlay.Set(f.key, row, pebble.NoSync)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) newPrefix() []byte {
	f.prefixes++
	return binary.BigEndian.AppendUint32(nil, f.prefixes)
}

func (f *folder) applyRow(e event) (err error) {
	rel, ok := f.cat.ByOID(e.relation)
	if !ok {
		return fmt.Errorf("the archive has a row of table %d at %s, but not its definition", e.relation, e.at)
	}
	if f.overlay == nil {
		if err := f.openOverlay(); err != nil {
			return fmt.Errorf("cannot create a temporary store: %w", err)
		}
	}
	t := f.table(e.relation)
	if t.prefix == nil {
		t.prefix = f.newPrefix()
	}
	t.changes++
	if f.key, err = t.appendIdentity(append(f.key[:0], t.prefix...), rel, e.key); err != nil {
		return err
	}
	if failure := f.failure.Load(); failure != nil {
		return fmt.Errorf("cannot write to %s; set TMPDIR to a directory with more space: %w", f.overlayPath, *failure)
	}
	return f.overlay.Set(f.key, e.value, pebble.NoSync)
}

func (f *folder) openOverlay() (err error) {
	if f.overlayPath, err = os.MkdirTemp("", "helios-restore-"); err != nil {
		return err
	}
	o := &pebble.Options{DisableWAL: true, MemTableSize: 32 << 20, MemTableStopWritesThreshold: 8, CacheSize: 64 << 20, Logger: quietLogger{pebble.DefaultLogger}}
	o.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	// Pebble retries a failed flush for ever, and would stall the writer.
	o.EventListener = &pebble.EventListener{BackgroundError: func(err error) { f.failure.Store(&err) }}
	f.overlay, err = pebble.Open(f.overlayPath, o)
	return err
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}
