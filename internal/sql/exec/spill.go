package exec

import (
	"context"
	"hash/maphash"
	"io"

	"github.com/heliosdb/helios/types"
)

// spill is the file of one operator for rows that it has no memory for. It holds tapes: rows
// in the order in which they were added, in blocks that may lie among those of other tapes.
// The file is made with the first block.
type spill struct {
	l     *ledger
	f     TempFile
	size  int64
	codec types.TempRows
	block int // bytes of a block
}

// Blocks are as large as memory allows for many tapes at a time.
const (
	smallestBlock = 4 << 10
	largestBlock  = 64 << 10
	blocksOfWork  = 128
)

func (l *ledger) newSpill() *spill {
	return &spill{l: l, block: int(min(largestBlock, max(smallestBlock, l.Operator/blocksOfWork)))}
}

// write adds a block and tells where it is.
func (s *spill) write(b []byte) (at int64, err error) {
	if written := s.l.written.Add(int64(len(b))); s.l.Files > 0 && written > s.l.Files {
		return 0, types.Errorf("53400", "temporary file size exceeds temp_file_limit (%dkB)", s.l.Files>>10)
	}
	w := s.l.Work
	if w.o.Room != nil {
		if err := w.o.Room(int64(len(b))); err != nil {
			return 0, err
		}
	}
	if s.f == nil {
		if s.f, err = w.o.Create(); err != nil {
			return 0, errDisk("create", err)
		}
		w.files.Add(1)
		s.l.mu.Lock()
		if s.l.mu.open == nil {
			s.l.mu.open = make(map[*spill]struct{})
		}
		s.l.mu.open[s] = struct{}{}
		s.l.mu.Unlock()
	}
	at = s.size
	if _, err := s.f.Write(b); err != nil {
		return 0, errDisk("write", err)
	}
	s.size += int64(len(b))
	w.written.Add(int64(len(b)))
	return at, nil
}

// close removes the file, which counts no more for the statement.
func (s *spill) close() error {
	if s == nil || s.f == nil {
		return nil
	}
	s.l.mu.Lock()
	_, open := s.l.mu.open[s]
	delete(s.l.mu.open, s)
	s.l.mu.Unlock()
	if !open {
		return nil
	}
	s.l.written.Add(-s.size)
	return s.f.Close()
}

// tape is a list of rows in a spill.
type tape struct {
	s      *spill
	blocks []tapeBlock
	last   []byte // rows that fill no block yet
	begun  int64  // number of the first of them
	rows   int64
}

type tapeBlock struct {
	at    int64
	size  int32
	first int64 // number of its first row
}

func (s *spill) newTape() *tape { return &tape{s: s} }

func (t *tape) add(row types.Row) error {
	t.last = t.s.codec.Append(t.last, row)
	t.rows++
	if len(t.last) >= t.s.block {
		return t.flush()
	}
	return nil
}

// flush writes what fills no block yet.
func (t *tape) flush() error {
	if len(t.last) == 0 {
		return nil
	}
	at, err := t.s.write(t.last)
	t.blocks = append(t.blocks, tapeBlock{at: at, size: int32(len(t.last)), first: t.begun})
	t.last, t.begun = t.last[:0], t.rows
	return err
}

// end writes the rest: nothing more is added, and the tape holds no memory.
func (t *tape) end() error {
	err := t.flush()
	t.last = nil
	return err
}

// load gives the rows of a block; the one behind the last is what fills none yet.
func (t *tape) load(i int) ([]types.Row, error) {
	var b []byte
	if i == len(t.blocks) {
		b = append(b, t.last...)
	} else {
		b = make([]byte, t.blocks[i].size)
		if _, err := t.s.f.ReadAt(b, t.blocks[i].at); err != nil && err != io.EOF {
			return nil, errDisk("read", err)
		}
	}
	var rows []types.Row
	for len(b) > 0 {
		row, rest, err := t.s.codec.Read(b)
		if err != nil {
			return nil, err
		}
		rows, b = append(rows, row), rest
	}
	return rows, nil
}

// read gives the tape's rows from the first; nothing may be added meanwhile.
func (t *tape) read() Rows { return &tapeRows{t: t} }

type tapeRows struct {
	t  *tape
	at int
}

func (r *tapeRows) Next(ctx context.Context) ([]types.Row, error) {
	if err := interrupted(ctx); err != nil {
		return nil, err
	}
	for r.at <= len(r.t.blocks) {
		rows, err := r.t.load(r.at)
		if r.at++; err != nil || len(rows) > 0 {
			return rows, err
		}
	}
	return nil, io.EOF
}

func (r *tapeRows) Close() error {
	r.at = len(r.t.blocks) + 1
	return nil
}

// Rows that have no memory are divided by a hash of their key, so that each part can be
// worked on alone; a part that is still too large is divided again, by another hash.
const (
	partitions = 32
	maxSplits  = 4
)

// parted is rows divided by their key.
type parted struct {
	tapes [partitions]*tape
	seed  maphash.Seed
}

func (s *spill) parted(seed maphash.Seed) *parted {
	p := &parted{seed: seed}
	for i := range p.tapes {
		p.tapes[i] = s.newTape()
	}
	return p
}

func (p *parted) add(key []byte, row types.Row) error {
	return p.tapes[maphash.Bytes(p.seed, key)%partitions].add(row)
}
