package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

type mark = shardproto.Mark

// SequenceBlock hands out the next n values of a sequence and returns the first one, how many
// there are and how far apart; none of them, nor anything before, is handed out again after a failover or a move. slots
// is the cluster's number of slots, which says who owns the sequence; 0 asks nobody.
func (s *Shard) SequenceBlock(ctx context.Context, seq types.OID, n int64, slots int) (first, count, step int64, err error) {
	rel, ok := s.Catalog().Counter(seq)
	if !ok || rel.Sequence == nil {
		return 0, 0, 0, types.Errorf("42P01", "sequence with OID %d does not exist", seq)
	}
	first, count, err = s.drawBlock(ctx, rel, n, slots)
	return first, count, rel.Sequence.Increment, err
}

// drawBlock is SequenceBlock of a sequence that may be the running transaction's own.
func (s *Shard) drawBlock(ctx context.Context, rel *catalog.Relation, n int64, slots int) (first, count int64, err error) {
	seq, q := rel.OID, rel.Sequence
	_, err = s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
		if err := s.ownsSequence(seq, slots); err != nil {
			return nil, err
		}
		m, used := s.mu.marks[seq]
		if !used {
			m = mark{Value: q.Start}
		}
		if first, count, err = rel.SequenceBlock(m.Value, m.Called, max(n, 1)); err != nil {
			return nil, err
		}
		// The map moves on now: a second block may be drawn before this one is applied.
		return s.putMark(seq, mark{Value: first + (count-1)*q.Increment, Called: true}), nil
	})
	return first, count, harmless(ctx, err)
}

// putMark has a sequence go on somewhere, and gives the payload that says so; mu is held.
func (s *Shard) putMark(seq types.OID, m mark) []byte {
	s.mu.marks[seq] = m
	delete(s.mu.reserves, seq)
	return markPayload(m, seq)
}

// reserve is values of a sequence ahead of its mark in memory and not of the one that is logged:
// nextval gives them without a record for each, as PostgreSQL's does. Those that are left are
// skipped after a crash or a failover.
type reserve struct {
	of    *catalog.Sequence // as it was when they were drawn
	size  int64             // with the first one, which was given at once
	left  int64
	since time.Time
	drawn chan struct{} // closed when they are drawn, or cannot be
}

const (
	reserveLeast = 32   // values, as PostgreSQL's
	reserveMost  = 1024 // of a sequence that uses up one reserve after the other
	reserveSoon  = time.Second
)

// nextValue draws one value of a sequence that may be the running transaction's own.
func (s *Shard) nextValue(ctx context.Context, rel *catalog.Relation) (int64, error) {
	for {
		s.mu.Lock()
		r := s.mu.reserves[rel.OID]
		switch {
		case r != nil && r.drawn != nil: // somebody is at it
			drawn := r.drawn
			s.mu.Unlock()
			select {
			case <-drawn:
				continue
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			}
		case r != nil && r.left > 0 && s.mu.leading && r.of.CountsAs(rel.Sequence):
			r.left--
			m := mark{Value: s.mu.marks[rel.OID].Value + rel.Sequence.Increment, Called: true}
			s.mu.marks[rel.OID] = m
			s.mu.Unlock()
			return m.Value, s.serving()
		}
		next := &reserve{of: rel.Sequence, size: max(reserveLeast, rel.Sequence.Cache), since: time.Now(), drawn: make(chan struct{})}
		if r != nil && time.Since(r.since) < reserveSoon {
			next.size = max(next.size, min(2*r.size, reserveMost))
		}
		s.mu.reserves[rel.OID] = next
		s.mu.Unlock()
		return s.refill(ctx, rel, next)
	}
}

// refill logs that the values of a reserve are given, and gives the first one.
func (s *Shard) refill(ctx context.Context, rel *catalog.Relation, r *reserve) (first int64, err error) {
	var count int64
	_, err = s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
		m, used := s.mu.marks[rel.OID]
		if !used {
			m = mark{Value: rel.Sequence.Start}
		}
		if first, count, err = rel.SequenceBlock(m.Value, m.Called, r.size); err != nil {
			return nil, err
		}
		if s.mu.reserves[rel.OID] != r { // the newest record alone says how far a reserve reaches
			delete(s.mu.reserves, rel.OID)
		}
		s.mu.marks[rel.OID] = mark{Value: first, Called: true}
		return markPayload(mark{Value: first + (count-1)*rel.Sequence.Increment, Called: true}, rel.OID), nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	close(r.drawn)
	switch {
	case s.mu.reserves[rel.OID] != r:
	case err != nil:
		delete(s.mu.reserves, rel.OID)
	default:
		r.left, r.drawn = count-1, nil
	}
	return first, harmless(ctx, err)
}

// returnReserves has the log say where sequences stand, so that whoever leads next skips nothing.
func (s *Shard) returnReserves() {
	s.mu.Lock()
	seqs := slices.Collect(maps.Keys(s.mu.reserves))
	s.mu.Unlock()
	for _, seq := range seqs {
		_, _, err := s.appendRecord(wal.TypeSeqMark, 0, 0, func(hlc.Timestamp) ([]byte, error) {
			if r := s.mu.reserves[seq]; r == nil || r.left == 0 {
				return nil, errNoReserve
			}
			return s.putMark(seq, s.mu.marks[seq]), nil
		}, nil)
		if err != nil && !errors.Is(err, errNoReserve) {
			s.logger.Debug("values of a sequence are skipped", "shard", s.opts.ID, "sequence", seq, "err", err)
		}
	}
}

var errNoReserve = errors.New("nothing is left of the reserve")

// SequenceState tells where a sequence stands, "" for one that was never used; slots as for
// SequenceBlock.
func (s *Shard) SequenceState(seq types.OID, slots int) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ownsSequence(seq, slots); err != nil {
		return "", err
	}
	m, used := s.mu.marks[seq]
	if !used {
		return "", nil
	}
	return m.String(), nil
}

// SetSequence makes a sequence go on behind a value, or with it when it was not called;
// slots as for SequenceBlock.
func (s *Shard) SetSequence(ctx context.Context, seq types.OID, value int64, called bool, slots int) error {
	_, err := s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
		if err := s.ownsSequence(seq, slots); err != nil {
			return nil, err
		}
		return s.putMark(seq, mark{Value: value, Called: called}), nil
	})
	return err
}

// ReturnSequence takes back the end of a block, from behind last to end, if no other was drawn
// since; slots as for SequenceBlock.
func (s *Shard) ReturnSequence(ctx context.Context, seq types.OID, end, last int64, slots int) error {
	_, err := s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
		if err := s.ownsSequence(seq, slots); err != nil {
			return nil, err
		}
		m, used := s.mu.marks[seq]
		if !used || m == (mark{Value: end, Called: true}) {
			m = mark{Value: last, Called: true}
		}
		return s.putMark(seq, m), nil
	})
	return err
}

// startSequence has a new sequence begin at its start: a transaction that was rolled back may have
// used the number. Nobody draws values yet, as long as the transaction has the catalog's lock.
func (t *Tx) startSequence(ctx context.Context, rel *catalog.Relation) error {
	s := t.e.Shard
	s.mu.Lock()
	_, used := s.mu.marks[rel.OID]
	s.mu.Unlock()
	if !used {
		return nil
	}
	_, err := s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
		if t.term != s.mu.term || t.ended.Load() {
			return nil, errLostLocks()
		}
		return s.putMark(rel.OID, mark{Value: rel.Sequence.Start}), nil
	})
	return err
}

// ownsSequence refuses to touch a sequence whose slot is another shard's, or is moving:
// its mark goes to the new owner. mu is held.
func (s *Shard) ownsSequence(seq types.OID, slots int) error {
	if slots == 0 {
		return nil
	}
	return s.mu.units.may(placement.SequenceUnit(seq, slots), true)
}

// SequenceMarks lists the sequences of some sealed units that have been used, as OID=mark
// with commas between.
func (s *Shard) SequenceMarks(units []placement.Unit, slots int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for seq, m := range s.mu.marks {
		if slices.Contains(units, placement.SequenceUnit(seq, slots)) {
			out = append(out, fmt.Sprintf("%d=%s", seq, m))
		}
	}
	slices.Sort(out)
	return strings.Join(out, ",")
}

// marksPerRecord bounds what AdoptSequences logs at once.
const marksPerRecord = 4096

// AdoptSequences takes over what SequenceMarks gave at the shard that the units come from, all in
// one record: writers may wait for it.
func (s *Shard) AdoptSequences(ctx context.Context, text string) error {
	marks, err := parseMarks(text)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(marks, marksPerRecord) {
		_, err := s.logRecord(ctx, wal.TypeSeqMark, 0, func(hlc.Timestamp) ([]byte, error) {
			var payload []byte
			for _, one := range some {
				payload = append(payload, s.putMark(one.seq, one.mark)...)
			}
			return payload, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// markOf is the mark of a sequence.
type markOf struct {
	seq types.OID
	mark
}

// parseMarks reads what SequenceMarks gave.
func parseMarks(text string) ([]markOf, error) {
	var out []markOf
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
		out = append(out, markOf{types.OID(seq), m})
	}
	return out, nil
}

// A mark in a log record: the sequence's OID u32, then the mark's row.
func markPayload(m mark, seq types.OID) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(seq))
	b = binary.BigEndian.AppendUint64(b, uint64(m.Value))
	if m.Called {
		return append(b, 1)
	}
	return append(b, 0)
}

// readMark reads the row of a mark: value i64, called u8; the first versions wrote no flag.
func readMark(b []byte) (mark, error) {
	switch {
	case len(b) == 8, len(b) == 9 && b[8] == 0:
		return mark{Value: int64(binary.BigEndian.Uint64(b))}, nil
	case len(b) == 9 && b[8] == 1:
		return mark{Value: int64(binary.BigEndian.Uint64(b)), Called: true}, nil
	}
	return mark{}, record.ErrDamaged
}

// markBytes is the length of a mark in a log record.
const markBytes = 13

// readMarks reads the marks of a log record, which may be one without its flag.
func readMarks(payload []byte) ([]markOf, error) {
	size := markBytes
	if len(payload) == markBytes-1 {
		size = len(payload)
	}
	if len(payload) == 0 || len(payload)%size != 0 {
		return nil, record.ErrDamaged
	}
	var out []markOf
	for one := range slices.Chunk(payload, size) {
		m, err := readMark(one[4:])
		if err != nil {
			return nil, err
		}
		out = append(out, markOf{types.OID(binary.BigEndian.Uint32(one)), m})
	}
	return out, nil
}
