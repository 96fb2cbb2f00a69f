// Package samplesize fits ANALYZE's sample of a table into the memory of running statements, and reserves that memory
// before a row is read.
package samplesize

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/types"
)

const (
	// varyingBytes is the most that a sample keeps of a value without a fixed length, and leafRows the least that it
	// takes of a partition. See catalog.Sample and Catalog.SampleLeaves.
	varyingBytes, leafRows = 256, 300
	// copies counts a sample, and its form on the way to a router.
	copies = 2
)

// Reservation is the memory of one table's sample.
type Reservation struct {
	memory exec.Memory
	bytes  int64
	part   float64 // of the wanted rows that fit
}

// Reserve waits for the memory of a sample of want rows, or for half of the share if that is less. The caller must
// release the result.
func Reserve(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, want int) (Reservation, error) {
	memory := workmem.From(ctx)
	if memory.Work == nil || memory.Work.Limit() == 0 {
		return Reservation{part: 1}, nil
	}
	if rel.Partitioned() {
		want = max(want, leafRows*len(slices.DeleteFunc(cat.Descendants(rel), (*catalog.Relation).Partitioned)))
	}
	needed := int64(max(want, 1)) * rowBytes(rel)
	bytes := min(needed, memory.Work.Limit()/2)
	if err := memory.Reserve(bytes); err != nil {
		return Reservation{}, err
	}
	return Reservation{memory, bytes, float64(bytes) / float64(needed)}, nil
}

// rowBytes is the most that a sampled row takes.
func rowBytes(rel *catalog.Relation) int64 {
	bytes := int64(types.ValueBytes * (1 + len(rel.Columns)))
	for _, c := range rel.Columns {
		if info := types.Lookup(c.Type.OID); info == nil || info.Len <= 0 {
			bytes += copies * varyingBytes
		} else {
			bytes += int64(info.Len)
		}
	}
	return bytes
}

// Rows returns how many of the rows that are wanted of the table, or of a partition, may be taken.
func (r Reservation) Rows(want int) int { return max(1, int(float64(want)*r.part)) }

// Release returns the memory.
func (r Reservation) Release() { _ = r.memory.Reserve(-r.bytes) } // returning memory cannot fail
