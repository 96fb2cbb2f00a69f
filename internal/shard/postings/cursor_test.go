package postings

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

const modelRows = 40

// drawCursor returns a tree of cursors, and the set of rows that it must have. A nil cursor has all.
func drawCursor(t *rapid.T, depth int) (cursor, [modelRows]bool) {
	var has [modelRows]bool
	if depth == 0 || rapid.IntRange(0, 3).Draw(t, "leaf") == 0 {
		var rows list
		density := rapid.IntRange(0, 5).Draw(t, "density")
		for row := range has {
			if has[row] = density == 5 || rapid.IntRange(0, 3).Draw(t, "has") < density; has[row] {
				rows = append(rows, []byte{byte(row)})
			}
		}
		if density == 5 {
			return nil, has
		}
		return &rows, has
	}
	var counts [modelRows]int
	cursors := make([]cursor, rapid.IntRange(1, 5).Draw(t, "arguments"))
	for i := range cursors {
		cursors[i], has = drawCursor(t, depth-1)
		for row := range has {
			if has[row] {
				counts[row]++
			}
		}
	}
	least := rapid.IntRange(1, len(cursors)+1).Draw(t, "least")
	for row := range has {
		has[row] = counts[row] >= least
	}
	return combine(least, cursors), has
}

// TestCursorsAgainstSets compares nested unions, intersections and quorums with counting, for seeks that skip rows,
// repeat a target, or fall between two rows.
func TestCursorsAgainstSets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, has := drawCursor(t, 3)
		for from := 0; from < modelRows; from += rapid.IntRange(0, 6).Draw(t, "step") {
			if c == nil {
				if !has[from] {
					t.Fatalf("the cursor admits all rows, the model not row %d", from)
				}
				continue
			}
			target := []byte{byte(from)}
			if rapid.Bool().Draw(t, "between") {
				target, from = append(target, 0), from+1
			}
			var want []byte
			for row := modelRows - 1; row >= from; row-- {
				if has[row] {
					want = []byte{byte(row)}
				}
			}
			if got := c.seek(target); !bytes.Equal(got, want) {
				t.Fatalf("from %v: got %v, want %v", target, got, want)
			}
		}
	})
}
