package catalog

// The memory of an object beside its texts, with its entries in the catalog's trees. An index is a relation too.
const (
	relationBytes   = 1200
	columnBytes     = 280
	functionBytes   = 1000
	statisticsBytes = 200
	// parsedFactor is the memory for each byte of a text or of stored values that the catalog keeps with the parsed form.
	parsedFactor = 4
)

// MemoryBytes estimates the memory of the relations, statistics and routines of all databases. It visits each of them.
func (c *Catalog) MemoryBytes() int64 {
	bytes := 0
	for _, r := range c.relations.all() {
		bytes += relationBytes + parsedFactor*len(r.View) + len(r.Comment)
		for i := range r.Columns {
			bytes += columnBytes + parsedFactor*len(r.Columns[i].Default) + len(r.Columns[i].Comment)
		}
	}
	for _, s := range c.statistics.all() {
		for _, column := range s.Columns {
			bytes += statisticsBytes + 8*len(column.Frequencies) + parsedFactor*(len(column.Common)+len(column.Bounds))
		}
	}
	for _, f := range c.functions.byOID.all() {
		bytes += functionBytes + len(f.Source) + len(f.Comment)
	}
	return int64(bytes)
}
