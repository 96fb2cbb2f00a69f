// Package sequence hands out the values of a shard's sequences. A value is handed out only after a
// committed record covers it, so none repeats after a crash, a failover or a move.
//
// The allocator shares the shard's mutex (see package commit). A method whose name ends in Locked
// needs that mutex.
package sequence

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Mark is the position of a sequence.
type Mark = shardproto.Mark

// Allocator holds the positions of the sequences on one node. It has no goroutines.
//
// The methods that take slots, the size of the cluster's slot table, refuse a sequence that this
// shard does not own.
type Allocator struct {
	mu       *syncutil.Mutex
	pipeline *commit.Pipeline
	owns     func(seq types.OID, slots int) error
	leases   leases

	// Guarded by mu. A primary changes a mark when it appends the record, because it may draw again
	// before that is applied.
	marks    map[types.OID]Mark
	reserves map[types.OID]*reserve
}

// New returns an allocator without marks. It calls owns under the log latch with mu held.
func New(mu *syncutil.Mutex, pipeline *commit.Pipeline, owns func(seq types.OID, slots int) error) *Allocator {
	return &Allocator{mu: mu, pipeline: pipeline, owns: owns, marks: map[types.OID]Mark{}, reserves: map[types.OID]*reserve{}}
}

// LoadLocked replaces all marks by the stored ones. A new primary needs it too: records that it
// appended in an earlier term may be lost.
func (a *Allocator) LoadLocked(store *storage.Store) error {
	clear(a.marks)
	clear(a.reserves)
	return EachStored(store, func(seq types.OID, m Mark) error {
		a.marks[seq] = m
		return nil
	})
}

// ApplyLocked takes the marks of an applied record. A primary ignores them, as it is ahead.
func (a *Allocator) ApplyLocked(r Record) {
	if a.pipeline.LeadingLocked() {
		return
	}
	for _, e := range r {
		a.marks[e.seq] = e.Mark
	}
}

// Position returns the mark of a sequence on this node; used is false if it has none.
func (a *Allocator) Position(seq types.OID) (m Mark, used bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	m, used = a.marks[seq]
	return m, used
}

// State returns the mark of a sequence as text, or "" if it has none.
func (a *Allocator) State(seq types.OID, slots int) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.owns(seq, slots); err != nil {
		return "", err
	}
	m, used := a.marks[seq]
	if !used {
		return "", nil
	}
	return m.String(), nil
}

// Block hands out up to n values and returns the first and their number.
func (a *Allocator) Block(ctx context.Context, rel *catalog.Relation, n int64, slots int) (first, count int64, err error) {
	err = a.change(ctx, rel.OID, slots, func() (last Mark, err error) {
		first, count, last, err = a.nextBlockLocked(rel, max(n, 1))
		return last, err
	})
	return first, count, commit.Definite(ctx, err)
}

// nextBlockLocked computes the next block of up to n values, and the mark at its end.
func (a *Allocator) nextBlockLocked(rel *catalog.Relation, n int64) (first, count int64, last Mark, err error) {
	m, used := a.marks[rel.OID]
	if !used {
		m = Mark{Value: rel.Sequence.Start}
	}
	first, count, err = rel.SequenceBlock(m.Value, m.Called, n)
	return first, count, Mark{Value: first + (count-1)*rel.Sequence.Increment, Called: true}, err
}

// Return takes back the values after last of a block that ends at end, unless another block was
// drawn since.
func (a *Allocator) Return(ctx context.Context, seq types.OID, end, last int64, slots int) error {
	return a.change(ctx, seq, slots, func() (Mark, error) {
		m, used := a.marks[seq]
		if !used || m == (Mark{Value: end, Called: true}) {
			m = Mark{Value: last, Called: true}
		}
		return m, nil
	})
}

// Start moves a new sequence to its start, if a transaction that rolled back has left a mark under
// its OID. check runs under the log latch with the mutex held, and may refuse.
func (a *Allocator) Start(ctx context.Context, rel *catalog.Relation, check func() error) error {
	if _, used := a.Position(rel.OID); !used {
		return nil
	}
	_, err := a.pipeline.Log(ctx, wal.TypeSeqMark, func(hlc.Timestamp) ([]byte, error) {
		if err := check(); err != nil {
			return nil, err
		}
		return a.putLocked(nil, rel.OID, Mark{Value: rel.Sequence.Start}), nil
	})
	return err
}

// change logs the mark that next computes under the log latch.
func (a *Allocator) change(ctx context.Context, seq types.OID, slots int, next func() (Mark, error)) error {
	_, err := a.pipeline.Log(ctx, wal.TypeSeqMark, func(hlc.Timestamp) ([]byte, error) {
		if err := a.owns(seq, slots); err != nil {
			return nil, err
		}
		m, err := next()
		if err != nil {
			return nil, err
		}
		return a.putLocked(nil, seq, m), nil
	})
	return err
}

// putLocked sets a mark, which voids the sequence's reserve, and appends it to a record's payload.
func (a *Allocator) putLocked(payload []byte, seq types.OID, m Mark) []byte {
	a.marks[seq] = m
	delete(a.reserves, seq)
	return appendEntry(payload, entry{seq, m})
}

// Export lists the marks of the chosen sequences for Adopt, as OID=mark separated by commas.
func (a *Allocator) Export(chosen func(types.OID) bool) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []string
	for seq, m := range a.marks {
		if chosen(seq) {
			out = append(out, fmt.Sprintf("%d=%s", seq, m))
		}
	}
	slices.Sort(out)
	return strings.Join(out, ",")
}

// marksPerRecord bounds a record of Adopt.
var marksPerRecord = threshold.Of("sequence.marksPerRecord", 4096, 1, 8)

// Adopt takes over the marks that another shard exported. It logs many in one record, because the
// writers of the moving units wait meanwhile.
func (a *Allocator) Adopt(ctx context.Context, text string) error {
	entries, err := parseExport(text)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(entries, marksPerRecord) {
		_, err := a.pipeline.Log(ctx, wal.TypeSeqMark, func(hlc.Timestamp) (payload []byte, _ error) {
			for _, e := range some {
				payload = a.putLocked(payload, e.seq, e.Mark)
				a.leases.adopt(e.seq)
			}
			return payload, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func parseExport(text string) ([]entry, error) {
	var out []entry
	for one := range strings.SplitSeq(text, ",") {
		if one == "" {
			continue
		}
		number, value, _ := strings.Cut(one, "=")
		seq, err := strconv.ParseUint(number, 10, 32)
		if err != nil {
			return nil, types.Errorf("22023", "cannot read the sequence mark %q", one)
		}
		m, err := shardproto.ParseMark(value)
		if err != nil {
			return nil, err
		}
		out = append(out, entry{types.OID(seq), m})
	}
	return out, nil
}
