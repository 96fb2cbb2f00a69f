package catalog

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Default is what ALTER DEFAULT PRIVILEGES says of the objects that a role will create in one
// database: in any schema (Schema 0) the list they begin with, in one schema what is granted besides.
type Default struct {
	OID    types.OID  `json:"oid"`
	Schema types.OID  `json:"schema,omitempty"`
	Kind   ObjectKind `json:"kind"`
	ACL    []Grant    `json:"acl"`

	// Database is set if Schema is not. An entry with neither is Unscoped.
	Database types.OID `json:"database,omitempty"`
	// Unreviewed marks the copy of an Unscoped entry, which may have been meant for another database.
	Unreviewed bool `json:"unreviewed,omitempty"`
}

// Unscoped reports whether the entry was made below protocol version 11, when it applied to all
// databases. It still does, until a definition replaces it with a copy for each existing database.
func (d Default) Unscoped() bool { return d.Schema == 0 && d.Database == 0 }

// HasDefault reports whether an entry applies in the catalog's database.
func (c *Catalog) HasDefault(d Default) bool {
	if d.Schema == 0 {
		return d.Unscoped() || d.Database == c.database.OID
	}
	_, ok := byOID(c.schemas, func(s *Schema) bool { return s.OID == d.Schema })
	return ok
}

// Defaults returns the default privileges of a role in the catalog's database.
func (c *Catalog) Defaults(r *Role) []Default {
	return slices.DeleteFunc(slices.Clone(r.Defaults), func(d Default) bool { return !c.HasDefault(d) })
}

// NewACL is the list that a role's new object in the catalog's database begins with; empty when it is
// that of DefaultACL.
func (c *Catalog) NewACL(r *Role, kind ObjectKind, schema types.OID) []Grant {
	here := Role{OID: r.OID, Defaults: c.Defaults(r)}
	return here.NewACL(kind, schema)
}

// NewACL is Catalog.NewACL for a role whose Defaults are all of one database.
func (r *Role) NewACL(kind ObjectKind, schema types.OID) []Grant {
	on := Access{Kind: kind, Owner: r.OID}
	for _, d := range r.Defaults {
		if d.Kind == kind && d.Schema == 0 {
			on.ACL = d.ACL
		}
	}
	for _, d := range r.Defaults {
		if d.Kind != kind || d.Schema != schema || schema == 0 {
			continue
		}
		for _, g := range d.ACL {
			on.ACL, _ = on.Granted(g) // the role's own grants: never circular
		}
	}
	return SortACL(on.ACL)
}
