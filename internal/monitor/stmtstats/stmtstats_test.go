package stmtstats

import (
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/types"
)

func TestMerge(t *testing.T) {
	a, b, key := New(), New(), Key{10, 1, 7}
	a.Record(key, "first", Execution{Elapsed: 2 * time.Millisecond, Rows: 1, Shards: 1})
	b.Record(key, "second", Execution{Elapsed: 4 * time.Millisecond, Rows: 2, Shards: 4})
	b.Record(key, "second", Execution{Earlier: 4 * time.Millisecond, Elapsed: 2 * time.Millisecond, Rows: 2})
	sum := a.Snapshot()
	sum.Add(b.Snapshot())
	rows := sum.Rows(func(types.OID) bool { return true })
	if len(rows) != 1 {
		t.Fatalf("%d rows", len(rows))
	}
	r := rows[0]
	got := []float64{
		float64(r[11].AsInt()), r[12].AsFloat(), r[13].AsFloat(), r[14].AsFloat(), r[15].AsFloat(), r[16].AsFloat(),
		float64(r[17].AsInt()), r[43].AsFloat(), float64(r[44].AsInt()),
	}
	if want := []float64{2, 8, 2, 6, 4, 2, 5, 2.5, 4}; !slices.Equal(got, want) {
		t.Errorf("calls, total, min, max, mean, stddev, rows, mean and max shards: got %v, want %v", got, want)
	}
}

func TestEvictionKeepsFrequentStatements(t *testing.T) {
	s, frequent := New(), Key{Query: -1}
	for i := range int64(2 * MaxEntries) {
		if i%100 == 0 {
			s.Record(frequent, "", Execution{})
		}
		s.Record(Key{Query: i}, "", Execution{Elapsed: time.Second})
	}
	got := s.Snapshot()
	kept := slices.ContainsFunc(got.Entries, func(e Entry) bool { return e.Key == frequent && e.Calls == 2*MaxEntries/100 })
	if len(got.Entries) > MaxEntries || got.Evictions == 0 || !kept {
		t.Errorf("%d entries after %d evictions; the frequent one is kept: %t", len(got.Entries), got.Evictions, kept)
	}
}

func TestReset(t *testing.T) {
	for match, want := range map[Key]int{{}: 0, {User: 1}: 1, {Database: 2}: 2, {User: 1, Query: 2}: 2, {Query: 9}: 3} {
		s := New()
		for _, k := range []Key{{1, 1, 1}, {1, 2, 2}, {2, 1, 2}} {
			s.Record(k, "", Execution{})
		}
		s.Reset(match)
		if got := len(s.Snapshot().Entries); got != want {
			t.Errorf("Reset(%v) left %d entries, want %d", match, got, want)
		}
	}
}
