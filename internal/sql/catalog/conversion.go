package catalog

import "github.com/heliosdb/helios/types"

// Conversion records how one ALTER TABLE … TYPE converted the rows of a table in a branch or a region.
// A merge applies it to rows that were written under the former types. It holds only text, and is
// never changed in place.
type Conversion struct {
	Generation int               `json:"generation,omitempty"` // RegionTable.Generation before it
	Columns    []ConvertedColumn `json:"columns"`
	Rekeys     bool              `json:"rekeys,omitempty"` // it may change the values of the primary key
}

// ConvertedColumn computes one column of a Conversion.
type ConvertedColumn struct {
	Num   int16   `json:"num"`
	Query string  `json:"query"`           // returns the new value
	Reads []int16 `json:"reads,omitempty"` // the columns whose former values are its parameters
}

// Rewrites marks the last statements that replaced a table's rows or values in their storage. A mark is a number
// from the counter of OIDs, so marks and objects can be put in order. It is never changed in place.
type Rewrites struct {
	Emptied types.OID           `json:"emptied,omitempty"` // of a TRUNCATE or REFRESH that left tombstones
	Columns map[int16]types.OID `json:"columns,omitempty"` // of ALTER COLUMN TYPE, by the column's number
}

// LastEmptied returns the mark or the storage id of a table's last TRUNCATE or REFRESH, or 0.
func (r *Relation) LastEmptied() types.OID { return max(types.OID(r.Emptied), r.Rewrites.Emptied) }
