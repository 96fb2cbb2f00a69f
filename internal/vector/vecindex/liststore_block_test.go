package vecindex

import (
	"encoding/hex"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestBlocksBuildFewRows converts packs to blocks, and counts what searches without a cache read and build.
func TestBlocksBuildFewRows(t *testing.T) {
	data := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(8000, 40)
	n := storedIndex(t, distance.L2, data.Rows, 0)
	search := func() (answers []string, sum Stats, built int) {
		n.scanned = 0
		for _, q := range data.Queries {
			v, memory := n.x.View(), new(scratch)
			s := v.begin(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Rows: rowsOf(data.Rows)}, memory)
			n.check(s.lists())
			s.sortHits()
			for _, b := range memory.buffers.all {
				built += len(b.arena)
			}
			answers, sum.Lists, sum.Compared = append(answers, show(s.Hits)), sum.Lists+s.Lists, sum.Compared+s.Compared
		}
		return answers, sum, built
	}
	for n.Wait(); n.pack(versionLoader(data.Rows)); {
	}
	want, packed, all := search()
	loads := 0
	for n.blocks = true; n.pack(func(key string, _ uint64) ([]float32, bool, error) { loads++; return data.Rows[rowOf(key)], true, nil }); {
	}
	if loads > len(data.Rows)/100 { // only a row that is its list's centre has no fine code in the pack
		t.Errorf("the conversion has read %d rows", loads)
	}
	n.restart()
	if n.pack(nil) {
		t.Error("a restart forgets which lists are blocks")
	}
	got, blocked, few := search()
	t.Logf("packs: %+v, %d rows built; blocks: %+v, %d rows built, %d pairs read", packed, all, blocked, few, n.scanned)
	if !slices.Equal(got, want) || blocked != packed {
		t.Errorf("blocks find\n%v with %+v, want\n%v with %+v", got, blocked, want, packed)
	}
	if 2*few > all || n.scanned > 2*blocked.Lists {
		t.Errorf("%d lists took %d pairs, and %d rows were built instead of %d", blocked.Lists, n.scanned, few, all)
	}
}

// storedBlock is storedPairs with a block for its pack.
const storedBlock = `
6400000000=0100000000000000000000000000000000000000000000000100000000
6400000002=0200000000000000000000000000344000000000000039400200000002
6600000002=42cb289e8d64c76f07cc333da2e74a3cd66b86db88b3575a8890a558cab9688aa558b8386582ca8c56a57692a755d589d41fb13d9238cc3c6daa79a5a8da768676aa648785d59a689b6ddd28658b86e5b9a954d8565d9b85
6d000000000000000700000003=050000000000000000
6d000000020000000700000000=
6d000000020000000700000002=0400000000000000020000c841d18d503f9f4b287a77f88bb4
6d00000002ffffffff02=0200000042cb289e8d64c76fe6496adf66f888e29d8f0c7a37a4cf340000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000803f00008040000000000000000000000000000000000000000000000000c1091c3ec1099c3e000000000000000000000000000000000000000000000000000008420000084200000000000000000000000000000000000000000000000067e4b33d67e4333e00000000000000000000000000000000000000000000000002000000000000000300000000000000080000001000000000000007000000000000000700000001
`

// TestBlocksAreStable holds the stored format: what is written, and that it can be read.
func TestBlocksAreStable(t *testing.T) {
	rows := [][]float32{{1, 0}, {0, 2}, {3, 4}, nil}
	n := newNode(t, Shape{Metric: distance.L2, Dims: 2}, 0)
	n.blocks = true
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
	if n.Wait(); "\n"+n.dump() != storedBlock && runtime.GOARCH == "amd64" { // others round in their own ways
		t.Errorf("the store has\n%s", n.dump())
	}
	n.lists = map[string]map[string][]byte{}
	var value []byte
	for line := range strings.FieldsSeq(storedBlock) {
		key, text, _ := strings.Cut(line, "=")
		k, _ := hex.DecodeString(key)
		value, _ = hex.DecodeString(text)
		n.Set(k, value)
	}
	n.restart()
	f, err := n.x.View().Search(Query{Vector: rows[0], K: 4, At: n.now, Effort: 100, Rows: rowsOf(rows)})
	if got := show(f.Hits); err != nil || got != "1:5 2:20 " || len(f.Void) != 1 {
		t.Errorf("found %s and %d rows without a vector: %v", got, len(f.Void), err)
	}
	for end := range len(value) { // the last pair is the block
		if _, err := n.x.c.decodeBlock(new(list), value[:end]); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d of %d bytes: %v", end, len(value), err)
		}
	}
}

// TestPackingUsesCachedFineCodes packs an index whose backfill has cached fine codes, and one whose has not.
func TestPackingUsesCachedFineCodes(t *testing.T) {
	rows := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(3000, 0).Rows
	pack := func(cached bool) (stored string, loads int) {
		n := storedIndex(t, distance.L2, rows, int64(350*len(rows)))
		if n.Wait(); cached {
			for key, r := range maps.Clone(n.x.mu.rows) {
				n.x.KeepFineCodes([]Op{{Key: []byte(key), Time: r.created}}, rows[rowOf(key):])
			}
		}
		for n.blocks = true; n.pack(func(key string, _ uint64) ([]float32, bool, error) { loads++; return rows[rowOf(key)], true, nil }); {
		}
		return n.dump(), loads
	}
	want, all := pack(false)
	if got, few := pack(true); got != want || all < len(rows)/2 || 10*few > all {
		t.Errorf("packing has read %d rows with cached codes and %d without; equal blocks: %v", few, all, got == want)
	}
}

// TestPresortedCodes packs with codes that the owner has computed, of which some are of other versions. The
// blocks are those of a packing that reads all rows.
func TestPresortedCodes(t *testing.T) {
	rows := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Queries: vectordata.LikeRows}.Generate(3000, 0).Rows
	read, n := storedIndex(t, distance.L2, rows, 0), storedIndex(t, distance.L2, rows, 0)
	read.Wait()
	for read.blocks = true; read.pack(versionLoader(rows)); {
	}
	n.Wait()
	v, loads, outdated := n.x.View(), 0, 0
	uncoded := v.UncodedRows()
	presorted := func(list uint32, f func(string, uint64, []byte)) error {
		return v.eachStored(list, func(r storedRow) error {
			row := rowOf(string(r.key))
			if _, code := v.FineCode(r.value[8:], rows[row]); row%10 > 0 {
				f(string(r.key), r.created(), code)
			} else {
				outdated++
				f(string(r.key), r.created()-1, make([]byte, len(code)))
			}
			return nil
		})
	}
	for {
		p, err := n.x.NextBlockPacking(presorted, func(key string, _ uint64) ([]float32, bool, error) { loads++; return rows[rowOf(key)], true, nil })
		if n.check(err); p == nil {
			break
		}
		n.check(p.Store())
		n.Wait()
	}
	if left := n.x.View().UncodedRows(); n.dump() != read.dump() || loads != outdated || uncoded < len(rows)/2 || left != 0 {
		t.Errorf("%d rows read for %d outdated codes; %d rows uncoded before, %d after; equal blocks: %v", loads, outdated, uncoded, left, n.dump() == read.dump())
	}
}
