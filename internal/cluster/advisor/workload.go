package advisor

import (
	"slices"

	"github.com/heliosdb/helios/sql"
)

// sets is a union-find structure.
type sets[T comparable] map[T]T

func (s sets[T]) find(x T) T {
	for {
		up, ok := s[x]
		if !ok {
			return x
		}
		x = up
	}
}

func (s sets[T]) join(a, b T) {
	if a, b = s.find(a), s.find(b); a != b {
		s[a] = b
	}
}

// workload is the analyzed statements of a database, and its families: sets of columns that hold the
// same kind of value, such as a tenant's number.
type workload struct {
	d        *Database
	byTable  map[*table][]*statement
	families sets[*column]
	members  map[*column][]*column // by the representative of a family
}

func analyze(d *Database) *workload {
	w := &workload{d: d, byTable: map[*table][]*statement{}, families: sets[*column]{}, members: map[*column][]*column{}}
	names := map[string][]*table{}
	for _, t := range d.tables {
		names[t.name] = append(names[t.name], t)
	}
	for _, r := range d.references {
		w.relate(r.from, r.to)
	}
	for _, r := range d.statements {
		tree, err := sql.ParseOne(r.text)
		if err != nil { // cut off, or hidden from this role
			continue
		}
		s := &statement{calls: r.calls, equal: sets[term]{}}
		(&scope{s: s, names: names}).statement(tree)
		for _, u := range s.uses {
			if list := w.byTable[u.table]; len(list) == 0 || list[len(list)-1] != s {
				w.byTable[u.table] = append(list, s)
			}
		}
		for _, j := range s.joins {
			w.relate(j.from, j.to)
		}
	}
	w.relateAlike()
	for _, t := range d.tables {
		for _, c := range t.columns {
			w.members[w.families.find(c)] = append(w.members[w.families.find(c)], c)
		}
	}
	return w
}

func (w *workload) relate(a, b *column) {
	if a.typ == b.typ {
		w.families.join(a, b)
	}
}

// relateAlike finds the families that no foreign key or join declares. A column that begins the primary
// key of several tables is related to indexed columns of its name, and to those with as many values.
func (w *workload) relateAlike() {
	type trait struct {
		typ, name string
		distinct  float64
	}
	alike := map[trait][]*column{}
	for _, t := range w.d.tables {
		for _, c := range t.columns {
			sole := slices.Equal(t.primary, []*column{c})
			if c.leadsIndex && !sole {
				alike[trait{typ: c.typ, name: c.name}] = append(alike[trait{typ: c.typ, name: c.name}], c)
			}
			if c.leadsIndex && c.distinct > 0 && (sole || c.leadsKey() || len(t.primary) == 0) {
				alike[trait{typ: c.typ, distinct: c.distinct}] = append(alike[trait{typ: c.typ, distinct: c.distinct}], c)
			}
		}
	}
	for by, columns := range alike {
		leading := 0
		for _, c := range columns {
			leading += int(number(c.leadsKey()))
		}
		if leading >= 2 || by.name != "" && len(columns) >= 3 && !slices.ContainsFunc(columns, func(c *column) bool { return c.distinct > 0 && c.distinct < distinctMin }) {
			for _, c := range columns {
				w.relate(c, columns[0])
			}
		}
	}
}

func (w *workload) family(c *column) []*column { return w.members[w.families.find(c)] }

// tablesOf counts the tables of a column's family.
func (w *workload) tablesOf(c *column) (n int) {
	var last *table
	for _, m := range w.family(c) { // in the order of their tables
		if m.table != last {
			n, last = n+1, m.table
		}
	}
	return n
}

// leadsKeys reports whether a column's family begins some composite primary key.
func (w *workload) leadsKeys(c *column) bool {
	return slices.ContainsFunc(w.family(c), (*column).leadsKey)
}

func (w *workload) isReferenced(c *column) bool {
	return slices.ContainsFunc(w.d.references, func(r reference) bool { return r.to == c })
}

// parent returns the member of a column's family that is a whole primary key, or nil. Of several it
// prefers one that a foreign key refers to.
func (w *workload) parent(c *column) (found *column) {
	for _, m := range w.family(c) {
		if !slices.Equal(m.table.primary, []*column{m}) {
			continue
		}
		if w.isReferenced(m) {
			return m
		}
		if found == nil {
			found = m
		}
	}
	return found
}

// calls sums the executions of the statements that use a table and satisfy a condition, which may be nil.
func (w *workload) calls(t *table, where func(*statement) bool) (n float64) {
	for _, s := range w.byTable[t] {
		if where == nil || where(s) {
			n += s.calls
		}
	}
	return n
}

// share is calls as a fraction of all that use the table, or 0 if there are none.
func (w *workload) share(t *table, where func(*statement) bool) float64 {
	return w.calls(t, where) / max(w.calls(t, nil), 1)
}
