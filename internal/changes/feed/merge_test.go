package feed

import (
	"context"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/changes/history"
)

// chunkedShard is a cursor over prepared chunks.
type chunkedShard struct {
	chunks [][]byte
	closed bool
}

func (s *chunkedShard) Next(context.Context) (chunk []byte, more bool, _ error) {
	chunk, s.chunks = s.chunks[0], s.chunks[1:]
	return chunk, len(s.chunks) > 0, nil
}

func (s *chunkedShard) Close() { s.closed = true }

type shardsSource struct {
	history.Source
	cursors []history.Cursor
}

func (s shardsSource) Open(context.Context, history.Request) ([]history.Cursor, error) {
	return s.cursors, nil
}

// TestMergerAgainstSort spreads items over shards and chunks, some of them empty, and expects them in key order.
func TestMergerAgainstSort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var source shardsSource
		var want []string
		for range rapid.IntRange(1, 5).Draw(t, "shards") {
			keys, shard := rapid.SliceOf(rapid.StringMatching("[a-c]{1,3}")).Draw(t, "keys"), &chunkedShard{chunks: [][]byte{nil}}
			for _, key := range slices.Sorted(slices.Values(keys)) {
				last := &shard.chunks[len(shard.chunks)-1]
				*last = history.AppendItem(*last, history.Item{Key: append(history.AppendHead(nil, 1, history.KindCatalog), key...), New: []byte(key + "!")})
				shard.chunks = append(shard.chunks, make([][]byte, rapid.IntRange(0, 2).Draw(t, "breaks"))...)
			}
			source.cursors, want = append(source.cursors, shard), append(want, keys...)
		}
		m, err := openMerger(t.Context(), source, history.Request{})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for it, ok := m.current(); ok; it, ok = m.current() {
			if err := m.advance(t.Context()); err != nil || string(it.New) != string(it.Body())+"!" {
				t.Fatalf("item %q has %q: %v", it.Key, it.New, err)
			}
			got = append(got, string(it.Body()))
		}
		m.close()
		open := slices.ContainsFunc(source.cursors, func(c history.Cursor) bool { return !c.(*chunkedShard).closed })
		if slices.Sort(want); !slices.Equal(got, want) || open {
			t.Fatalf("got %v, want %v; a cursor is left open: %v", got, want, open)
		}
	})
}

// TestRekeysAgainstUniqueIndex applies updates of a unique column in the order that valueGraph gives them. None may
// violate the index, and it must leave out one of each cycle, and no other.
func TestRekeysAgainstUniqueIndex(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := []uint64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
		rows := rapid.IntRange(1, len(values)).Draw(t, "rows")
		before, after := values[:rows], rapid.Permutation(values).Draw(t, "after")[:rows]
		g, holder := valueGraph{taker: map[uniqueValue]int32{}}, map[uint64]int32{}
		for row := range int32(rows) {
			g.freed = append(g.freed, []uniqueValue{{hash: before[row]}})
			g.taker[uniqueValue{hash: after[row]}], holder[before[row]] = row, row
		}
		order := sortUpdates(g.givers(true))
		for row := range int32(rows) {
			if order.has(int(row)) != slices.Contains(order.sorted, row) {
				t.Fatalf("row %d is listed by half; the order is %+v", row, order)
			}
			if order.has(int(row)) {
				continue
			}
			next := after[row] // a row's number is its former value
			for next < uint64(rows) && order.has(int(next)) {
				next = after[next]
			}
			if next != uint64(row) || after[row] == before[row] {
				t.Fatalf("row %d breaks no cycle; the order is %+v", row, order)
			}
			delete(holder, before[row])
		}
		for _, row := range order.sorted {
			if other, taken := holder[after[row]]; taken && other != row {
				t.Fatalf("row %d takes a value that is in use", row)
			}
			delete(holder, before[row])
			holder[after[row]] = row
		}
	})
}
