package catalog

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
