package catalog

import "github.com/heliosdb/helios/types"

// EnumLabels implements types.Labels. c may be nil.
func (c *Catalog) EnumLabels(oid types.OID) *types.Enum {
	if c != nil {
		if e, ok := c.EnumByOID(oid); ok {
			return &e.Enum
		}
	}
	return nil
}

// UserTypeName is types.UserTypeName with the name that the type has in this catalog, which may not
// be the newest committed one. c may be nil.
func (c *Catalog) UserTypeName(oid types.OID) (schema, name string, ok bool) {
	if c != nil && types.IsUserDefined(oid) {
		if e, ok := c.EnumByOID(oid &^ 1); ok {
			return e.Schema, e.Name, true
		}
		if r, ok := c.CompositeByOID(oid); ok {
			return r.Schema, r.Name, true
		}
	}
	return types.UserTypeName(oid)
}

// HasUserTypes reports whether any database has an enumerated or composite type.
func (c *Catalog) HasUserTypes() bool {
	for k := range c.search.from(searchKey{property: compositeType}) {
		return k.property == compositeType || !c.enums.empty()
	}
	return !c.enums.empty()
}
