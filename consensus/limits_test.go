package consensus

import (
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/cluster"
)

// TestWrittenMapIsReadable draws changes around the limits of a transaction, some of them invalid. Each is either
// refused or read back by a new process.
func TestWrittenMapIsReadable(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		store := NewFake().Client("test")
		m := foundMap(t, store)
		want, err := putCells(t, m, 1, cells(rapid.IntRange(1, 3*txnWritesMax).Draw(rt, "pages"), 1<<pageBits, 1))
		if err != nil {
			rt.Fatal(err)
		}
		added := cells(rapid.IntRange(1, 3*txnWritesMax).Draw(rt, "more"), 1<<pageBits, 1)
		added.Cells[0].Shard += cluster.ShardID(rapid.SampledFrom([]int{0, 99}).Draw(rt, "unknown owner"))
		next, err := m.Edit(t.Context(), func(now *cluster.Map) (*cluster.Map, error) {
			next := *now
			next.Version, next.CellSets = now.Version+1, map[uint32]cluster.CellSet{1: now.CellSets[1], 2: added}
			return &next, nil
		})
		if err == nil {
			want = next
		} else if added.Cells[0].Shard < 99 {
			rt.Fatal(err)
		}
		if got, _, err := ClusterMap(store).Load(t.Context()); err != nil || !sameMap(got, want) {
			rt.Fatalf("the map is not read back: %v", err)
		}
	})
}

// digit writes any number, and reads only those below ten.
type digit int

func (d digit) MarshalText() ([]byte, error) { return fmt.Append(nil, int(d)), nil }

func (d *digit) UnmarshalText(text []byte) error {
	if len(text) != 1 {
		return errors.New("not a digit")
	}
	*d = digit(text[0] - '0')
	return nil
}

func TestUnreadableDocumentIsNotWritten(t *testing.T) {
	doc := At[digit](NewFake().Client("test"), "digit")
	for _, next := range []digit{9, 10} {
		_, refused := doc.Update(t.Context(), func(d *digit) error { *d = next; return nil })
		if got, _, err := doc.Load(t.Context()); err != nil || got != 9 || (refused == nil) != (next == 9) {
			t.Errorf("writing %d: %v; then read %d, %v", next, refused, got, err)
		}
	}
}
