package plpgsql

import (
	"weak"

	"github.com/heliosdb/helios/types"
)

// Cache holds an interpreter's parsed bodies with their plans.
type Cache struct {
	programs map[types.OID]*program
	domains  map[types.OID]*query
	bytes    int64 // 0 after a change
}

// Sized is a Query that knows the memory of its plan, beyond what its text bounds.
type Sized interface{ Bytes() int64 }

const (
	// treeWeight and planWeight are the memory of a body's trees, and of a plan, for each byte of text.
	treeWeight, planWeight = 20, 20
	// baseBytes is what a body or a plan takes besides.
	baseBytes = 2 << 10
)

// cached returns the cache, which is empty if the parked one has been collected.
func (in *Interpreter) cached() *Cache {
	if in.cache == nil {
		in.cache = in.parked.Value()
	}
	if in.cache == nil {
		in.cache = &Cache{programs: map[types.OID]*program{}, domains: map[types.OID]*query{}}
		in.parked = weak.Make(in.cache)
	}
	return in.cache
}

// Park returns the cache and its estimated memory, or nil if no routine has used it since the last call. The interpreter
// then finds it again only while the caller keeps it in memory. No routine may be running.
func (in *Interpreter) Park() (_ *Cache, bytes int64) {
	c := in.cache
	if in.cache = nil; c == nil {
		return nil, 0
	}
	if c.bytes == 0 {
		for _, p := range c.programs {
			c.bytes += baseBytes + treeWeight*int64(len(p.function.Source))
			for _, q := range p.queries {
				c.bytes += q.planBytes()
			}
		}
		for _, q := range c.domains {
			c.bytes += q.planBytes()
		}
	}
	return c, c.bytes
}

func (q *query) planBytes() (bytes int64) {
	for _, p := range q.plans {
		bytes += baseBytes + planWeight*int64(len(q.parsed.Text))
		if sized, ok := p.Query.(Sized); ok {
			bytes += sized.Bytes()
		}
	}
	return bytes
}
