package depend

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Users are the texts that a change concerns, bound before it.
type Users struct {
	graph *Graph
	texts [][]*Bound // each in the spellings to try, the stored one first
	// relations are those whose columns change, as they were; nil if only names of other objects do.
	relations map[types.OID]*catalog.Relation
	change    ColumnChange
}

// Users returns the texts that name some definitions or their parts, before these are renamed or moved.
func (g *Graph) Users(definitions ...Object) *Users {
	u := &Users{graph: g}
	for _, b := range g.bindNear(definitions) {
		u.texts = append(u.texts, []*Bound{b})
	}
	return u
}

// bindNear binds the texts that refer to some definitions or their parts.
func (g *Graph) bindNear(definitions []Object) (found []*Bound) {
	wanted, seen := map[Object]bool{}, map[Object]bool{}
	for _, o := range definitions {
		wanted[o] = true
	}
	for _, o := range definitions {
		for _, candidate := range g.textCandidates(o) {
			if seen[candidate] {
				continue
			}
			seen[candidate] = true
			for _, t := range Texts(g.cat, candidate) {
				if b := g.Bind(t); slices.ContainsFunc(b.References, func(r Reference) bool { return wanted[r.To.Definition()] }) {
					found = append(found, b)
				}
			}
		}
	}
	return found
}

// textCandidates is candidates without some whose texts cannot have a reference.
func (g *Graph) textCandidates(o Object) []Object {
	switch name := Name(g.cat, o); {
	case name != nil && o.Kind >= Enum:
		return g.neighbours(o, name)
	case name != nil && o.Kind == Extension: // the names of its members never change
		return g.scan(func(d Object) bool { return g.contains(d, name[0]+".") })
	}
	return g.candidates(o)
}

// ColumnChange says what happens to the columns of a relation.
type ColumnChange struct {
	Renamed string // the column that gets another name; empty if columns are added or dropped
}

// ColumnUsers returns the texts that may mean something else when the columns of some relations change.
func (g *Graph) ColumnUsers(change ColumnChange, relations ...*catalog.Relation) *Users {
	u := &Users{graph: g, relations: map[types.OID]*catalog.Relation{}, change: change}
	var definitions []Object
	for _, r := range relations {
		u.relations[r.OID], definitions = r, append(definitions, Of(Relation, r.OID))
	}
	for _, b := range g.bindNear(definitions) {
		u.texts = append(u.texts, u.spellings(b))
	}
	return u
}

// spellings returns a text, followed by the more explicit forms of it that may survive the change of columns.
func (u *Users) spellings(b *Bound) []*Bound {
	g, spellings := u.graph, []*Bound{b}
	add := func(t Text) Text {
		if !t.equal(spellings[len(spellings)-1].Text) {
			if next := g.Bind(t); next.Err == nil {
				spellings = append(spellings, next)
			}
		}
		return spellings[len(spellings)-1].Text
	}
	switch {
	case b.Err != nil:
	case u.change.Renamed != "" && !u.usesWholeRow(b): // its fields would keep their old names
		add(g.aliased(add(g.spelledOut(b.Text)), u.relations))
	default:
		add(g.spelledOut(b.Text))
	}
	return spellings
}

// usesWholeRow reports whether a text uses a whole row of one of the relations whose columns change.
func (u *Users) usesWholeRow(b *Bound) bool {
	for table, r := range b.Meanings.Trace.Tables {
		if r == nil || u.relations[r.OID] == nil {
			continue
		}
		item := r.Name
		if table.Alias != nil {
			item = table.Alias.Name
		}
		isRow := func(ref Reference) bool {
			return ref.use != nil && ref.use.Whole && cmp.Or(ref.use.Of, ref.use.Name) == item
		}
		if slices.ContainsFunc(b.References, isRow) {
			return true
		}
	}
	return false
}

// Revision is a text that has been rewritten.
type Revision struct {
	Text

	meaning []columnMeaning // that it must have
}

// Follow rewrites the texts for the catalog of an edit, which has the change, and returns those that it has
// stored. It returns 0A000 if a text that was valid cannot keep its meaning.
func (u *Users) Follow(edit *catalog.Edit) (stored []Revision, err error) {
	cat := edit.Catalog()
	type choice struct {
		original  *Bound
		revisions []Revision
	}
	var pending []choice
	for _, spellings := range u.texts {
		c := choice{original: spellings[0]}
		if now, ok := c.original.In(cat); !ok || now.SQL != c.original.SQL { // the change has removed or replaced it
			continue
		}
		if c.revisions, err = u.revisions(cat, spellings); err != nil {
			return nil, err
		}
		if len(c.revisions) > 0 && !c.revisions[0].equal(c.original.Text) { // texts that use this one can then be bound
			if err := Store(edit, c.revisions[0].Text); err != nil {
				return nil, err
			}
		}
		pending = append(pending, c)
	}
	for before := 0; len(pending) != before; { // a text that fails may do so because of another
		before = len(pending)
		pending = slices.DeleteFunc(pending, func(c choice) bool {
			r, ok := find(c.revisions, func(r Revision) bool { return c.original.Err != nil || u.holds(cat, r, c.original) })
			if now, _ := r.In(cat); ok && !now.equal(r.Text) {
				err = cmp.Or(err, Store(edit, r.Text))
			}
			if ok && !r.equal(c.original.Text) {
				stored = append(stored, r)
			}
			return ok
		})
	}
	if err = cmp.Or(u.graph.Err(), err); err == nil && len(pending) > 0 {
		what := Describe(cat, nil, pending[0].original.Owner)
		err = types.Errorf("0A000", "%s would no longer mean the same", what).WithHint("Drop it, and create it again afterwards.")
	}
	return stored, err
}

// revisions rewrites each spelling of a text, and leaves out those that cannot be rewritten.
func (u *Users) revisions(cat *catalog.Catalog, spellings []*Bound) (revisions []Revision, err error) {
	for _, b := range spellings {
		if b.Trees == nil {
			continue
		}
		r, ok, err := u.rewrite(cat, b)
		if err != nil {
			return nil, err
		}
		if ok || b.Err != nil {
			revisions = append(revisions, r)
		}
	}
	return revisions, nil
}

// nameNow returns the name that the object of a reference has after the change, or nil.
func (u *Users) nameNow(cat *catalog.Catalog, ref Reference) sql.Name {
	if ref.To.Kind != Column || u.change.Renamed != "" {
		return Name(cat, ref.To)
	}
	return ref.name // the number of a composite type's attribute changes when another is dropped
}

// rewrite writes the new names into the trees of a text. ok is false if it has a name that it cannot change.
func (u *Users) rewrite(cat *catalog.Catalog, b *Bound) (r Revision, ok bool, err error) {
	results, aliases, unchanged := resultNames(b), functionAliases(b), b.Printed()
	var renamed []Reference
	ok = true
	for _, ref := range b.References {
		now := ref.name
		if now != nil {
			now = u.nameNow(cat, ref)
		}
		if ref.use != nil && !ref.use.open {
			r.meaning = append(r.meaning, meaningOf(ref, now))
		}
		if now == nil || slices.Equal(now, ref.name) {
			continue
		}
		if ref.write != nil {
			ref.write(slices.Clone(now), cat)
			renamed = append(renamed, ref)
		} else if ref.use != nil && ref.use.fixed && !ref.use.open {
			ok = false
		}
	}
	for target, name := range results {
		if sql.TargetName(target.Expr) != name {
			target.Alias = name
		}
	}
	for item, name := range aliases {
		if sql.TargetName(item.Funcs[0]) != name {
			item.Alias = &sql.Alias{Name: name}
		}
	}
	u.adjustAliases(cat, b)
	for _, ref := range renamed {
		if ref.call != nil {
			if _, err := b.Meanings.Hold(ref.call, cat); err != nil {
				return r, false, Overloaded(err, Describe(cat, nil, b.Owner))
			}
		}
	}
	if r.Text = b.Printed(); r.equal(unchanged) { // an earlier release may have printed it differently
		r.Text = b.Text
	}
	return r, ok, nil
}

// Overloaded completes the error for a call in a stored text that cannot keep its routine.
func Overloaded(err error, user string) error {
	return types.AsError(err).WithDetail("%s depends on it.", user).WithHint("Choose another name or other parameter types.")
}

// adjustAliases takes dropped columns out of the lists behind the aliases of tables, and gives a new column
// another name there if the list has its own.
func (u *Users) adjustAliases(cat *catalog.Catalog, b *Bound) {
	for _, t := range nodesOf[*sql.Table](b.Trees) {
		before := b.Meanings.Trace.Tables[t]
		if before == nil || u.relations[before.OID] == nil || len(aliasColumns(t)) == 0 {
			continue
		}
		now, _ := cat.ByOID(before.OID)
		added := now.Visible()[min(len(before.Visible()), len(now.Visible())):]
		lost := slices.ContainsFunc(before.Visible(), func(c *catalog.Column) bool { return now.Columns[c.Num-1].Dropped })
		taken := func(c *catalog.Column) bool { return slices.Contains(t.Alias.Columns, c.Name) }
		if !lost && (t.Known != nil || !slices.ContainsFunc(added, taken)) { // a view does not see new columns
			continue
		}
		listColumns(t, before, now)
		for _, c := range added {
			name := c.Name
			for slices.Contains(t.Alias.Columns, name) {
				name = "_" + name
			}
			t.Alias.Columns = append(t.Alias.Columns, name)
		}
	}
}

// columnMeaning is what a name of a column must resolve to before and after a change.
type columnMeaning struct {
	relation        types.OID // 0 unless it is a column of one
	item, name      string
	whole, variable bool
}

func meaningOf(ref Reference, name sql.Name) columnMeaning {
	m := columnMeaning{ref.To.OID, ref.use.Of, ref.use.Name, ref.use.Whole, ref.use.Variable}
	if ref.To.Kind == Column {
		m.name = strings.Join(name, "")
	}
	return m
}

// holds reports whether a revision binds, and whether its names then mean the columns that they meant.
func (u *Users) holds(cat *catalog.Catalog, r Revision, original *Bound) bool {
	if u.relations == nil && r.equal(original.Text) {
		return true // Broken looks at it
	}
	t, _ := r.In(cat)
	t.SQL, t.known = r.SQL, r.known
	b := u.graph.on(cat).Bind(t)
	if b.Err != nil || u.relations == nil {
		return b.Err == nil || b.failsWhenRun()
	}
	var meaning []columnMeaning
	for _, ref := range b.References {
		if ref.use != nil && !ref.use.open {
			meaning = append(meaning, meaningOf(ref, ref.name))
		}
	}
	return slices.Equal(meaning, r.meaning)
}
