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
	return predefined.Order, ok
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
