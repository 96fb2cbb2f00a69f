// Package placement says where a row lives: a row or a key in, its slot, range, zone
// or cell out. Router and shard use the same code, so they cannot disagree.
//
// The unit of placement is a Unit: a slot of the cluster-wide hash space, or a number
// in a table's own space (a range, a part of a zone, a cell). Who owns a unit is the
// cluster map's business.
package placement

import (
	"cmp"
	"fmt"
	"sort"
	"sync"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// Unit is what moves as a whole and has one owner: slot N when Space is 0, else unit
// N of the table whose OID is Space.
type Unit struct {
	Space uint32
	N     uint32
}

// String reads as "slot 7" or "cell 7 of table 17003".
func (u Unit) String() string {
	if u.Space == 0 {
		return fmt.Sprintf("slot %d", u.N)
	}
	return fmt.Sprintf("cell %d of table %d", u.N, u.Space)
}

const (
	// UntrainedCells is how many cells a vector-placed table has before it is trained;
	// rows go there by the hash of the primary key. Trained cells are numbered from here.
	UntrainedCells = 16
	// zoneParts is how many units a zone has, so that several shards can share it.
	zoneParts = 16
)

// Placer places the rows of one relation at one catalog version. It is immutable.
type Placer struct {
	rel    *catalog.Relation
	p      catalog.Placement
	slots  int
	keys   []int // positions in the row of the columns that are hashed or compared
	types  []types.Type
	splits []types.Value // range
	zones  zoneIndex
	vector int // position of the vector column

	set      *centroids.Set // vector, once trained
	coverage *vectorpart.Coverage
	borders  *vectorpart.Borders // nil: no row has a copy

	former         *centroids.Set // from whose cells rows are still on their way; nil: none
	formerCoverage *vectorpart.Coverage
}

// For compiles the placement of a table in a cluster of so many slots.
func For(rel *catalog.Relation, slots int) (*Placer, error) {
	p := &Placer{rel: rel, p: rel.Placement, slots: slots}
	nums := rel.Placement.KeyColumns
	switch p.p.Strategy {
	case catalog.Vector:
		p.vector = int(p.p.VectorColumn) - 1
		nums, _ = rel.PrimaryKey.Columns()
		if len(p.p.Blob) > 0 {
			var err error
			if p.set, p.coverage, err = vectorpart.Decode(p.p.Blob); err != nil {
				return nil, fmt.Errorf("cells of table %s: %w", rel.Name, err)
			}
		}
		if len(p.p.Borders) > 0 {
			var err error
			if p.borders, err = vectorpart.DecodeBorders(p.p.Borders); err != nil {
				return nil, fmt.Errorf("boundary replicas of table %s: %w", rel.Name, err)
			}
		}
		if len(p.p.Former) > 0 {
			var err error
			if p.former, p.formerCoverage, err = vectorpart.Decode(p.p.Former); err != nil {
				return nil, fmt.Errorf("former cells of table %s: %w", rel.Name, err)
			}
			if p.former.Dims != p.Dims() { // they cannot route the same queries; searches ask all of them
				p.former, p.formerCoverage = nil, nil
			}
		}
	case catalog.Geo:
		nums, _ = rel.PrimaryKey.Columns()
		p.zones = indexZones(rel)
	}
	for _, n := range nums {
		p.keys = append(p.keys, int(n)-1)
		p.types = append(p.types, rel.Columns[n-1].Type)
	}
	for _, s := range p.p.SplitAt {
		v, err := types.ParseText(p.types[0], s, nil)
		if err != nil {
			return nil, err
		}
		p.splits = append(p.splits, v)
	}
	return p, nil
}

// Spread tells whether the table's rows are divided over shards; a reference table's
// are not: every shard has all, in unit 0.
func (p *Placer) Spread() bool { return p.p.Strategy != catalog.Reference }

// Own tells whether the units are the table's own, not slots.
func (p *Placer) Own() bool {
	switch p.p.Strategy {
	case catalog.Range, catalog.Geo, catalog.Vector:
		return true
	}
	return false
}

// Trained tells whether a vector-placed table has centroids.
func (p *Placer) Trained() bool { return p.set != nil }

// Centroid describes a trained cell in force, false for all others.
func (p *Placer) Centroid(cell uint32) (centroids.Cell, bool) {
	if p.set == nil {
		return centroids.Cell{}, false
	}
	return p.set.Cell(cell)
}

// Partitioner joins a trained table's cells with their owners, to route queries. Owned cells of
// neither the present nor the former generation are not its business.
func (p *Placer) Partitioner(owners cluster.CellSet) (*vectorpart.Partitioner, error) {
	part, err := vectorpart.New(p.set, p.coverage, within(p.set, owners))
	if err != nil {
		return nil, err
	}
	if p.former == nil {
		return part.With(p.borders, owners), nil
	}
	former, err := vectorpart.New(p.former, p.formerCoverage, within(p.former, owners))
	if err != nil { // some are off the map by now: every row has arrived
		return part, nil //nolint:nilerr // see above
	}
	return part.After(former), nil
}

// within are the owners of a set's cells.
func within(set *centroids.Set, owners cluster.CellSet) cluster.CellSet {
	own := cluster.CellSet{Generation: owners.Generation}
	for _, o := range owners.Cells {
		if _, ok := set.Cell(o.Cell); ok {
			own.Cells = append(own.Cells, o)
		}
	}
	return own
}

// Stays tells whether a cell is one of the present generation and of the former one, so that
// rows from before lie in it that may belong elsewhere now.
func (p *Placer) Stays(cell uint32) bool {
	if p.former == nil {
		return false
	}
	_, is := p.set.Cell(cell)
	_, was := p.former.Cell(cell)
	return is && was
}

// Cell gives the cell of a trained table in which rows with a vector belong.
func (p *Placer) Cell(vector types.Value) (uint32, error) {
	u, err := p.cell(vector, nil)
	return u.N, err
}

// Dims returns the length of the vectors in a table's trained cells, or 0 if it has no such cells.
func (p *Placer) Dims() int {
	if p.set == nil {
		return 0
	}
	return p.set.Dims
}

// Row places a whole row (its columns in the relation's order).
func (p *Placer) Row(row types.Row) (Unit, error) {
	key := make([]types.Value, len(p.keys))
	for i, k := range p.keys {
		key[i] = row[k]
	}
	switch p.p.Strategy {
	case catalog.Vector:
		return p.cell(row[p.vector], key)
	case catalog.Geo:
		return p.zone(row[p.p.ZoneColumn-1], key)
	}
	u, ok := p.Key(key)
	if !ok {
		return Unit{}, types.Errorf("XX000", "rows of %s are not placed by key", p.rel.Name)
	}
	return u, nil
}

// Key places a row by the values of Placement.KeyColumns; ok is false where the key
// does not decide: vector and geo placement.
func (p *Placer) Key(key []types.Value) (u Unit, ok bool) {
	switch p.p.Strategy {
	case catalog.Reference:
		return Unit{}, true
	case catalog.Single:
		return p.slotOf(nil), true
	case catalog.Range:
		return p.rangeUnit(p.rangeOf(key[0])), true
	case catalog.Hash:
		return p.slotOf(key), true
	}
	return Unit{}, false
}

// UnitsOf returns the units that may hold the rows with one value of Placement.ConfiningColumns.
func (p *Placer) UnitsOf(key []types.Value) []Unit {
	if p.p.Strategy == catalog.Geo {
		return p.ZoneUnits(key[0])
	}
	u, _ := p.Key(key)
	return []Unit{u}
}

// rangeOf gives the index of the range that a key lies in; NULL lies in the last.
func (p *Placer) rangeOf(key types.Value) int {
	return sort.Search(len(p.splits), func(i int) bool {
		return !key.IsNull() && types.Compare(p.splits[i], key) > 0 || i >= len(p.splits)
	})
}

// Between gives the units of a range-placed table that may hold keys from low to high; nil
// is no bound.
func (p *Placer) Between(low, high *types.Value) []Unit {
	first, last := 0, len(p.splits)
	if low != nil {
		first = p.rangeOf(*low)
	}
	if high != nil {
		last = p.rangeOf(*high)
	}
	var units []Unit
	for n := first; n <= last; n++ {
		units = append(units, p.rangeUnit(n))
	}
	return units
}

// slotOf hashes the canonical encoding of a key; a table on a single shard hashes its
// own number instead.
func (p *Placer) slotOf(key []types.Value) Unit {
	if p.p.OneSlot {
		return Unit{}
	}
	if key == nil {
		return SingleUnit(cmp.Or(p.p.SlotOf, types.OID(p.rel.StorageID())), p.slots)
	}
	return Unit{N: uint32(hashring.Slot(p.hash(key), p.slots))}
}

// rooms are for keys on their way to the hash.
var rooms = sync.Pool{New: func() any { return new([]byte) }}

// hash hashes a key: a single column as it is, several together so that ("ab","c") and
// ("a","bc") differ.
func (p *Placer) hash(key []types.Value) uint64 {
	if len(key) == 1 {
		room := rooms.Get().(*[]byte)
		*room = types.AppendCanonical((*room)[:0], key[0], p.types[0])
		h := hashring.Hash(*room)
		rooms.Put(room)
		return h
	}
	return hashring.Hash(types.AppendCanonicalRow(nil, key, p.types))
}

// cell places a row of a vector-placed table: by its nearest centroid, or, before
// training and for rows without a vector, by the hash of the primary key.
func (p *Placer) cell(v types.Value, key []types.Value) (Unit, error) {
	u := Unit{Space: p.rel.Space()}
	if p.set == nil || v.IsNull() || len(v.AsVector()) != p.set.Dims && p.rel.Columns[p.vector].Type.Mod < 1 {
		u.N = uint32(hashring.Slot(p.hash(key), UntrainedCells))
		return u, nil
	}
	near, err := p.set.Nearest(v.AsVector())
	if err != nil {
		return u, types.Errorf("22000", "%s", err)
	}
	u.N = near.Cell
	return u, nil
}

// Units lists the table's own units, empty for slots.
func (p *Placer) Units() []Unit {
	var n int
	switch p.p.Strategy {
	case catalog.Range:
		return p.Between(nil, nil)
	case catalog.Geo:
		n = len(p.p.Zones) * zoneParts
	case catalog.Vector:
		n = UntrainedCells
	}
	var units []Unit
	for i := range n {
		if p.p.Strategy == catalog.Geo && p.p.Zones[ZoneOf(uint32(i))].Name == "" {
			continue // see NumberZones
		}
		units = append(units, Unit{Space: p.rel.Space(), N: uint32(i)})
	}
	if p.set != nil {
		for _, c := range p.set.Cells {
			units = append(units, Unit{Space: p.rel.Space(), N: c.ID})
		}
	}
	return units
}

// SequenceUnit is the unit that a sequence moves with: its owner hands out the values.
func SequenceUnit(seq types.OID, slots int) Unit { return SingleUnit(seq, slots) }
