package consensus

import (
	"bytes"
	"context"
	"maps"
	"strings"

	"github.com/heliosdb/helios/cluster"
)

// pagedFormat is the format of a map whose cells are stored in pages. In format 1 the whole map is
// one document.
const pagedFormat = 2

// mapHead is the document at mapKey in pagedFormat.
type mapHead struct {
	// Guard stops release b9ead5c, which ignores format numbers and unknown fields and would route
	// by a map without cells. It fails on the state of this shard, and prints that state.
	Guard []headGuard  `json:"shards"`
	Map   *cluster.Map `json:"map"` // without CellSets
	// Pending are changes that did not fit into the transaction that wrote this head. They take
	// precedence over the stored pages, and the next writer stores them first.
	Pending pageChanges `json:"pending,omitempty"`
}

type headGuard struct {
	State string `json:"state"`
}

// storedMap is one revision of the map. It is immutable.
type storedMap struct {
	m       *cluster.Map // nil: there is none
	head    Item
	paged   bool
	pending pageChanges
}

// mapReader assembles maps from the items of head and pages. Successive maps share the cells of
// the tables that did not change.
type mapReader struct {
	head  Item
	pages map[uint32]tablePages // as stored, by table
	dirty map[uint32]bool       // tables whose pages changed since last was assembled
	last  storedMap
}

func newMapReader() *mapReader {
	return &mapReader{pages: map[uint32]tablePages{}, dirty: map[uint32]bool{}}
}

// add takes items that were listed or that changed. Those of one transaction must come together.
func (r *mapReader) add(items []Item) error {
	for _, item := range items {
		if item.Key == mapKey {
			r.head = item
		}
		name, isPage := strings.CutPrefix(item.Key, pagePrefix)
		if !isPage {
			continue
		}
		var id pageID
		if err := id.UnmarshalText([]byte(name)); err != nil {
			return unreadable(item, err)
		}
		r.pages[id.table], r.dirty[id.table] = r.pages[id.table].with(id.page, item.Value), true
		if len(r.pages[id.table]) == 0 {
			delete(r.pages, id.table)
		}
	}
	return nil
}

// with sets a page, or deletes it if value is empty. It allocates p if that is nil.
func (p tablePages) with(number uint32, value []byte) tablePages {
	if len(value) == 0 {
		delete(p, number)
		return p
	}
	if p == nil {
		p = tablePages{}
	}
	p[number] = value
	return p
}

// changed reports whether the head differs from that of the last map assembled.
func (r *mapReader) changed() bool { return !sameItem(r.head, r.last.head) }

// sameItem compares values too, because a store that was restored from a copy reuses revisions.
func sameItem(a, b Item) bool { return a.Rev == b.Rev && bytes.Equal(a.Value, b.Value) }

// assemble returns the map that the items so far describe.
func (r *mapReader) assemble() (next storedMap, err error) {
	next.head = r.head
	switch format, _ := splitFormat(r.head.Value); {
	case r.head.Value == nil:
	case format == documentFormat:
		next.m, err = decode[*cluster.Map](r.head)
	default:
		next, err = r.assemblePaged()
	}
	if err == nil {
		r.last = next
	}
	return next, err
}

func (r *mapReader) assemblePaged() (storedMap, error) {
	head, err := decodeFormat[mapHead](r.head, pagedFormat)
	if err != nil || head.Map == nil {
		return storedMap{head: r.head}, err
	}
	var sets map[uint32]cluster.CellSet
	if r.last.paged {
		sets = r.last.m.CellSets
	} else {
		for table := range r.pages {
			r.dirty[table] = true
		}
	}
	for id := range r.last.pending {
		r.dirty[id.table] = true
	}
	pending := map[uint32][]pageID{}
	for id := range head.Pending {
		pending[id.table], r.dirty[id.table] = append(pending[id.table], id), true
	}
	if len(r.dirty) > 0 {
		if sets = maps.Clone(sets); sets == nil {
			sets = make(map[uint32]cluster.CellSet, len(r.dirty))
		}
	}
	for table := range r.dirty {
		pages := maps.Clone(r.pages[table])
		for _, id := range pending[table] {
			pages = pages.with(id.page, head.Pending[id])
		}
		if len(pages) == 0 {
			delete(sets, table)
		} else if sets[table], err = decodePages(pages); err != nil {
			return storedMap{}, unreadable(Item{Key: pageID{table: table}.key(), Rev: r.head.Rev}, err)
		}
	}
	r.dirty = map[uint32]bool{}
	if len(sets) > 0 {
		head.Map.CellSets = sets
	}
	return storedMap{m: head.Map, head: r.head, paged: true, pending: head.Pending}, nil
}

// read returns the newest revision of the map. If that is the one this Map saw last, it reads
// the head alone.
func (m Map) read(ctx context.Context) (storedMap, error) {
	if known := m.seen.Load(); known != nil {
		head, err := m.store.Get(ctx, mapKey)
		if err != nil {
			return storedMap{}, err
		}
		if sameItem(head, known.head) {
			return *known, nil
		}
	}
	r, err := m.list(ctx)
	if err != nil {
		return storedMap{}, err
	}
	now, err := r.assemble()
	if err == nil && now.m == nil {
		err = ErrNoMap
	}
	if err == nil {
		err = now.m.Validate()
	}
	if err == nil {
		m.seen.Store(&now)
	}
	return now, err
}

// list reads head and pages as of one revision.
func (m Map) list(ctx context.Context) (*mapReader, error) {
	items, err := m.store.List(ctx, mapKey)
	if err != nil {
		return nil, err
	}
	r := newMapReader()
	return r, r.add(items)
}

// Watch calls fn with the map whenever it changed, first with the one there is, until ctx ends
// or a map cannot be read.
func (m Map) Watch(ctx context.Context, fn func(*cluster.Map)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r := newMapReader()
	err := m.store.Watch(ctx, mapKey, func(items []Item) {
		if err := r.add(items); err != nil {
			stop(err)
		}
		if ctx.Err() != nil || !r.changed() {
			return
		}
		if now, err := r.assemble(); err != nil {
			stop(err)
		} else if now.m != nil {
			if known := m.seen.Load(); known == nil || known.head.Rev <= now.head.Rev {
				m.seen.Store(&now)
			}
			fn(now.m)
		}
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}
