// Package advisor proposes placements for the tables of a database, from their keys, sizes and indexes
// and from the statements in pg_stat_statements. It reads these by SQL, so it works on Helios and on a
// PostgreSQL database that has yet to be migrated.
package advisor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql"
)

// Proposal is a better placement for one table.
type Proposal struct {
	Table   string // qualified and quoted
	Options string // as helios.alter_placement takes them
	Reason  string
	// Calls counts the recorded executions of statements that use the table. Now and Then are the shares
	// of them that ask one shard: as placed today, and after all proposals.
	Calls     float64
	Now, Then float64
}

// SQL returns the statement that carries out the proposal online.
func (p Proposal) SQL() string {
	return "CALL helios.alter_placement(" + sql.QuoteLiteral(p.Table) + ", " + sql.QuoteLiteral(p.Options) + ")"
}

// Thresholds of the advice.
const (
	gainMin        = 0.05    // of the share of one-shard statements that justifies a global index
	distinctMin    = 32      // values of a shard key that has no parent table
	nullsMax       = 0.1     // share of the rows that may have NULL as their shard key
	referenceRows  = 200_000 // at most, as is the next
	referenceBytes = 64 << 20
	referenceWrite = 0.01 // share of its statements that may write a reference table
	smallRows      = 10_000
	vectorRows     = 50_000 // from which a search of all shards costs more than routing
)

// placement is where a table's rows are.
type placement struct {
	strategy string
	key      []*column
}

// choice is a placement with its reason.
type choice struct {
	placement
	reason string
}

// Advise returns the proposals for a database. A table that is placed well gets none.
func Advise(d *Database) []Proposal {
	w := analyze(d)
	chosen := map[*table]choice{}
	for _, t := range d.tables {
		if c, ok := w.choose(t); ok && (c.strategy != t.placed.strategy || !slices.Equal(c.key, t.placed.key)) {
			chosen[t] = c
		}
	}
	now := func(t *table) placement { return t.placed }
	then := func(t *table) placement {
		if c, ok := chosen[t]; ok {
			return c.placement
		}
		return t.placed
	}
	var out []Proposal
	for _, t := range d.tables {
		c, ok := chosen[t]
		if !ok {
			continue
		}
		p := Proposal{Table: t.qualified(), Options: "strategy = " + sql.QuoteLiteral(c.strategy), Reason: c.reason, Calls: w.calls(t, nil)}
		if len(c.key) > 0 {
			p.Options += ", shard_key = " + sql.QuoteLiteral(sql.QuoteIdent(c.key[0].name))
			if parent := w.parent(c.key[0]); c.strategy == "hash" && parent != nil && parent.table != t && hashedBy(parent.table.placed, parent) && hashedBy(then(parent.table), parent) {
				p.Options += ", colocate_with = " + sql.QuoteLiteral(parent.table.qualified())
			}
		}
		p.Now = w.share(t, func(s *statement) bool { return s.asksOneShard(now) })
		p.Then = w.share(t, func(s *statement) bool { return s.asksOneShard(then) })
		if t.partitions == nil {
			out = append(out, p)
		}
		for _, part := range t.partitions { // only they have rows to place
			p.Table = part.qualified()
			out = append(out, p)
		}
	}
	return out
}

func hashedBy(p placement, c *column) bool {
	return p.strategy == "hash" && slices.Equal(p.key, []*column{c})
}

// choose returns the best placement of a table, if the evidence favours one.
func (w *workload) choose(t *table) (choice, bool) {
	if s := t.placed.strategy; s == "range" || s == "geo" { // retention and residency do not show in statements
		return choice{}, false
	}
	if t.placed.strategy == "auto" { // it is best off in its group, until Leave is asked
		return choice{}, false
	}
	if c, ok := w.byKey(t); ok && (t.vector == nil || t.rows < vectorRows || w.share(t, searchesAcross(t, c.key[0])) < 0.5) {
		return c, true
	}
	if t.vector != nil && t.rows >= vectorRows && (w.calls(t, nil) == 0 || w.share(t, searchesAcross(t, nil)) >= 0.5) {
		return choice{placement{"vector", []*column{t.vector}}, fmt.Sprintf(
			"It has %.0f rows and a vector index on %s. A nearest-neighbour search then asks only the shards near its vector.", t.rows, t.vector.name)}, true
	}
	if len(t.primary) == 1 && w.parent(t.primary[0]) == t.primary[0] && w.hasChildrenPlacedBy(t.primary[0]) {
		return choice{placement{"hash", t.primary}, "Other tables are placed by its primary key."}, true
	}
	return w.small(t)
}

func searchesAcross(t *table, key *column) func(*statement) bool {
	return func(s *statement) bool { return s.searches && !s.fixes(t, key) }
}

func (w *workload) hasChildrenPlacedBy(parent *column) bool {
	return slices.ContainsFunc(w.family(parent), func(c *column) bool {
		best, ok := w.byKey(c.table)
		return c.table != parent.table && ok && best.key[0] == c
	})
}

// byKey chooses a shard key of one column that related rows share.
func (w *workload) byKey(t *table) (choice, bool) {
	candidates := slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return !w.suits(c) })
	if len(candidates) == 0 {
		return choice{}, false
	}
	fixed := func(c *column) float64 { return w.share(t, func(s *statement) bool { return s.fixes(t, c) }) }
	rank := func(c *column) []float64 {
		leads := number(c.leadsKey()) // saves a global index, which is worth gainMin
		return []float64{float64(int(fixed(c)/gainMin)) + leads, leads, float64(w.tablesOf(c)), number(c.leadsIndex), number(c.inAllKeys())}
	}
	best := slices.MaxFunc(candidates, func(a, b *column) int { return slices.Compare(rank(a), rank(b)) })

	var reasons []string
	if w.calls(t, nil) > 0 {
		reasons = append(reasons, fmt.Sprintf("%.0f %% of its statements fix %s.", 100*fixed(best), best.name))
	}
	if best.leadsKey() {
		reasons = append(reasons, "Its primary key begins with "+best.name+".")
	}
	if parent := w.parent(best); parent != nil && parent.table != t && w.isReferenced(parent) {
		reasons = append(reasons, fmt.Sprintf("%d tables have that column, which is the primary key of %s.", w.tablesOf(best), parent.table.name))
	}
	if !best.inAllKeys() {
		reasons = append(reasons, "A unique key without "+best.name+" needs a global index.")
	}
	if best.distinct > 0 && best.distinct < distinctMin {
		reasons = append(reasons, fmt.Sprintf("It has only %.0f values now, so it uses at most that many shards.", best.distinct))
	}
	return choice{placement{"hash", []*column{best}}, cmp.Or(strings.Join(reasons, " "), "Related tables share "+best.name+".")}, true
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// suits reports whether a column can be the shard key of its table without harm to its statements.
func (w *workload) suits(c *column) bool {
	t, parent := c.table, w.parent(c)
	few := c.distinct > 0 && c.distinct < distinctMin
	if c.generated || c == t.vector || c.nulls > nullsMax || slices.Equal(t.primary, []*column{c}) || few && (parent == nil || !c.leadsKey() && w.tablesOf(c) < 3) {
		return false
	}
	// Related tables share the column, so a transaction that uses several of them stays on one shard.
	shared := w.tablesOf(c) >= 3 && (parent != nil || c.leadsIndex) && (c.leadsIndex || w.leadsKeys(c))
	if w.calls(t, nil) == 0 {
		return c.leadsKey() && w.tablesOf(c) > 1 || shared && (len(t.primary) == 0 || 2*w.tablesOf(c) > len(w.d.tables))
	}
	with := w.share(t, func(s *statement) bool { return s.fixes(t, c) })
	without := w.share(t, func(s *statement) bool { return len(t.primary) > 0 && s.fixes(t, t.primary...) || s.inserts == t })
	switch {
	case with < 0.5:
		return false
	case c.leadsKey():
		return with >= without && (w.tablesOf(c) > 1 || with > without)
	case shared && with >= without:
		return true
	}
	return with >= without+gainMin && (c.leadsIndex || parent != nil)
}

// small chooses between a copy on every shard and one shard, for a small table.
func (w *workload) small(t *table) (choice, bool) {
	if t.rows < 0 || t.rows > referenceRows || t.bytes > referenceBytes {
		return choice{}, false
	}
	calls, writes := w.calls(t, nil), w.share(t, func(s *statement) bool { return slices.Contains(s.writes, t) })
	byKey := w.share(t, func(s *statement) bool {
		return s.usesOnly(t) && len(t.primary) > 0 && s.fixes(t, t.primary...) || s.inserts == t
	})
	referenced := slices.ContainsFunc(w.d.references, func(r reference) bool { return r.to.table == t && r.from.table.rows >= 10*max(t.rows, 1) })
	switch {
	case calls == 0 && referenced && t.rows <= smallRows:
		return choice{placement{strategy: "reference"}, fmt.Sprintf(
			"It has %.0f rows, and much larger tables refer to it. With a copy on every shard, joins and foreign keys stay there. Each write goes to all shards.", t.rows)}, true
	case calls == 0:
	case writes <= referenceWrite && (referenced || byKey < 1-gainMin):
		return choice{placement{strategy: "reference"}, fmt.Sprintf(
			"It has %.0f rows, and %.1f %% of its statements write. With a copy on every shard, any one of them answers a read.", t.rows, 100*writes)}, true
	case writes > referenceWrite && t.rows <= smallRows && w.share(t, func(s *statement) bool { return s.usesOnly(t) }) > 0.9 && byKey <= 0.6 && calls >= 100:
		return choice{placement{strategy: "single"}, fmt.Sprintf(
			"It has %.0f rows and is written often, and %.0f %% of its statements ask every shard. One shard limits how far it can grow.", t.rows, 100*(1-byKey))}, true
	}
	return choice{}, false
}
