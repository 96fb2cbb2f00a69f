package vecindex

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

func versionLoader(rows [][]float32) Load {
	return func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil }
}

// TestPacksSpareReads counts what searches read without a cache, before and after packing.
func TestPacksSpareReads(t *testing.T) {
	data := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(8000, 40)
	n := storedIndex(t, distance.L2, data.Rows, 0)
	search := func() (answers []string, sum Stats) {
		n.scanned = 0
		for _, q := range data.Queries {
			v := n.x.View()
			f, err := v.Search(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Rows: rowsOf(data.Rows)})
			n.check(err)
			answers, sum.Lists, sum.Compared = append(answers, show(f.Hits)), sum.Lists+f.Lists, sum.Compared+f.Compared
		}
		return answers, sum
	}
	n.Wait()
	want, before := search()
	for n.pack(versionLoader(data.Rows)) {
	}
	n.restart()
	if n.pack(nil) {
		t.Error("a restart forgets which lists are packed")
	}
	got, after := search()
	if t.Log(before, after); n.scanned != after.Lists || 3*after.Compared > before.Compared {
		t.Errorf("%d lists took %d pairs, and %d rows were read instead of %d", after.Lists, n.scanned, after.Compared, before.Compared)
	}
	if !slices.Equal(got, want) {
		t.Errorf("packed lists find\n%v, want\n%v", got, want)
	}
}

// storedPairs is a ListStore as the first version wrote it: a list with a pack, from which one row has
// left and to which one has come, and a row without a vector.
const storedPairs = `
6400000000=0100000000000000000000000000000000000000000000000100000000
6400000002=0200000000000000000000000000344000000000000039400200000001
6d000000000000000700000003=050000000000000000
6d000000020000000700000000=
6d000000020000000700000002=0400000000000000020000c841d18d503f9f4b287a77f88bb4
6d00000002ffffffff=1100000007000000000200000000000000020000803fc1091c3ee6496adf66f888e207cc333da2e74a3cd66b86db88b3575a8890a558cab9688aa558b8386582ca8c56a57692a755d58911000000070000000103000000000000000200008040c1099c3e9d8f0c7a37a4cf34d41fb13d9238cc3c6daa79a5a8da768676aa648785d59a689b6ddd28658b86e5b9a954d8565d9b85
`

func (n *node) dump() (text string) {
	for _, prefix := range slices.Sorted(maps.Keys(n.lists)) {
		for _, key := range slices.Sorted(maps.Keys(n.lists[prefix])) {
			text += fmt.Sprintf("%x=%x\n", prefix+key, n.lists[prefix][key])
		}
	}
	return text
}

// TestStoredListsAreStable holds the stored format: what is written, and that it can be read.
func TestStoredListsAreStable(t *testing.T) {
	rows := [][]float32{{1, 0}, {0, 2}, {3, 4}, nil}
	n := newNode(t, Shape{Metric: distance.L2, Dims: 2}, 0)
	n.convert()
	n.commit(n.x.View().openListOps([][]float32{make([]float32, 64)})...)
	put := func(row int) { n.commit(Op{Key: rowKey(row), Value: n.x.Entry(rows[row])}) }
	put(0)
	put(1)
	n.Wait()
	n.pack(versionLoader(rows))
	put(2)
	put(3)
	n.commit(Op{Key: rowKey(0), Delete: true})
	if n.Wait(); "\n"+n.dump() != storedPairs && runtime.GOARCH == "amd64" { // others round in their own ways
		t.Errorf("the store has\n%s", n.dump())
	}
	n.lists = map[string]map[string][]byte{}
	for line := range strings.FieldsSeq(storedPairs) {
		key, value, _ := strings.Cut(line, "=")
		k, _ := hex.DecodeString(key)
		v, _ := hex.DecodeString(value)
		n.Set(k, v)
	}
	n.restart()
	f, err := n.x.View().Search(Query{Vector: rows[0], K: 4, At: n.now, Effort: 100, Rows: rowsOf(rows)})
	if got := show(f.Hits); err != nil || got != "1:5 2:20 " || len(f.Void) != 1 {
		t.Errorf("found %s and %d rows without a vector: %v", got, len(f.Void), err)
	}
}

func TestDamagedPack(t *testing.T) {
	pack := appendPacked(nil, storedRow{key: []byte("key"), value: []byte("value"), fine: []byte("fine")})
	for end := 1; end < len(pack); end++ {
		if err := unpack(pack[:end], len("value"), nil, len("fine"), nil); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d of %d bytes: %v", end, len(pack), err)
		}
	}
}
