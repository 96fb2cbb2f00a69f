package catalog

import (
	"github.com/heliosdb/helios/types"
)

// Composite returns the relation's row type. Only that of a composite type, whose RowType satisfies
// types.IsComposite, is registered and can be stored.
func (r *Relation) Composite() *types.Composite {
	c := &types.Composite{OID: r.RowType, Schema: r.Schema, Name: r.Name}
	for _, column := range r.Visible() {
		c.Names, c.Types = append(c.Names, column.Name), append(c.Types, column.Type)
	}
	return c
}

// CompositeByOID finds a composite type by its OID or that of its array, in whichever database it is.
func (c *Catalog) CompositeByOID(oid types.OID) (*Relation, bool) {
	if found := c.find(searchKey{property: compositeType, number: uint32(oid &^ 1)}); found != nil {
		return found[0], true
	}
	return nil, false
}

// registerComposites makes the composite types known to the process.
func (c *Catalog) registerComposites() {
	for k := range c.search.from(searchKey{property: compositeType}) {
		if k.property != compositeType {
			break
		}
		if r, ok := c.relations.get(k.relation); ok {
			types.RegisterComposite(r.Composite(), c.version)
		}
	}
}
