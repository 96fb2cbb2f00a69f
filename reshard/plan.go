package reshard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// UnitsPerMove bounds the units in one move. Small moves block writes to few rows for a short time, and large
// ones need fewer cutovers. Cut bounds their bytes.
const UnitsPerMove = 64

// Weights are the rows (or any measure of load) of a table's units; a missing unit
// counts as one.
type Weights map[Unit]int64

// Zones maps the units of geo-placed tables to their zones. A unit without a zone, or whose zone has no
// shard, may be stored anywhere.
type Zones map[Unit]string

// Plan returns the moves that spread the cluster's units over shards. Slots get exact quotas with the fewest
// moves. The units of each table are balanced by their weights, and those of a zone among that zone's shards.
// A unit moves only from a shard above its share to one below.
func Plan(m *cluster.Map, shards []hashring.Shard, weights Weights, zones Zones) ([]Move, error) {
	return plan(m, shards, Survey{Rows: weights, Zones: zones})
}

func plan(m *cluster.Map, shards []hashring.Shard, survey Survey) ([]Move, error) {
	if len(shards) == 0 {
		return nil, errors.New("a cluster needs at least one shard")
	}
	old := make([]cluster.ShardID, len(m.Slots))
	for i, o := range m.Slots {
		old[i] = o.Shard
	}
	_, slots, err := hashring.Plan(old, shards)
	if err != nil {
		return nil, fmt.Errorf("slots: %w", err)
	}
	moves := map[[2]cluster.ShardID][]Unit{}
	for _, s := range placeGroups(old, paired(slots), shards, survey.Groups) {
		pair := [2]cluster.ShardID{s.From, s.To}
		moves[pair] = append(moves[pair], Unit{N: uint32(s.Slot)})
	}
	tables := make([]uint32, 0, len(m.CellSets))
	for t := range m.CellSets {
		tables = append(tables, t)
	}
	slices.Sort(tables)
	for _, t := range tables {
		for _, p := range byZone(m, t, shards, survey.Zones) {
			planCells(t, p.cells, p.shards, survey, moves)
		}
	}
	return batches(moves), nil
}

// paired exchanges the targets among the slots that move, in place, so that each source sends to few targets. Every
// shard still gives and takes the same number of slots. Doubling n shards then needs n pairs of source and target,
// which all run at once, instead of n² small moves with a cutover each.
func paired(slots []hashring.Move) []hashring.Move {
	if !slices.ContainsFunc(slots, func(s hashring.Move) bool { return s.From != slots[0].From }) {
		return slots
	}
	var targets []cluster.ShardID
	for _, s := range slots {
		targets = append(targets, s.To)
	}
	slices.Sort(targets)
	slices.SortStableFunc(slots, func(a, b hashring.Move) int { return cmp.Compare(a.From, b.From) })
	for i := range slots {
		slots[i].To = targets[i]
	}
	return slots
}

// batches turns the units of each pair of source and target into moves of at most UnitsPerMove.
func batches(moves map[[2]cluster.ShardID][]Unit) []Move {
	var all []Move
	pairs := make([][2]cluster.ShardID, 0, len(moves))
	for p := range moves {
		pairs = append(pairs, p)
	}
	slices.SortFunc(pairs, func(a, b [2]cluster.ShardID) int { return cmp.Or(cmp.Compare(a[1], b[1]), cmp.Compare(a[0], b[0])) })
	for _, p := range pairs {
		for chunk := range slices.Chunk(moves[p], UnitsPerMove) {
			all = append(all, Move{ID: len(all) + 1, From: p[0], To: p[1], Units: chunk, State: Planned})
		}
	}
	return all
}

// part is some cells of a table, with the shards over which they are spread.
type part struct {
	cells  []cluster.CellOwner
	shards []hashring.Shard
}

// byZone groups a table's units by zone, each group with the shards that may store it.
func byZone(m *cluster.Map, table uint32, shards []hashring.Shard, zones Zones) []part {
	parts := map[string]part{"": {shards: shards}}
	for _, s := range shards {
		if known, _ := m.Shard(s.ID); known.Zone != "" && s.Weight > 0 {
			parts[known.Zone] = part{shards: append(parts[known.Zone].shards, s)}
		}
	}
	weighted := maps.Clone(parts)
	for _, s := range m.Shards { // residency outranks a weight of 0
		if _, ok := weighted[s.Zone]; !ok && s.Zone != "" && s.State == cluster.Active {
			parts[s.Zone] = part{shards: append(parts[s.Zone].shards, hashring.Shard{ID: s.ID, Weight: 1})}
		}
	}
	for _, c := range m.CellSets[table].Cells {
		zone := zones[Unit{Space: table, N: c.Cell}]
		if _, ok := parts[zone]; !ok {
			zone = ""
		}
		p := parts[zone]
		p.cells = append(p.cells, c)
		parts[zone] = p
	}
	var out []part
	for _, zone := range slices.Sorted(maps.Keys(parts)) {
		out = append(out, parts[zone])
	}
	return out
}

// planCells adds to moves the transfers that balance the units of one table. It repeatedly moves a unit from the
// shard most above its share to the one most below, as long as that narrows the gap between the two. It picks the
// heaviest such unit or, if cells have neighbours, the cell that is most strongly tied to the target relative to
// its own shard, so that searches still ask few shards.
func planCells(table uint32, cells []cluster.CellOwner, shards []hashring.Shard, survey Survey, moves map[[2]cluster.ShardID][]Unit) {
	weight := func(cell uint32) float64 { return float64(max(1, survey.Rows[Unit{Space: table, N: cell}])) }
	share, load := map[cluster.ShardID]float64{}, map[cluster.ShardID]float64{}
	var total, parts float64
	for _, s := range shards {
		parts += float64(s.Weight)
	}
	held := map[cluster.ShardID][]cluster.CellOwner{}
	for _, c := range cells {
		if cluster.IsBorder(c.Cell) && slices.ContainsFunc(shards, func(s hashring.Shard) bool { return s.ID == c.Shard && s.Weight > 0 }) {
			continue // boundary replicas are rebuilt for the new shards
		}
		total += weight(c.Cell)
		load[c.Shard] += weight(c.Cell)
		held[c.Shard] = append(held[c.Shard], c)
	}
	for _, s := range shards {
		share[s.ID] = total * float64(s.Weight) / parts
	}
	for id := range held {
		slices.SortFunc(held[id], func(a, b cluster.CellOwner) int {
			return cmp.Or(cmp.Compare(weight(b.Cell), weight(a.Cell)), cmp.Compare(a.Cell, b.Cell))
		})
	}
	ties := newTies(table, cells, survey.Neighbours)
	for {
		from, to := extremes(load, share, held, shards)
		cell, ok := takeCell(held[from], load[from]-share[from], share[to]-load[to], share[from] == 0, weight, ties.gain(to))
		if !ok || from == to {
			return
		}
		held[from] = slices.DeleteFunc(held[from], func(c cluster.CellOwner) bool { return c.Cell == cell })
		ties.move(cell, to)
		load[from] -= weight(cell)
		load[to] += weight(cell)
		pair := [2]cluster.ShardID{from, to}
		moves[pair] = append(moves[pair], Unit{Space: table, N: cell})
	}
}

// extremes returns the source and the target of the next transfer. from is a shard that has units but no share, if
// there is one, and otherwise the shard most above its share. to is the shard most below its share.
func extremes(load, share map[cluster.ShardID]float64, held map[cluster.ShardID][]cluster.CellOwner, shards []hashring.Shard) (from, to cluster.ShardID) {
	over := func(id cluster.ShardID) float64 { return load[id] - share[id] }
	to = shards[0].ID
	for _, s := range shards {
		if s.Weight > 0 && (share[to] == 0 || over(s.ID) < over(to)) {
			to = s.ID
		}
	}
	ids := slices.Sorted(maps.Keys(held))
	if i := slices.IndexFunc(ids, func(id cluster.ShardID) bool { return share[id] == 0 && len(held[id]) > 0 }); i >= 0 {
		return ids[i], to
	}
	from = to
	for _, id := range ids {
		if over(id) > over(from) {
			from = id
		}
	}
	return from, to
}

// takeCell picks the unit to move among held, the source's units, heaviest first. excess is the source's load above
// its share, and deficit the target's below. A unit qualifies if it weighs less than their sum, so that its move
// narrows the gap, or if empty is set because the source must be emptied. Of those it returns the one with the
// greatest gain, or the heaviest if gain is nil.
func takeCell(held []cluster.CellOwner, excess, deficit float64, empty bool, weight, gain func(uint32) float64) (best uint32, ok bool) {
	most := 0.0
	for _, c := range held {
		if !empty && weight(c.Cell) >= excess+deficit {
			continue
		}
		if gain == nil {
			return c.Cell, true
		}
		if g := gain(c.Cell); !ok || g > most {
			best, most, ok = c.Cell, g, true
		}
	}
	return best, ok
}

// ties is the weighted graph of a table's neighbouring cells, with their owners as planned so far.
type ties struct {
	of    map[uint32][]tie // in both directions
	owner map[uint32]cluster.ShardID
}

type tie struct {
	cell     uint32
	strength float64
}

// newTies builds the graph of a table's cells. It returns nil if they have no neighbours.
func newTies(table uint32, cells []cluster.CellOwner, neighbours map[Unit][]uint32) *ties {
	t := &ties{map[uint32][]tie{}, map[uint32]cluster.ShardID{}}
	for _, c := range cells {
		for rank, other := range neighbours[Unit{Space: table, N: c.Cell}] {
			strength := 1 / float64(rank+2)
			t.of[c.Cell], t.of[other] = append(t.of[c.Cell], tie{other, strength}), append(t.of[other], tie{c.Cell, strength})
		}
		t.owner[c.Cell] = c.Shard
	}
	if len(t.of) == 0 {
		return nil
	}
	return t
}

// gain returns a function that scores a cell's move to a shard: the strength of its ties to that shard, minus
// that of its ties to its current one. It returns nil if t is nil.
func (t *ties) gain(to cluster.ShardID) func(uint32) float64 {
	if t == nil {
		return nil
	}
	return func(cell uint32) (sum float64) {
		for _, x := range t.of[cell] {
			switch t.owner[x.cell] {
			case to:
				sum += x.strength
			case t.owner[cell]:
				sum -= x.strength
			}
		}
		return sum
	}
}

func (t *ties) move(cell uint32, to cluster.ShardID) {
	if t != nil {
		t.owner[cell] = to
	}
}
