package binder

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Permission is what a statement needs of one relation that it names, or that a view in it
// names. It is collected when the statement is bound and checked when it runs.
type Permission struct {
	Rel *catalog.Relation
	// As is the role that needs it: the owner of the view that names the relation; 0 is
	// whoever runs the statement.
	As types.OID
	// Letters are the privileges in letters of aclitem; of SELECT, INSERT and UPDATE those on
	// the columns below are enough, and with none below that on any column.
	Letters string
	// Indirect reports that a view, a policy or an inlined function names the relation.
	Indirect bool

	read, inserted, updated numSet
	secured                 bool // the plan applies the table's policies
	private                 bool // it belongs to one reference
}

// numSet is a set of column numbers; system columns are in it as 0, which no list of a
// column covers.
type numSet map[int16]bool

// Permitted holds that a role may run a statement: 42501 if not. The catalog is the one that
// the statement was bound in.
func Permitted(cat *catalog.Catalog, role types.OID, permissions []*Permission) error {
	for _, p := range permissions {
		if as := p.As; as != 0 && !p.granted(cat, as) || as == 0 && !p.granted(cat, role) {
			return Denied(p.Rel)
		}
		if err := CheckRowSecurity(cat, cmp.Or(p.As, role), p.Rel); err != nil && !p.secured {
			return err
		}
	}
	return nil
}

// CheckRowSecurity refuses a role that row security restricts, as PostgreSQL does with row_security off.
func CheckRowSecurity(cat *catalog.Catalog, role types.OID, rel *catalog.Relation) error {
	if !cat.RowSecurityApplies(role, rel) {
		return nil
	}
	return types.Errorf("42501", "query would be affected by row-level security policy for table %q", rel.Name).
		WithHint("With row_security off, use a role that has BYPASSRLS, or the owner of a table without FORCE ROW LEVEL SECURITY.")
}

// Denied is the error for a relation that the privileges do not reach.
func Denied(rel *catalog.Relation) error {
	kind := "table"
	switch rel.Kind {
	case catalog.KindView:
		kind = "view"
	case catalog.KindSequence:
		kind = "sequence"
	}
	return types.Errorf("42501", "permission denied for %s %s", kind, rel.Name)
}

func (p *Permission) granted(cat *catalog.Catalog, role types.OID) bool {
	have, _ := cat.Privileges(role, cat.Access(p.Rel))
	for i := range len(p.Letters) {
		if letter := p.Letters[i]; strings.IndexByte(have, letter) < 0 && !p.onColumns(cat, role, letter) {
			return false
		}
	}
	return true
}

// onColumns tells whether the columns' own lists grant what the relation's does not.
func (p *Permission) onColumns(cat *catalog.Catalog, role types.OID, letter byte) bool {
	set, ok := map[byte]numSet{'r': p.read, 'a': p.inserted, 'w': p.updated}[letter]
	if !ok || set[0] {
		return false
	}
	for i := range p.Rel.Columns {
		c := &p.Rel.Columns[i]
		if c.Dropped || len(set) > 0 && !set[c.Num] {
			continue
		}
		if has := cat.MayColumn(role, p.Rel, c, string(letter)); has != (len(set) > 0) {
			return has // one of those needed is missing, or any one was wanted
		}
	}
	return len(set) > 0
}

// needs notes that the statement needs privileges on a relation, for whoever is asked now.
func (b *binder) needs(rel *catalog.Relation, letters string) *Permission {
	i := slices.IndexFunc(b.permissions, func(p *Permission) bool { return p.Rel == rel && p.As == b.as && !p.private })
	if i < 0 {
		i = len(b.permissions)
		b.permissions = append(b.permissions, &Permission{Rel: rel, As: b.as})
	}
	p := b.permissions[i]
	p.add(letters)
	p.Indirect = p.Indirect || b.as != 0 || b.indirect()
	return p
}

// indirect reports whether a view, a policy or the body of a function is being bound.
func (b *binder) indirect() bool { return b.viewed > 0 || len(b.inlining) > 0 }

// Secured reports whether the plan applies the table's policies.
func (p *Permission) Secured() bool { return p.secured }

// readsAs gives the role that a view reads its relations in the name of, as Permission.As says it.
func readsAs(view *catalog.Relation) types.OID {
	if view.SecurityInvoker() {
		return 0 // also where a view of another owner reads this one
	}
	return view.Owner
}

func (p *Permission) add(letters string) {
	if !strings.Contains(p.Letters, letters) {
		p.Letters += letters
	}
}

// NeedsColumn reports whether permissions include that to read a column of a relation.
func NeedsColumn(permissions []*Permission, rel types.OID, column int16) bool {
	return slices.ContainsFunc(permissions, func(p *Permission) bool { return p.Rel.OID == rel && p.read[column] })
}

func (p *Permission) reads(num int16) {
	p.add("r")
	mark(&p.read, max(num, 0))
}

func mark(set *numSet, num int16) {
	if *set == nil {
		*set = numSet{}
	}
	(*set)[num] = true
}

// asked makes the columns of a scope with one table ask for the privilege to read them.
func (s *scope) asked(p *Permission) *scope {
	t := s.tables[0]
	for i := range t.cols {
		t.cols[i].asks = p
	}
	for name, c := range t.system {
		c.asks = p
		t.system[name] = c
	}
	for i := range s.visible {
		s.visible[i].asks = p
	}
	return s
}

// read notes that the statement reads a column, or a whole row.
func (c *scopeCol) read() {
	if c.asks != nil {
		c.asks.reads(c.from.Num)
	}
	for i := range c.row {
		c.row[i].read()
	}
}
