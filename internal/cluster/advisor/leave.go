package advisor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/sql"
)

// Move gives a table that leaves its group a placement.
type Move struct {
	Table    sql.Name // with its schema
	Strategy string
	Options  string // as helios.alter_placement takes them
	Reason   string
}

// Plan answers which tables leave their group together, and where they go.
type Plan struct {
	w *workload
	// grouped reports whether a table is still in a group that it may leave.
	grouped func(sql.Name) bool
	left    map[*table]bool
}

// NewPlan analyzes a database. grouped reports whether a table may leave; others get no Move.
func NewPlan(d *Database, grouped func(table sql.Name) bool) *Plan {
	return &Plan{w: analyze(d), grouped: grouped, left: map[*table]bool{}}
}

// Larger returns the tables that have at least so many bytes, the largest first.
func (p *Plan) Larger(bytes int64) (names []sql.Name) {
	tables := slices.DeleteFunc(slices.Clone(p.w.d.tables), func(t *table) bool { return t.bytes < float64(bytes) })
	slices.SortStableFunc(tables, func(a, b *table) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, t := range tables {
		names = append(names, t.id())
	}
	return names
}

func (t *table) id() sql.Name { return sql.Name{t.schema, t.name} }

func (p *Plan) find(name sql.Name) *table {
	if i := slices.IndexFunc(p.w.d.tables, func(t *table) bool { return slices.Equal(t.id(), name) }); i >= 0 {
		return p.w.d.tables[i]
	}
	return nil
}

// Read reports whether a recorded statement that writes nothing uses a table.
func (p *Plan) Read(name sql.Name) bool { return p.w.calls(p.find(name), reads) > 0 }

func reads(s *statement) bool { return len(s.writes) == 0 }

func (p *Plan) mayLeave(t *table) bool { return t != nil && !p.left[t] && p.grouped(t.id()) }

// Leave returns the moves that spread a table, in the order in which to make them: its small parents that
// become reference tables, the table itself, and the children that share its key. No table is moved twice
// by one Plan.
func (p *Plan) Leave(name sql.Name) []Move {
	t := p.find(name)
	if !p.mayLeave(t) {
		return nil
	}
	spread, choices := []*table{t}, map[*table]choice{t: p.w.spread(t)}
	p.left[t] = true
	for i := 0; i < len(spread); i++ {
		for _, r := range p.w.d.references {
			child := r.from.table
			if c, ok := p.follows(r, choices[spread[i]]); ok && r.to.table == spread[i] && p.mayLeave(child) {
				spread, choices[child], p.left[child] = append(spread, child), c, true
			}
		}
	}
	var moves []Move
	for _, x := range spread {
		moves = append(moves, p.references(x, t)...)
	}
	for _, x := range spread {
		moves = append(moves, moveOf(x, choices[x]))
	}
	return moves
}

func moveOf(t *table, c choice) Move {
	m := Move{Table: t.id(), Strategy: c.strategy, Options: "strategy = " + sql.QuoteLiteral(c.strategy), Reason: c.reason}
	if len(c.key) == 1 { // a primary key of several columns is the default
		m.Options += ", shard_key = " + sql.QuoteLiteral(sql.QuoteIdent(c.key[0].name))
	}
	if c.strategy == "vector" {
		m.Options += ", metric = " + sql.QuoteLiteral(t.metric)
	}
	return m
}

// spread chooses the placement of a table that must be spread. Writes do not count against placement by
// vector, because a table is largely written while it grows.
func (w *workload) spread(t *table) choice {
	c, keyed := w.byKey(t)
	if t.vector != nil && t.metric != "" {
		var key *column
		if keyed {
			key = c.key[0]
		}
		all := w.calls(t, reads)
		across := w.calls(t, func(s *statement) bool { return reads(s) && searchesAcross(t, key)(s) })
		if all == 0 && !keyed || all > 0 && 2*across >= all {
			return choice{placement{"vector", []*column{t.vector}}, fmt.Sprintf(
				"It has a vector index on %s. A nearest-neighbour search then asks only the shards near its vector.", t.vector.name)}
		}
	}
	if keyed {
		return c
	}
	key := t.primary
	if len(key) == 1 && key[0].generated {
		key = nil
	}
	return choice{placement{"hash", key}, "No other column is a better shard key than its primary key."}
}

// follows returns the placement by which the table of a foreign key shares the shard key of its parent.
// A table that is better off on one shard, like a queue, does not follow.
func (p *Plan) follows(r reference, parent choice) (choice, bool) {
	child, w := r.from.table, p.w
	if small, ok := w.small(child); parent.strategy != "hash" || len(parent.key) != 1 || ok && small.strategy == "single" {
		return choice{}, false
	}
	own := w.spread(child)
	// A foreign key that includes a tenant says enough, however little is known of the child's statements.
	if key := parent.key[0]; own.strategy == "hash" && r.to == key && !slices.Equal(key.table.primary, parent.key) && !r.from.generated && r.from.nulls <= nullsMax {
		own.key = []*column{r.from}
	}
	if own.strategy != "hash" || len(own.key) != 1 || w.families.find(own.key[0]) != w.families.find(parent.key[0]) {
		return choice{}, false
	}
	own.reason = fmt.Sprintf("It refers to %s, and shares its shard key.", r.to.table.name)
	return own, true
}

// references returns the moves of the small, rarely written parents of a table, and of theirs. large is the
// table that has caused the moves.
func (p *Plan) references(child, large *table) (moves []Move) {
	for _, r := range p.w.d.references {
		t, w := r.to.table, p.w
		if r.from.table != child || !p.mayLeave(t) || t.rows > min(referenceRows, large.rows/10) || t.bytes > referenceBytes {
			continue
		}
		// Each write of the child reads the parent, for its foreign key.
		if writes := w.calls(t, func(s *statement) bool { return slices.Contains(s.writes, t) }); writes > referenceWrite*(w.calls(t, nil)+w.calls(child, nil)) {
			continue
		}
		p.left[t] = true
		moves = append(append(moves, p.references(t, large)...), moveOf(t, choice{placement{strategy: "reference"}, fmt.Sprintf(
			"It is small and rarely written, and %s refers to it. With a copy on every shard, joins and foreign keys stay there.", child.name)}))
	}
	return moves
}
