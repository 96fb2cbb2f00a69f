package catalog

import (
	"cmp"

	"github.com/heliosdb/helios/types"
)

// StorageID names the stored rows of a table or the stored entries of an index, as PostgreSQL's
// relfilenode does. It begins their keys and the table's lock. It is drawn like an OID, and equals
// the object's own until TRUNCATE, REINDEX or a placement change replaces the data. A sequence's position is
// kept under one too, and RESTART renews it. The OID is what users, other
// catalog objects and the change stream refer to, and never changes.
type StorageID uint32

// StorageID returns the id under which the table's rows are stored.
func (r *Relation) StorageID() StorageID { return cmp.Or(r.Storage, StorageID(r.OID)) }

// StorageID returns the id under which the index's entries are stored.
func (x *Index) StorageID() StorageID { return cmp.Or(x.Storage, StorageID(x.OID)) }

// StoredIndexes returns the indexes that may have entries under their storage ids.
func (r *Relation) StoredIndexes() []*Index {
	if r.Placement.Ordered {
		return r.AllIndexes()
	}
	return r.Indexes
}

// Space returns the number under which the cluster map lists the table's own ranges, zones or cells. It is
// the storage id with which the table got its placement, so that TRUNCATE leaves the map as it is.
func (r *Relation) Space() uint32 { return cmp.Or(r.Placement.Space, uint32(r.StorageID())) }

// BySpace finds the table that has a Space, in whichever database it is.
func (c *Catalog) BySpace(space uint32) (*Relation, bool) {
	if r, ok := c.ByStorage(StorageID(space)); ok && r.Space() == space {
		return r, true
	}
	if found := c.find(searchKey{property: listedUnder, number: space}); len(found) > 0 {
		return found[0], true
	}
	return nil, false
}

// SpaceReleased reports whether a table had a Space, and none has it now.
func (c *Catalog) SpaceReleased(space uint32) bool {
	_, used := c.BySpace(space)
	return !used && c.Given(types.OID(space))
}

// ByStorage finds the table whose rows are stored under an id, in whichever database it is.
func (c *Catalog) ByStorage(id StorageID) (*Relation, bool) {
	if r, ok := c.relations.get(types.OID(id)); ok && r.StorageID() == id && r.Kind != KindIndex {
		return r, true
	}
	if found := c.find(searchKey{property: storedUnder, number: uint32(id)}); len(found) > 0 {
		return found[0], true
	}
	return nil, false
}

// Released reports whether a table had a storage id, and none has it now.
func (c *Catalog) Released(id StorageID) bool {
	_, used := c.ByStorage(id)
	return !used && c.Given(types.OID(id))
}
