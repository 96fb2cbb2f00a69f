// Package feed is the server side of the change stream. It merges the shards' windows into whole
// commits, manages pins, and offers both as SQL functions. docs/internals/changes.md has the design.
package feed

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Stream reads the commits after a timestamp, in order. A pin must hold that timestamp. A Stream
// is for one goroutine.
type Stream struct {
	source history.Source
	o      Options
	at     hlc.Timestamp    // every commit at or below it has been returned
	cat    *catalog.Catalog // as of at; nil before the first window
	tables map[types.OID]*tablecodec.Table
	marks  map[types.OID]Mark // as last returned
}

// Options select what a Stream returns.
type Options struct {
	Database  types.OID   // only its rows, sequences and definitions; 0 for all
	Sequences bool        // report the marks of sequences
	Memory    exec.Memory // bounds one commit in memory; the rest of it goes to files

	// Ordered gives each change of a published table in the order of the statements, and messages. A change of a
	// primary key is then an update. Unless Replays is set, so is a write of a row that the commit also rewrites.
	// Where the exceptions give net changes, see folding.
	Ordered bool
	// Replays makes an exception for commits with definitions. The reader runs those before the rows, and a row that
	// the transaction has replaced since may violate them.
	Replays bool
}

// Mark is the state of a sequence, as setval takes it. It is not behind any value that the stream's
// rows have drawn so far.
type Mark struct {
	Sequence types.OID
	Value    int64
	Called   bool
}

// NewStream returns a stream of the commits above after.
func NewStream(source history.Source, after hlc.Timestamp, o Options) *Stream {
	return &Stream{source: source, o: o, at: after, tables: map[types.OID]*tablecodec.Table{}, marks: map[types.OID]Mark{}}
}

// Position returns the resolved timestamp: no commit at or below it remains to be read.
func (s *Stream) Position() hlc.Timestamp { return s.at }

// Read calls emit with each commit up to until, which must not be above a result of Source.Now.
// The commit is valid until emit returns. Read continues through failovers and moves, and returns
// emit's first error unchanged.
func (s *Stream) Read(ctx context.Context, until hlc.Timestamp, emit func(*Commit) error) error {
	for s.at < until {
		var refused error
		err := s.readWindow(ctx, until, func(c *Commit) error {
			refused = emit(c)
			return refused
		})
		if refused != nil || err == nil {
			return refused
		}
		if err := s.source.Recover(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

// readWindow is one attempt of Read. A commit is emitted only when it is complete, so the next
// attempt can begin behind the last one.
func (s *Stream) readWindow(ctx context.Context, until hlc.Timestamp, emit func(*Commit) error) (err error) {
	if s.cat == nil {
		if s.cat, err = s.source.CatalogAt(ctx, s.at); err != nil {
			return err
		}
	}
	m, err := openMerger(ctx, s.source, history.Request{After: s.at, Until: until, Database: s.o.Database, Sequences: s.o.Sequences})
	if err != nil {
		return err
	}
	defer m.close()
	marks, err := readMarks(ctx, m)
	if err != nil {
		return err
	}
	marks = slices.DeleteFunc(marks, func(m Mark) bool { return s.marks[m.Sequence] == m })
	for s.at < until {
		c := &Commit{Time: until, Catalog: s.cat, Before: s.cat, tables: s.tables, memory: s.o.Memory}
		if it, ok := m.current(); ok {
			c.Time = it.Time()
		}
		if marks, err = s.deliver(ctx, c, m, marks, emit); err != nil {
			return err
		}
	}
	return nil
}

// deliver reads one commit and emits it with the marks of the sequences that exist by then. It
// returns the other marks.
func (s *Stream) deliver(ctx context.Context, c *Commit, m *merger, marks []Mark, emit func(*Commit) error) (later []Mark, err error) {
	defer c.close()
	if err := c.read(ctx, s.source, m, s.o); err != nil {
		return nil, err
	}
	for _, mark := range marks {
		if _, exists := c.Catalog.ByOID(mark.Sequence); exists {
			c.Marks = append(c.Marks, mark)
		} else {
			later = append(later, mark)
		}
	}
	if c.Len() > 0 || len(c.Marks)+len(c.Definitions)+len(c.CatalogRows)+len(c.Truncated) > 0 {
		if err := emit(c); err != nil {
			return nil, err
		}
	}
	for _, mark := range c.Marks {
		s.marks[mark.Sequence] = mark
	}
	s.at, s.cat, s.tables = c.Time, c.Catalog, c.tables
	return later, nil
}

// readMarks reads the marks with which a window begins.
func readMarks(ctx context.Context, m *merger) (marks []Mark, err error) {
	for it, ok := m.current(); ok && it.Kind() == history.KindSequence; it, ok = m.current() {
		marks = append(marks, Mark{
			Sequence: types.OID(binary.BigEndian.Uint32(it.Body())), Value: int64(binary.BigEndian.Uint64(it.New)), Called: it.New[8] == 1,
		})
		if err := m.advance(ctx); err != nil {
			return nil, err
		}
	}
	return marks, nil
}

// Marks returns the present marks of all sequences that were ever used or set.
func Marks(ctx context.Context, source history.Source) ([]Mark, error) {
	now, err := source.Now(ctx)
	for err == nil {
		var m *merger
		var marks []Mark
		if m, err = openMerger(ctx, source, history.Request{After: now, Until: now, Sequences: true}); err == nil {
			marks, err = readMarks(ctx, m)
			m.close()
		}
		if err == nil {
			return marks, nil
		}
		err = source.Recover(ctx, err)
	}
	return nil, err
}

// StoredRows calls yield with the rows that a table had at a pinned timestamp in some units, by
// unit and primary key, until yield returns false. start is the first unit, as 4 bytes, and a key in it.
// It continues through failovers and moves.
func StoredRows(ctx context.Context, source history.Source, at hlc.Timestamp, table types.OID, start []byte, lastUnit uint32,
	yield func(unit uint32, key, row []byte) bool,
) error {
	r := history.Request{Until: at, Table: table, Start: start, LastUnit: lastUnit}
	for {
		m, err := openMerger(ctx, source, r)
		var last []byte
		if err == nil {
			for it, ok := m.current(); err == nil && ok; it, ok = m.current() {
				if last = it.Body(); !yield(binary.BigEndian.Uint32(last), last[4:], it.New) {
					break
				}
				err = m.advance(ctx)
			}
			m.close()
		}
		if err == nil {
			return nil
		}
		if err := source.Recover(ctx, err); err != nil {
			return err
		}
		if last != nil {
			r.Start = append(bytes.Clone(last), 0)
		}
	}
}
