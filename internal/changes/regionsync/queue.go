package regionsync

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// queue names one of the two sequences in helios.region_queue.
type queue string

const (
	outbox   queue = "outbox"
	trunkLog queue = "log"
)

const (
	partBytes = 1 << 20 // of one stored row
	pageBytes = 2 << 20 // a page of items ends after the one that exceeds this
	pageItems = 64      // or after this many
)

func number(n uint64) *string { return new(strconv.FormatUint(n, 10)) }

// put appends an item.
func (q queue) put(ctx context.Context, s *session.Local, n uint64, data string) error {
	for part := uint64(0); data != ""; part++ {
		end := min(len(data), partBytes)
		for end < len(data) && !utf8.RuneStart(data[end]) {
			end--
		}
		_, err := s.Query(ctx, "INSERT INTO helios.region_queue VALUES ($1, $2, $3, $4, $5)",
			new(string(q)), number(n), number(part), new(strconv.FormatBool(end == len(data))), new(data[:end]))
		if err != nil {
			return err
		}
		data = data[end:]
	}
	return nil
}

// page returns the first items after a number, and the number of the last.
func (q queue) page(ctx context.Context, s *session.Local, after uint64) (items []json.RawMessage, last uint64, err error) {
	const where = " FROM helios.region_queue WHERE queue = $1 AND number > $2"
	ends, err := s.Query(ctx, "SELECT number, part * $3 + octet_length(data)"+where+" AND last ORDER BY number LIMIT $4",
		new(string(q)), number(after), number(partBytes), number(pageItems))
	if err != nil || len(ends) == 0 {
		return nil, after, err
	}
	for i, size := 0, 0; i < len(ends) && size < pageBytes; i++ {
		bytes, _ := strconv.Atoi(*ends[i][1]) // both columns are integers
		last, _ = strconv.ParseUint(*ends[i][0], 10, 64)
		size += bytes
	}
	var item []byte
	err = s.Each(ctx, "SELECT last, data"+where+" AND number <= $3 ORDER BY number, part", []*string{new(string(q)), number(after), number(last)}, func(row []*string) error {
		if item = append(item, *row[1]...); *row[0] == "t" {
			items, item = append(items, item), nil
		}
		return nil
	})
	return items, last, err
}

// remove deletes the items above one number and up to another.
func (q queue) remove(ctx context.Context, s *session.Local, after, upTo uint64) error {
	if after >= upTo {
		return nil
	}
	_, err := s.Query(ctx, "DELETE FROM helios.region_queue WHERE queue = $1 AND number > $2 AND number <= $3", new(string(q)), number(after), number(upTo))
	return err
}

// eachItem calls f, which may use the session, with the items of a queue after a number.
func eachItem[T batch | entry](ctx context.Context, s *session.Local, q queue, after uint64, f func(T) error) error {
	for {
		page, last, err := q.page(ctx, s, after)
		if err != nil || len(page) == 0 {
			return err
		}
		items, err := decodeAll[T](page)
		for i := 0; i < len(items) && err == nil; i++ {
			err = f(items[i])
		}
		if after = last; err != nil {
			return err
		}
	}
}

func decodeAll[T batch | entry](page []json.RawMessage) (items []T, err error) {
	items = make([]T, len(page))
	for i := 0; i < len(page) && err == nil; i++ {
		items[i], err = decode[T](page[i])
	}
	return items, err
}

// loadState returns the zero state if the database is not a region yet.
func loadState(ctx context.Context, s *session.Local, forUpdate bool) (state, error) {
	query := "SELECT state, '{}' FROM helios.region_state WHERE id = 1"
	if forUpdate {
		query = "SELECT state, wrote FROM helios.region_state WHERE id = 1 FOR UPDATE"
	}
	rows, err := s.Query(ctx, query)
	if types.CodeOf(err) == "42P01" || err == nil && (len(rows) == 0 || s.Catalog().Database().Region == nil) {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	st, err := decode[state]([]byte(*rows[0][0]))
	if err == nil {
		st.Wrote, err = decode[marker]([]byte(*rows[0][1]))
	}
	return st, err
}

// keyIndex summarizes the queues in memory.
type keyIndex struct {
	pending map[uint64]uint64      // key → the last batch that has it
	stamps  map[uint64]loggedStamp // key → its last answer
	batches []batchSummary
}

type loggedStamp struct {
	conflict.Stamp
	index uint64
}

type batchSummary struct {
	number, seen uint64
	bytes        int
}

func newKeyIndex() *keyIndex {
	return &keyIndex{pending: map[uint64]uint64{}, stamps: map[uint64]loggedStamp{}}
}

func loadKeyIndex(ctx context.Context, s *session.Local) (*keyIndex, error) {
	x := newKeyIndex()
	err := eachItem(ctx, s, outbox, 0, func(b batch) error {
		x.addBatch(b)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return x, eachItem(ctx, s, trunkLog, 0, func(e entry) error {
		x.addEntry(e, x)
		return nil
	})
}

func (x *keyIndex) addBatch(b batch) {
	summary := batchSummary{number: b.Number, seen: b.Seen}
	for _, c := range b.Changes {
		x.pending[c.Key] = b.Number
		summary.bytes += rowsync.Size(c.Old) + rowsync.Size(c.New)
	}
	x.batches = append(x.batches, summary)
}

// addEntry notes the stamps of an entry. One that x or an older index has for the key keeps its
// index: the entry then repeats a write, and is none itself.
func (x *keyIndex) addEntry(e entry, older *keyIndex) {
	for _, a := range e.Rows {
		if last := cmp.Or(x.stamps[a.Key], older.stamps[a.Key]); last.Stamp != a.Stamp {
			x.stamps[a.Key] = loggedStamp{a.Stamp, cmp.Or(a.Since, e.Index)}
		}
	}
}

func (x *keyIndex) absorb(newer *keyIndex) {
	maps.Copy(x.pending, newer.pending)
	maps.Copy(x.stamps, newer.stamps)
	x.batches = append(x.batches, newer.batches...)
}

// prune forgets the batches and entries up to the given ones.
func (x *keyIndex) prune(batch, index uint64) {
	maps.DeleteFunc(x.pending, func(_, n uint64) bool { return n <= batch })
	maps.DeleteFunc(x.stamps, func(_ uint64, s loggedStamp) bool { return s.index <= index })
	x.batches = slices.DeleteFunc(x.batches, func(b batchSummary) bool { return b.number <= batch })
}
