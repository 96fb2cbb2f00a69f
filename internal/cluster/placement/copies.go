package placement

import (
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// Copy is a row in a border cell, as routers and shards name it to one another.
type Copy struct {
	Cell uint32 `json:"cell"`
	Key  []byte `json:"key"`           // the primary key, as stored
	Row  []byte `json:"row,omitempty"` // as stored
	Sum  uint64 `json:"sum,omitempty"` // of that, in its place for a check
}

// BorderRows is what a shard has found in a part of a cell, looking for rows that get a copy.
type BorderRows struct {
	Copies []Copy `json:"copies"` // their rows are locked
	Rows   int    `json:"rows"`   // that it has passed
	Busy   int    `json:"busy"`   // that get one, but are being changed
	At     int64  `json:"at"`     // its snapshot
	Next   []byte `json:"next"`   // the key to go on with; nil at the end of the cell
}

// Borders says which rows of a vector-placed table have a copy; nil: none.
func (p *Placer) Borders() *vectorpart.Borders { return p.borders }

// CopyOf names the copy that a whole row in a cell has or is to get; false if it gets none.
func (p *Placer) CopyOf(cell uint32, row types.Row) (c Copy, ok bool) {
	if p.borders == nil || row[p.vector].IsNull() || len(row[p.vector].AsVector()) != p.Dims() {
		return c, false
	}
	if c.Cell, ok = p.borders.Of(cell, row[p.vector].AsVector()); !ok {
		return Copy{}, false
	}
	for _, k := range p.rel.PrimaryKey.Keys {
		c.Key = types.AppendKey(c.Key, row[k.Column-1], k.Desc, k.NullsFirst)
	}
	return c, true
}
