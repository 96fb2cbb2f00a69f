// Package tenancy finds the tables that hold a tenant's rows, for the commands that export or restore one tenant.
//
// A tenant is a value of the shard key in one colocation group. Tables join a group by the type of their key alone, so a
// table of products by number is colocated with the tenants by number. A table that is hashed by its whole primary key
// therefore counts only if its options say so, or if a foreign key connects that key with another table's tenant. A
// partitioned table counts as one, with all its partitions, however each is placed.
package tenancy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Choice names a tenant, and adjusts its tables. Tables are named by SQL's rules.
type Choice struct {
	Value         string   // of the shard key, in its text form
	ColocatedWith []string // tables that count, with their groups; needed if the database has several
	Exclude       []string
}

// Table is a table with rows of tenants.
type Table struct {
	pgclient.Name
	Column  string // that has the tenant
	Columns []string
}

// Set is the tables of one tenant.
type Set struct {
	Value  string
	Tables []Table      // referenced tables first
	Keys   []ForeignKey // from or to one of them
	// LeftOut has a sentence for each kind of table that looks as if it had the tenant's rows, and is not among Tables.
	LeftOut []string
}

// Is returns the SQL condition that a column, under an alias, has the tenant.
func (s *Set) Is(alias, column string) string {
	return alias + "." + sql.QuoteIdent(column) + " = " + sql.QuoteLiteral(s.Value)
}

// Rows returns the text after FROM that selects the tenant's rows of a table, under the alias t.
func (s *Set) Rows(t Table) string { return t.String() + " t WHERE " + s.Is("t", t.Column) }

// Table returns the table of a name, if it is in the set.
func (s *Set) Table(name pgclient.Name) (Table, bool) {
	if i := slices.IndexFunc(s.Tables, func(t Table) bool { return t.Name == name }); i >= 0 {
		return s.Tables[i], true
	}
	return Table{}, false
}

// Find returns a tenant's tables in the database of a session.
func Find(ctx context.Context, c *pgclient.Conn, choice Choice) (*Set, error) {
	d, err := readDatabase(ctx, c)
	if err != nil {
		return nil, err
	}
	named, err := d.resolve(ctx, c, "--colocated-with", choice.ColocatedWith)
	if err != nil {
		return nil, err
	}
	excluded, err := d.resolve(ctx, c, "--exclude", choice.Exclude)
	if err != nil {
		return nil, err
	}
	candidates := slices.DeleteFunc(slices.Clone(d.roots), func(r *root) bool { return slices.Contains(excluded, r) })
	members, err := d.members(candidates, named)
	if err != nil {
		return nil, err
	}
	s := &Set{Value: choice.Value, LeftOut: leftOut(candidates, members)}
	for _, r := range d.parentsFirst(members) {
		s.Tables = append(s.Tables, Table{r.name, r.key, r.columns})
	}
	for _, k := range d.keys {
		_, from := s.Table(k.From.Root)
		if _, to := s.Table(k.To.Root); from || to {
			s.Keys = append(s.Keys, k)
		}
	}
	return s, nil
}

// members returns those of some tables that have the tenant's rows.
func (d *database) members(candidates, named []*root) (members []*root, _ error) {
	for _, r := range named {
		if r.key == "" {
			return nil, fmt.Errorf("--colocated-with: table %s is not hashed by one column", r.name)
		}
	}
	for _, r := range candidates {
		inGroup := len(named) == 0 || slices.ContainsFunc(named, r.isColocated)
		if r.ambiguous {
			return nil, fmt.Errorf("the partitions of %s have different shard keys, of which none is the table's: --exclude it", r.name)
		}
		if r.key != "" && inGroup && (!r.incidental || slices.Contains(named, r)) {
			members = append(members, r)
		}
	}
	for i := 0; i < len(members); i++ {
		for _, r := range candidates {
			if r.key != "" && !slices.Contains(members, r) && d.connects(members[i], r) {
				members = append(members, r)
			}
		}
	}
	if len(members) == 0 {
		return nil, errors.New("no table has a tenant as its shard key: see helios.tables, or name one with --colocated-with")
	}
	if i := slices.IndexFunc(members, func(r *root) bool { return !r.isColocated(members[0]) }); i >= 0 && len(named) == 0 {
		return nil, fmt.Errorf("%s and %s are not colocated: name a table of the tenant with --colocated-with", members[0].name, members[i].name)
	}
	return members, d.checkOneMeaning(members, named)
}

// checkOneMeaning refuses tables whose shard keys have nothing in common but their type, unless each kind is named.
func (d *database) checkOneMeaning(members, named []*root) error {
	kinds := slices.DeleteFunc(d.kinds(members), func(kind []*root) bool {
		return !slices.ContainsFunc(kind, func(r *root) bool { return !r.incidental })
	})
	for i, kind := range kinds {
		if len(kinds) == 1 || slices.ContainsFunc(kind, func(r *root) bool { return slices.Contains(named, r) }) {
			continue
		}
		a, b := kind[0], kinds[(i+1)%len(kinds)][0]
		return fmt.Errorf("the shard keys of %s (%s) and %s (%s) may mean different things: "+
			"name each table whose key is the tenant with --colocated-with, and --exclude the others", a.name, a.key, b.name, b.key)
	}
	return nil
}

// kinds divides tables into sets whose shard keys share a name or are linked by foreign keys. The name of a whole primary key,
// such as id, says nothing.
func (d *database) kinds(tables []*root) (kinds [][]*root) {
	for rest := slices.Clone(tables); len(rest) > 0; {
		kind := []*root{rest[0]}
		rest = rest[1:]
		for i := 0; i < len(kind); i++ {
			rest = slices.DeleteFunc(rest, func(r *root) bool {
				alike := r.key == kind[i].key && (!r.wholeKey || !kind[i].wholeKey) || d.connects(kind[i], r)
				if alike {
					kind = append(kind, r)
				}
				return alike
			})
		}
		kinds = append(kinds, kind)
	}
	return kinds
}

// connects reports whether a foreign key equates the shard keys of two tables.
func (d *database) connects(a, b *root) bool {
	links := func(k ForeignKey, from, to *root) bool {
		return k.From.Root == from.name && k.To.Root == to.name && k.Referencing(to.key) == from.key
	}
	return slices.ContainsFunc(d.keys, func(k ForeignKey) bool { return links(k, a, b) || links(k, b, a) })
}

// parentsFirst orders tables so that each follows those that it references, as far as cycles allow.
func (d *database) parentsFirst(tables []*root) (ordered []*root) {
	seen := map[*root]bool{}
	var visit func(*root)
	visit = func(r *root) {
		if seen[r] || !slices.Contains(tables, r) {
			return
		}
		seen[r] = true
		for _, k := range d.keys {
			if k.From.Root == r.name {
				visit(d.byName[k.To.Root])
			}
		}
		ordered = append(ordered, r)
	}
	for _, r := range d.roots {
		visit(r)
	}
	return ordered
}

func leftOut(candidates, members []*root) (sentences []string) {
	var alike, incidental []string
	for _, r := range candidates {
		hasColumn := func(m *root) bool { return !m.wholeKey && slices.Contains(r.columns, m.key) }
		switch {
		case slices.Contains(members, r):
		case r.key != "" && slices.ContainsFunc(members, r.isColocated):
			incidental = append(incidental, r.name.String())
		case slices.ContainsFunc(members, hasColumn):
			alike = append(alike, r.name.String())
		}
	}
	if incidental != nil {
		sentences = append(sentences, "left out, because nothing says that their primary key is a tenant (--colocated-with adds one): "+
			strings.Join(incidental, ", "))
	}
	if alike != nil {
		sentences = append(sentences, "left out, because they have the tenant's column but are not colocated "+
			"(make that column their shard key): "+strings.Join(alike, ", "))
	}
	return sentences
}
