package exec

import (
	"context"
	"errors"
	"sort"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Spool keeps rows in their order: in memory as long as there is room, the first ones in a
// file from then on. Rows are added first, then read: one by one by their number, or by
// several readers from the first to the last. It is for one goroutine.
type Spool struct {
	mem    account
	own    *ledger // of a spool that belongs to no statement
	file   *spill
	tape   *tape // the rows before those in memory
	rows   []types.Row
	before int // how many rows the tape has
	cache  [4]loadedBlock
	use    int
}

// loadedBlock is a block of the tape that was read for single rows.
type loadedBlock struct {
	rows  []types.Row
	first int
	used  int
}

// NewSpool makes a spool that outlives statements, such as a cursor's.
func NewSpool(m Memory) *Spool {
	l := &ledger{Memory: m}
	return &Spool{mem: account{l: l}, own: l}
}

func (l *ledger) newSpool() *Spool { return &Spool{mem: account{l: l}} }

// Len is the number of rows.
func (s *Spool) Len() int { return s.before + len(s.rows) }

// Add adds rows at the end.
func (s *Spool) Add(rows ...types.Row) error {
	s.rows = append(s.rows, rows...)
	if err := s.mem.grow(rowsSize(rows)); err != nil || !s.mem.full() {
		return err
	}
	return s.moveToFile()
}

// Park moves the rows to a file, unless they are few. It is for a spool that is complete and may stay long, where it would
// keep memory from running statements.
func (s *Spool) Park() error {
	if w := s.mem.l.Work; w == nil || w.o.Create == nil {
		return nil
	}
	if s.cache = [4]loadedBlock{}; s.mem.held > leastWork || s.tape != nil {
		if err := s.moveToFile(); err != nil {
			return err
		}
		return s.tape.end()
	}
	return nil
}

func (s *Spool) moveToFile() error {
	if s.tape == nil {
		s.file = s.mem.l.newSpill()
		s.tape = s.file.newTape()
	}
	for _, row := range s.rows {
		if err := s.tape.add(row); err != nil {
			return err
		}
	}
	s.before += len(s.rows)
	s.rows = nil
	s.mem.close()
	return nil
}

// fill adds all rows of a stream, and closes it.
func (s *Spool) fill(ctx context.Context, rows Rows) (err error) {
	defer func() { err = errors.Join(err, rows.Close()) }()
	return eachBatch(ctx, rows, func(batch []types.Row) error { return s.Add(batch...) })
}

// Row gives a row by its number, from 0.
func (s *Spool) Row(i int) (types.Row, error) {
	if i >= s.before {
		return s.rows[i-s.before], nil
	}
	s.use++
	oldest := 0
	for c := range s.cache {
		b := &s.cache[c]
		if i >= b.first && i < b.first+len(b.rows) {
			b.used = s.use
			return b.rows[i-b.first], nil
		}
		if b.used < s.cache[oldest].used {
			oldest = c
		}
	}
	blocks := s.tape.blocks
	at := sort.Search(len(blocks), func(b int) bool { return blocks[b].first > int64(i) }) - 1
	first := 0
	if int64(i) >= s.tape.begun {
		at, first = len(blocks), int(s.tape.begun)
	} else {
		first = int(blocks[at].first)
	}
	rows, err := s.tape.load(at)
	if err != nil {
		return nil, err
	}
	s.cache[oldest] = loadedBlock{rows, first, s.use}
	return rows[i-first], nil
}

// from gives up to most rows from a number on. More may be added later.
func (s *Spool) from(i, most int) ([]types.Row, error) {
	if i >= s.before {
		rows := s.rows[i-s.before:]
		return rows[:min(most, len(rows)):min(most, len(rows))], nil
	}
	rows := make([]types.Row, 0, min(most, s.before-i))
	for ; len(rows) < cap(rows); i++ {
		row, err := s.Row(i)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Read gives all rows from the first. The spool must stay until they are read.
func (s *Spool) Read() Rows {
	if s.tape == nil {
		return sliceRows(s.rows)
	}
	return &chain{inputs: []Rows{s.tape.read(), sliceRows(s.rows)}}
}

// Sorted gives all rows in ascending order of a column, and equal ones as they were added.
func (s *Spool) Sorted(ctx context.Context, column int) (Rows, error) {
	key := func(_ *Env, row types.Row) (types.Value, error) { return row[column], nil }
	all := &sorting{by: &sorter{exprs: []evaluator{key}, order: []ir.SortKey{{}}, plain: true}, mem: account{l: s.mem.l}}
	var sorted keyedRows
	err := all.fill(ctx, &cursor{rows: s.Read()})
	if err == nil {
		sorted, err = all.finish(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, all.close())
	}
	return &closingRows{Rows: &plainRows{in: sorted}, also: all.close}, nil
}

// Close forgets the rows.
func (s *Spool) Close() error {
	s.rows, s.cache = nil, [4]loadedBlock{}
	s.mem.close()
	err := s.file.close()
	if s.own != nil {
		err = errors.Join(err, s.own.close())
	}
	return err
}

// reset forgets the rows of a statement's spool, which may then take others. No reader may be left.
func (s *Spool) reset() error {
	rows := s.rows[:0]
	err := s.Close()
	*s = Spool{mem: account{l: s.mem.l}, rows: rows}
	return err
}

// Batches gives the rows of a spool and closes it with them.
func (s *Spool) Batches() Rows { return &closingRows{Rows: s.Read(), also: s.Close} }

// closingRows closes something else with the rows.
type closingRows struct {
	Rows
	also func() error
}

func (r *closingRows) Close() error { return errors.Join(r.Rows.Close(), r.also()) }
