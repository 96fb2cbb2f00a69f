package backup

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// state is a cluster at one point: a snapshot, overlaid with the last archived version of each row
// that changed after it. The overlay is a temporary store, so its size is not bounded by memory.
type state struct {
	r        *Repository
	index    *chunkIndex
	snapshot string // the name of its manifest
	at       Point
	slots    int // of the cluster at the snapshot; 0 if unknown
	cat      *catalog.Catalog
	marks    map[types.OID]mark
	tables   map[types.OID]*tableState

	overlay  *scratch // nil until a row changes
	prefixes uint32   // drawn so far
}

const overlayBufferBytes = 32 << 20

// tableState is the rows of one table.
type tableState struct {
	base         extract           // in the snapshot
	baseRel      *catalog.Relation // as of the snapshot
	prefix       []byte            // of its keys in the overlay; nil if no row has changed
	changes      int64
	changedBytes int64
	byRowID      bool // the overlay has its rows under their row IDs alone; see keyByRowID
}

// rowFilter says what a state needs of an archived version of a row. row is empty for a deletion.
type rowFilter func(rel *catalog.Relation, row []byte) rowUse

type rowUse int

const (
	keepRow   rowUse = iota
	hideRow          // the state takes it for a deletion
	ignoreRow        // the state's rows of that table are of no use
)

// readState reads the catalog and folds the archive, through a filter unless that is nil. The caller closes the state.
func (r *Repository) readState(ctx context.Context, until Point, report *reporter, filter rowFilter) (*state, error) {
	t, err := r.readTimeline(ctx)
	if err != nil {
		return nil, err
	}
	m, chain, at, err := t.plan(until)
	if err != nil {
		return nil, err
	}
	s := &state{r: r, snapshot: m.name, at: at, slots: m.Slots}
	if err := s.readSnapshot(ctx, m); err != nil {
		s.close()
		return nil, err
	}
	if len(chain) > 0 {
		report.begin("reading the archive", int64(len(chain)))
	}
	f := folder{state: s, after: m.At, filter: filter}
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
	err = s.r.eachChunk(ctx, s.index, c.Catalog, func(ref chunkRef) error {
		return s.r.eachRecord(ctx, s.index, ref.id, func(key, value []byte) error {
			stored.Rows = append(stored.Rows, catalog.Change{Key: key, Value: value})
			return nil
		})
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
	if s.overlay.close(); s.index != nil {
		s.index.close()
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

// prefixEnd returns the first key of the overlay after those with a prefix.
func prefixEnd(prefix []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(prefix)+1)
}

// folder applies archived events to a state.
type folder struct {
	*state
	filter     rowFilter        // may be nil
	after      Point            // the state has all commits up to it
	overshoots bool             // the current segment ends after the state's point
	pending    []catalog.Change // of the commit at pendingAt
	pendingAt  Point
	key        []byte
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
		err := f.overlay.each(old, prefixEnd(old), func(key, row []byte) (err error) {
			if deleted != (len(row) == 0) {
				return nil
			}
			if f.key, err = t.appendIdentity(append(f.key[:0], t.prefix...), rel, key[len(old):]); err != nil {
				return err
			}
			return f.overlay.set(f.key, row)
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
	if f.filter != nil {
		switch f.filter(rel, e.value) {
		case ignoreRow:
			return nil
		case hideRow:
			e.value = nil
		case keepRow:
		}
	}
	if f.overlay == nil {
		if f.overlay, err = openScratch(overlayBufferBytes); err != nil {
			return err
		}
	}
	t := f.table(e.relation)
	if t.prefix == nil {
		t.prefix = f.newPrefix()
	}
	t.changes, t.changedBytes = t.changes+1, t.changedBytes+int64(len(e.value))
	if f.key, err = t.appendIdentity(append(f.key[:0], t.prefix...), rel, e.key); err != nil {
		return err
	}
	return f.overlay.set(f.key, e.value)
}
