package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// Collation is what CREATE COLLATION said. Columns, indexes and stored expressions refer to it by its
// name without the schema, so all collations of one name in a database have the same Order.
type Collation struct {
	OID      types.OID       `json:"oid"`
	Schema   types.OID       `json:"schema"`
	Name     string          `json:"name"`
	Owner    types.OID       `json:"owner"`
	Provider byte            `json:"provider"`
	Locale   string          `json:"locale"`
	Ctype    string          `json:"ctype,omitempty"`
	Order    collation.Order `json:"order"`
	Comment  string          `json:"comment,omitempty"`
}

// Locale is what CREATE DATABASE said of it. The zero Locale is C.
type Locale struct {
	Collate string          `json:"collate,omitempty"`
	Ctype   string          `json:"ctype,omitempty"`
	ICU     string          `json:"icu,omitempty"` // set if that is the provider
	Order   collation.Order `json:"order"`
}

// Names returns lc_collate and lc_ctype.
func (l Locale) Names() (collate, ctype string) { return cmp.Or(l.Collate, "C"), cmp.Or(l.Ctype, "C") }

// Versions returns the version of the database's order, and that of a new database with its locale.
func (l Locale) Versions() (stored, actual string) { return l.Order.Versions(cmp.Or(l.ICU, l.Collate)) }

// Collation returns the first of the database's own collations that has a name. c may be nil.
func (c *Catalog) Collation(name string) (Collation, bool) {
	if c != nil {
		if i := slices.IndexFunc(c.database.Collations, func(k Collation) bool { return k.Name == name }); i >= 0 {
			return c.database.Collations[i], true
		}
	}
	return Collation{}, false
}

// OrderOf returns the order of a collation; "" stands for the database's default. c may be nil.
func (c *Catalog) OrderOf(name string) (collation.Order, bool) {
	if name == "" || name == "default" {
		if c == nil {
			return collation.Order{}, true
		}
		return c.database.Locale.Order, true
	}
	if own, ok := c.Collation(name); ok {
		return own.Order, true
	}
	predefined, ok := collation.Find(name)
	return c.PredefinedOrder(predefined), ok
}

// PredefinedOrder returns the order that a predefined collation has in the database. One with a
// correction keeps version 1 while objects use it that are not known to have version 2. c may be nil.
func (c *Catalog) PredefinedOrder(p collation.Predefined) collation.Order {
	tag := p.Order.Tag
	if p.Order.Outdated() && c != nil && !slices.Contains(c.database.Corrected, tag) && c.NamesCollation(collation.Outdated()[tag]...) {
		return p.Order
	}
	return p.Order.Corrected()
}

// NamesCollation reports whether a permanent relation or a domain may use one of the collations.
func (c *Catalog) NamesCollation(names ...string) bool {
	for r := range c.Relations() {
		if r.NamesCollation(names...) {
			return true
		}
	}
	return slices.ContainsFunc(c.Domains(), func(d *Domain) bool { return d.NamesCollation(names...) })
}

// NamesCollation reports whether a permanent relation may use one of the collations.
func (r *Relation) NamesCollation(names ...string) bool {
	if r.Local() {
		return false
	}
	m := collationSearch{names: names}
	m.texts(r.Texts())
	for i := range r.Columns {
		m.name(r.Columns[i].Collation)
	}
	for _, x := range r.Indexes {
		m.keys(x.Keys)
	}
	if r.Partitioned() {
		m.keys(r.Partitioning.Keys)
	}
	return m.found
}

// NamesCollation reports whether a domain may use one of the collations.
func (d *Domain) NamesCollation(names ...string) bool {
	m := collationSearch{names: names}
	m.name(d.Collation)
	m.texts(d.Texts())
	return m.found
}

// collationSearch looks for collations in definitions. It does not parse them, and so may find too much.
type collationSearch struct {
	names []string
	found bool
}

func (m *collationSearch) name(text string) {
	m.found = m.found || text != "" && slices.ContainsFunc(m.names, func(name string) bool {
		return text == name || strings.Contains(text, strings.ReplaceAll(name, `"`, `""`))
	})
}

// texts leaves out the kinds that have never counted, since the answer decides a collation's version.
func (m *collationSearch) texts(list []Text) {
	for _, t := range list {
		ignored := []TextKind{MissingText, TriggerText, FilterText, DomainDefaultText}
		if !slices.Contains(ignored, t.Kind) && strings.Contains(*t.SQL, "COLLATE") {
			m.name(*t.SQL)
		}
	}
}

func (m *collationSearch) keys(list []IndexKey) {
	for _, k := range list {
		m.name(k.CollationName())
	}
}

// CollationName returns the collation that a key was declared with, without a schema; "" for none.
func (k IndexKey) CollationName() string { return strings.TrimPrefix(k.Collation, "pg_catalog.") }

// Enforcer returns the index that keeps the keys of a unique index distinct: a hidden one of sort keys
// if its collation is nondeterministic, else the index itself.
func (r *Relation) Enforcer(x *Index) *Index {
	if i := slices.IndexFunc(r.Indexes, func(y *Index) bool { return y.Unique && y.Sorts == x.Name }); i >= 0 {
		return r.Indexes[i]
	}
	return x
}

// Declared returns the index whose sort keys a hidden index holds, or any other index itself.
func (r *Relation) Declared(x *Index) *Index {
	if i := slices.IndexFunc(r.Indexes, func(y *Index) bool { return y.Name == x.Sorts }); i >= 0 {
		return r.Indexes[i]
	}
	return x
}
