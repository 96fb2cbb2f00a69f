package catalog

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Zoned reports whether a table, or one of its partitions, is placed by zone. The values of its rows
// must then stay out of everything that all shards store.
func (c *Catalog) Zoned(rel *Relation) bool {
	geo := func(r *Relation) bool { return r.Placement.Strategy == Geo }
	return geo(rel) || rel.Partitioned() && slices.ContainsFunc(c.Descendants(rel), geo)
}

// NewDigestKey returns the key for the digests in a new global index. Every shard computes the same, from
// what is random in the catalog: the system ID, and the salted verifier of the first superuser.
func (c *Catalog) NewDigestKey(index types.OID) []byte {
	seed := binary.BigEndian.AppendUint32([]byte(c.SystemID()), uint32(index))
	if first, ok := c.RoleByOID(SuperuserOID); ok {
		seed = append(seed, first.Password...)
	}
	key := sha256.Sum256(seed)
	return key[:]
}

// HasValues reports whether the statistics hold values of rows.
func (s *Statistics) HasValues() bool {
	return slices.ContainsFunc(s.Columns, func(c *ColumnStatistics) bool { return len(c.Common)+len(c.Bounds) > 0 })
}

// DropValues replaces the columns' statistics by ones without common values and histograms.
func (s *Statistics) DropValues() {
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		s.Columns[i] = &ColumnStatistics{Column: c.Column, Type: c.Type, Nulls: c.Nulls, Width: c.Width, Distinct: c.Distinct}
	}
}
