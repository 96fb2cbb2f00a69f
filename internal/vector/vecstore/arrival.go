package vecstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// Fetch reads key ranges from the source of a move. It calls each for one version at a time, and for
// the versions of a key from the newest to the oldest.
type Fetch = func(ctx context.Context, ranges [][2][]byte, each func(storage.Version)) error

// adoptRowsMin is the number of arriving rows from which their list is adopted. Maintenance would
// merge a much shorter list again.
const adoptRowsMin = vecindex.TrainRows / 20

// Adopt prepares an index for cells that a move is about to copy: it opens the lists in which the
// source keeps their rows, and holds the rows' entries for Arrivals. The index is then not reorganized until
// release is called, because those lists are empty at first. It opens none for an index that is still being built.
func (v *Indexes) Adopt(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, cells []uint32, fetch Fetch) (release func(), err error) {
	o := v.open(x.StorageID(), x.Shape)
	ix, err := v.await(ctx, x, o, o.loaded)
	if err != nil || ix == nil || !ix.View().State().Ready {
		return func() {}, err
	}
	shipped := newShipment(v.Cache.Limit() / 4)
	lists, rows, err := listsOfCells(ctx, x, cells, fetch, shipped)
	if err != nil || len(lists) == 0 {
		return func() {}, err
	}
	o.arrivals.Add(1)
	o.expected.Store(int64(ix.View().Rows() + rows))
	giveBack := v.Cache.Reserve(shipped.bytes)
	release = func() {
		o.shipment.CompareAndSwap(shipped, nil)
		giveBack()
		o.expected.Store(0)
		o.arrivals.Add(-1)
		v.Wake()
	}
	shipped.adoption = ix.Adopt(lists)
	for more := true; more; {
		if more, err = v.reorganize(ctx, t, x, o, shipped.adoption.Step); err != nil {
			return release, err
		}
	}
	o.shipment.Store(shipped)
	return release, nil
}

// listsOfCells returns the source's lists that have many rows in the cells, in ascending order, and about
// how many rows the cells have. It adds the rows' entries to a shipment.
func listsOfCells(ctx context.Context, x *tablecodec.Index, cells []uint32, fetch Fetch, shipped *shipment) (lists []vecindex.Op, total int, err error) {
	rangeOf := func(suffix []byte) [2][]byte {
		lo := append(tablecodec.IndexPrefix(x.StorageID()), suffix...)
		return [2][]byte{lo, tablecodec.PrefixEnd(lo)}
	}
	var ranges [][2][]byte
	for _, cell := range cells {
		ranges = append(ranges, rangeOf(binary.BigEndian.AppendUint32(nil, cell)))
	}
	rows := map[uint32]int{} // old versions count too, which only lowers the threshold
	err = fetch(ctx, ranges, func(entry storage.Version) {
		if list, n := binary.Uvarint(entry.Value); n > 0 && list >= uint64(vecindex.FirstList) {
			rows[uint32(list)]++
			shipped.add(entry.Key[tablecodec.IndexPrefixBytes:], entry.Time, entry.Value)
		}
	})
	if err != nil {
		return nil, 0, err
	}
	ranges = nil
	for list, n := range rows {
		if total += n; n >= adoptRowsMin {
			ranges = append(ranges, rangeOf(vecindex.ListKey(list)))
		}
	}
	newest := map[string][]byte{}
	err = fetch(ctx, ranges, func(list storage.Version) {
		if _, seen := newest[string(list.Key)]; !seen {
			newest[string(list.Key)] = bytes.Clone(list.Value)
		}
	})
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		lists = append(lists, vecindex.Op{Key: []byte(key[tablecodec.IndexPrefixBytes:]), Value: newest[key]})
	}
	return lists, total, err
}

// Arrivals collects the vectors of copied rows, so that the first searches after a move find them in
// the cache. The zero value is empty. It is not safe for concurrent use.
type Arrivals struct{ byIndex map[*vecindex.Index]*arrived }

type arrived struct {
	fine     bool // the vectors will exceed the cache, which gets their fine codes instead
	ops      []vecindex.Op
	vectors  [][]float32
	payloads [][]byte
}

// Place returns the value of the entry with a key, for a copied row version and its decoded row: the
// source's, if that has been shipped and holds here too.
func (a *Arrivals) Place(ctx context.Context, v *Indexes, t *tablecodec.Table, e tablecodec.Entry, version storage.Version, row types.Row) ([]byte, error) {
	o, key := v.open(e.Index.StorageID(), e.Index.Shape), e.Key[tablecodec.IndexPrefixBytes:]
	p, err := v.unplaced(ctx, o, e.Index, row)
	if err != nil {
		return nil, err
	}
	if p.vector == nil || p.index != o.index {
		return p.index.Entry(p.vector), nil
	}
	if p.Value = o.shipment.Load().entry(key, version.Time, p.vector); p.Value == nil {
		p.Value = p.index.Entry(p.vector)
		v.Recoded.Add(1)
	}
	if a.byIndex == nil {
		a.byIndex = map[*vecindex.Index]*arrived{}
	}
	to := a.byIndex[p.index]
	if to == nil {
		rows := max(o.expected.Load(), int64(p.index.View().Rows()))
		to = &arrived{fine: v.exceedsCache(e.Index, rows)}
		a.byIndex[p.index] = to
	}
	var payload []byte
	if cat := v.host.Catalog(); cat != nil && !to.fine {
		if rel, _ := cat.ByStorage(t.Rel.StorageID()); rel != nil && sameTypes(rel, t.Rel) {
			payload = Payload(t, e.Index, txn.Row{Value: version.Value, Written: version.WriteTime})
		}
	}
	to.ops = append(to.ops, vecindex.Op{Key: key, Time: uint64(version.Time)})
	to.vectors, to.payloads = append(to.vectors, p.vector), append(to.payloads, payload)
	return p.Value, nil
}

// Cache hands the rows to their indexes. The caller must have applied their entries.
func (a *Arrivals) Cache() {
	for ix, rows := range a.byIndex {
		if rows.fine {
			ix.KeepFineCodes(rows.ops, rows.vectors)
			continue
		}
		ix.Keep(rows.ops, rows.vectors)
		ix.KeepPayloads(rows.ops, rows.payloads)
	}
}
