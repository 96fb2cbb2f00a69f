package shard

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/types"
)

// units is the shard's table of the units that it owns. It is loaded from the store and changed only by log
// records, so a promoted standby knows what it may serve without asking anyone.
type units struct {
	version uint64 // the ownership version of the last applied record
	state   map[placement.Unit]record.OwnedUnit
	sets    map[uint32]*ownedSet // cached by space, until a unit of the space changes

	mapped   uint64  // the ownership version that checkMatchesMap has accepted since the last change
	readable unitSet // what ownedUnits returned since the last change; immutable

	// unchanged holds each table's cells from the last map in which they needed no record. While later maps
	// have the same cells, and no unit of the table changes here, diff skips the table.
	unchanged map[uint32]cluster.CellSet

	// departures counts the units that have left since the table was loaded, and left has that count for the last
	// departure of each. A unit may return, but others have had its rows meanwhile, whatever was locked here.
	departures uint64
	left       map[placement.Unit]uint64
}

func newUnits() *units {
	return &units{
		state: map[placement.Unit]record.OwnedUnit{}, sets: map[uint32]*ownedSet{}, unchanged: map[uint32]cluster.CellSet{},
		left: map[placement.Unit]uint64{},
	}
}

// set stores the state of one unit, and invalidates the cached sets.
func (u *units) set(x record.OwnedUnit) {
	if x.State == record.UnitGone && u.has(x.Unit) {
		u.departures++
		u.left[x.Unit] = u.departures
	}
	u.state[x.Unit], u.readable, u.mapped = x, nil, 0
	delete(u.sets, x.Unit.Space)
	delete(u.unchanged, x.Unit.Space)
}

// apply updates the table from an applied ownership record at ts. It leaves alone a unit for which a primary
// has already logged a later record.
func (u *units) apply(ts hlc.Timestamp, o record.Ownership) {
	u.version = max(u.version, o.Version)
	for _, x := range o.Units {
		if x.Since = ts; u.state[x.Unit].Since <= ts {
			u.set(x)
		}
	}
}

// hasEpoch reports whether the ownership table already has x.Unit at x.Epoch or a later epoch. A unit's epoch grows
// each time that a cluster map assigns it anew.
func (u *units) hasEpoch(x record.OwnedUnit) bool { return u.state[x.Unit].Epoch >= x.Epoch }

// checkAccess returns a stale-map error unless a statement may read the unit or, with write, write it.
func (u *units) checkAccess(unit placement.Unit, write bool) error {
	x, ok := u.state[unit]
	switch {
	case !ok || x.State == record.UnitGone:
		return staleMap(unit, x.Epoch, "this shard does not own it")
	case x.State == record.UnitReadsOff, write && x.State == record.UnitSealed:
		return staleMap(unit, x.Epoch, "it is moving to another shard")
	}
	return nil
}

// checkKept returns 40001 unless checkAccess accepts all units of a transaction, and none has been away since the
// transaction began to write.
func (u *units) checkKept(written *writtenUnits, write bool) error {
	for unit := range written.all {
		if u.checkAccess(unit, write) != nil || u.left[unit] > written.departures {
			return errMoved(unit)
		}
	}
	return nil
}

// ownsUnit reports whether the shard owns unit n of a table, even if it is about to move. Rows of other
// units are still arriving or were left behind, and their owner may have changed them since.
func (s *Shard) ownsUnit(t *table, n uint32) bool {
	if !t.Placer.Spread() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.units.has(t.Unit(n)) && !t.Placer.Dropped(n)
}

// has reports whether the shard owns a unit, including one that is sealed or has its reads off.
func (u *units) has(unit placement.Unit) bool {
	x, ok := u.state[unit]
	return ok && x.State != record.UnitGone
}

// moving reports whether a unit is sealed or has its reads off, so that writes must wait for the outcome of
// its move.
func (u *units) moving(unit placement.Unit) bool {
	s := u.state[unit].State
	return s == record.UnitReadsOff || s == record.UnitSealed
}

// hasEpochs reports whether the table has, for each unit of list, the corresponding epoch or a later one.
func (u *units) hasEpochs(list []placement.Unit, epochs []uint32) bool {
	for i, unit := range list {
		if u.state[unit].Epoch < epochs[i] {
			return false
		}
	}
	return true
}

// of returns the units of a space that this shard owns, with boundary cells in a separate subset. It returns
// the same pointer until one of them changes.
func (u *units) of(space uint32) *ownedSet {
	if set := u.sets[space]; set != nil {
		return set
	}
	set := &ownedSet{space: space, borders: &ownedSet{space: space}, vacuums: &indexVacuums{}}
	for unit, x := range u.state {
		if unit.Space != space || x.State == record.UnitGone {
			continue
		}
		set.sealed = set.sealed || x.State != record.UnitOwned
		to := set
		if cluster.IsBorder(unit.N) {
			to = set.borders
		}
		to.list = append(to.list, unit.N)
		if x.Epoch > firstEpoch {
			set.moved, set.since = append(set.moved, unit.N), max(set.since, x.Since)
		}
		if x.State == record.UnitReadsOff && !seeded("T20 the old owner stops reads before the flip") {
			to.readsOff = append(to.readsOff, unit.N)
		}
	}
	slices.Sort(set.list)
	slices.Sort(set.moved)
	slices.Sort(set.borders.list)
	if space == 0 {
		set.slots = bitsOf(set.list)
	}
	u.sets[space] = set
	return set
}

// ownedSet is an immutable snapshot of the units that a shard owns in one space, or a subset of one.
type ownedSet struct {
	space    uint32
	list     []uint32  // ascending
	slots    []uint64  // list as a bitmap; only for the full set of hash slots, in which every scanned row is looked up
	readsOff []uint32  // the units of list whose reads are off for a cutover
	sealed   bool      // full set only: some unit is sealed or has its reads off
	moved    []uint32  // ascending; the units of the full set that may have been copied here
	whole    *ownedSet // the full set, if this is a subset
	borders  *ownedSet // full set only: its boundary cells, which are read only by statements that name them

	since   hlc.Timestamp // full set only: the last change of a unit of moved, or 0 after a restart
	vacuums *indexVacuums // of the full set
}

// only returns the subset of o, including its boundary cells, that is also in units.
func (o *ownedSet) only(units []uint32) *ownedSet {
	part := &ownedSet{space: o.space, whole: o, moved: o.moved, vacuums: o.vacuums}
	for _, from := range [...]*ownedSet{o, o.borders} {
		for _, n := range units {
			if from != nil && from.has(n) {
				part.list = append(part.list, n)
			}
			if from != nil && slices.Contains(from.readsOff, n) {
				part.readsOff = append(part.readsOff, n)
			}
		}
	}
	slices.Sort(part.list)
	part.list = slices.Compact(part.list)
	return part
}

// withBorders returns a full set extended by those of its boundary cells that wanted selects.
func (o *ownedSet) withBorders(wanted func(cell uint32) bool) *ownedSet {
	if o.borders == nil || len(o.borders.list) == 0 {
		return o
	}
	return o.only(slices.Concat(o.list, slices.DeleteFunc(slices.Clone(o.borders.list), func(n uint32) bool { return !wanted(n) })))
}

// isCurrent reports whether the ownership of a space is unchanged since o was taken. now is the space's current
// set.
func (o *ownedSet) isCurrent(now *ownedSet) bool { return o == now || o.whole == now && now != nil }

// bitsOf returns an ascending list as a bitmap.
func bitsOf(list []uint32) []uint64 {
	if len(list) == 0 {
		return nil
	}
	bits := make([]uint64, list[len(list)-1]/64+1)
	for _, n := range list {
		bits[n/64] |= 1 << (n % 64)
	}
	return bits
}

func (o *ownedSet) has(n uint32) bool {
	if word := int(n / 64); word < len(o.slots) {
		return o.slots[word]>>(n%64)&1 != 0
	}
	if last := len(o.list) - 1; last >= 0 && o.list[last]-o.list[0] == uint32(last) { // the units are consecutive
		return n-o.list[0] <= uint32(last)
	}
	_, found := slices.BinarySearch(o.list, n)
	return found
}

// staleMap returns the stale-map error for a unit on which the router's map and the shard's ownership differ.
func staleMap(unit placement.Unit, epoch uint32, why string) *types.Error {
	return types.Errorf(shardproto.StaleMap, "stale map: %s: %s", unit, why).
		WithDetail("space=%d unit=%d epoch=%d", unit.Space, unit.N, epoch).
		WithHint("Connect to a router: it knows which shard has the row.")
}

// diff compares a cluster map with the table, and returns the ownership records to log: the units that shard
// me has gained, and those that it has lost.
func (u *units) diff(m *cluster.Map, me cluster.ShardID) (own, lost record.Ownership) {
	own.Version, lost.Version = m.Ownership, m.Ownership
	own.Floor = hlc.Timestamp(m.Floor)
	consider := func(unit placement.Unit, o cluster.Owner) {
		have := u.state[unit]
		if o.Epoch <= have.Epoch {
			return
		}
		switch {
		case o.Shard == me:
			own.Units = append(own.Units, record.OwnedUnit{Unit: unit, Epoch: o.Epoch, State: record.UnitOwned})
		case have.Epoch > 0 && have.State != record.UnitGone:
			lost.Units = append(lost.Units, record.OwnedUnit{Unit: unit, Epoch: o.Epoch, State: record.UnitGone})
		}
	}
	for slot, o := range m.Slots {
		consider(placement.Unit{N: uint32(slot)}, o)
	}
	if len(u.unchanged) > 2*len(m.CellSets) { // most are of dropped tables
		clear(u.unchanged)
	}
	for table, set := range m.CellSets {
		if set.Equal(u.unchanged[table]) {
			continue
		}
		before := len(own.Units) + len(lost.Units)
		for _, c := range set.Cells {
			consider(placement.Unit{Space: table, N: c.Cell}, c.Owner)
		}
		if len(own.Units)+len(lost.Units) == before {
			u.unchanged[table] = set
		}
	}
	byUnit := func(a, b record.OwnedUnit) int {
		if a.Space != b.Space {
			return int(int64(a.Space) - int64(b.Space))
		}
		return int(int64(a.N) - int64(b.N))
	}
	slices.SortFunc(own.Units, byUnit)
	slices.SortFunc(lost.Units, byUnit)
	return own, lost
}

// ownedMeta is the prefix of the ownership table's meta keys: "own/", space u32 and unit u32, big-endian. The value
// is epoch u32 and the state. The key "own" alone holds the ownership version that was logged last.
const ownedMeta = "own/"

func ownedKey(unit placement.Unit) []byte {
	b := binary.BigEndian.AppendUint32([]byte(ownedMeta), unit.Space)
	return binary.BigEndian.AppendUint32(b, unit.N)
}

func ownedValue(x record.OwnedUnit) []byte {
	return append(binary.BigEndian.AppendUint32(nil, x.Epoch), byte(x.State))
}

func loadOwned(key, value []byte) (record.OwnedUnit, error) {
	if len(key) != len(ownedMeta)+8 || len(value) != 5 {
		return record.OwnedUnit{}, fmt.Errorf("an ownership row has %d+%d bytes", len(key), len(value))
	}
	k := key[len(ownedMeta):]
	return record.OwnedUnit{
		Unit:  placement.Unit{Space: binary.BigEndian.Uint32(k), N: binary.BigEndian.Uint32(k[4:])},
		Epoch: binary.BigEndian.Uint32(value), State: record.UnitState(value[4]),
	}, nil
}
