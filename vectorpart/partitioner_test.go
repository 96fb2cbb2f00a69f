package vectorpart

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
)

// trained is a small table, made once for the tests that only read it.
var trained = sync.OnceValues(func() (fixture, error) {
	f := fixture{base: clustered(2000, 8, 20, 3)}
	var err error
	if f.set, err = centroids.Train(f.base, centroids.Options{K: 16, Metric: distance.L2, Seed: 1}); err != nil {
		return f, err
	}
	f.coverage, err = Learn(f.set, f.base, 1)
	return f, err
})

type fixture struct {
	base     [][]float32
	set      *centroids.Set
	coverage *Coverage
}

func fix(t testing.TB) (fixture, *Partitioner) {
	t.Helper()
	f, err := trained()
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(f.set, f.coverage, ownersOf(f.set, 4))
	if err != nil {
		t.Fatal(err)
	}
	return f, p
}

func TestPlace(t *testing.T) {
	f, p := fix(t)
	for _, v := range f.base[:200] {
		cell, err := p.Place(v)
		if err != nil {
			t.Fatal(err)
		}
		if near, err := f.set.Nearest(v); err != nil || near.Cell != cell {
			t.Fatalf("placed in %d, nearest is %v, %v", cell, near, err)
		}
		if o, ok := p.Owner(cell); !ok || o.Shard == cluster.None {
			t.Fatalf("cell %d has no owner", cell)
		}
	}
	var dims *DimsError
	if _, err := p.Place([]float32{1}); !errors.As(err, &dims) || dims.Want != 8 || dims.Got != 1 {
		t.Errorf("short vector: %v", err)
	}
	if _, err := p.Route([]float32{1}, 10, 0.9); !errors.As(err, &dims) {
		t.Errorf("short query: %v", err)
	}
	if _, err := p.Place([]float32{0, 0, 0, 0, 0, 0, 0, float32(math.Inf(1))}); !errors.Is(err, centroids.ErrNotFinite) {
		t.Errorf("infinite vector: %v", err)
	}
}

// TestRoute: cells and rest are all cells once, shards are the owners of cells,
// and a greater recall never asks less.
func TestRoute(t *testing.T) {
	f, learned := fix(t)
	bare, err := New(f.set, nil, ownersOf(f.set, 4))
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		p := rapid.SampledFrom([]*Partitioner{learned, bare}).Draw(t, "partitioner")
		q := rapid.SliceOfN(rapid.Float32Range(-4, 4), 8, 8).Draw(t, "q")
		k := rapid.IntRange(-1, 3000).Draw(t, "k")
		before := 0
		for _, recall := range []float64{-1, 0, 0.5, 0.9, 0.95, 0.99, 0.9999, 1, 7} {
			r, err := p.Route(q, k, recall)
			if err != nil {
				t.Fatal(err)
			}
			all := slices.Concat(r.Cells, r.Rest)
			slices.Sort(all)
			if len(slices.Compact(all)) != 16 || len(r.Cells)+len(r.Rest) != 16 || len(r.Cells) == 0 {
				t.Fatalf("cells %v, rest %v", r.Cells, r.Rest)
			}
			for _, cell := range r.Cells {
				if o, _ := p.Owner(cell); !slices.Contains(r.Shards, o.Shard) {
					t.Fatalf("cell %d belongs to %v, shards are %v", cell, o, r.Shards)
				}
			}
			// One shard may come on top in any case: that of the nearest centroid.
			if len(r.Shards)+1 < before || (recall >= 1 && len(r.Rest) > 0) || r.Reason == "" {
				t.Fatalf("recall %v asks %d shards, less asked %d: %q", recall, len(r.Shards), before, r.Reason)
			}
			before = len(r.Shards)
		}
	})
}

func TestRouteReasons(t *testing.T) {
	f, p := fix(t)
	for _, c := range []struct {
		k      int
		recall float64
		want   string
	}{
		{10, 1, "all cells: exact"},
		{10, math.NaN(), "all cells: exact"},
		{101, 0.9, "all cells: recall 0.9 for 101 rows is outside the calibrated range"},
	} {
		r, err := p.Route(f.base[0], c.k, c.recall)
		if err != nil {
			t.Fatal(err)
		}
		if r.Reason != c.want || len(r.Rest) > 0 {
			t.Errorf("k=%d recall=%v: %q, rest %v, want %q", c.k, c.recall, r.Reason, r.Rest, c.want)
		}
	}
	r, err := p.Route(f.base[0], 10, 0.9)
	if err != nil || len(r.Rest) == 0 {
		t.Errorf("nothing is left out: %+v, %v", r, err)
	}
}

// TestUntrained: before training rows go by hash, and every query asks all.
func TestUntrained(t *testing.T) {
	owners := cluster.CellSet{Cells: []cluster.CellOwner{{Cell: 1, Owner: cluster.Owner{Shard: 1, Epoch: 1}}, {Cell: 2, Owner: cluster.Owner{Shard: 2, Epoch: 1}}}}
	p, err := New(nil, nil, owners)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Place([]float32{1}); !errors.Is(err, ErrUntrained) {
		t.Errorf("placed: %v", err)
	}
	if a, b := p.PlaceHash(0), p.PlaceHash(math.MaxUint64); a != 1 || b != 2 {
		t.Errorf("hashes go to cells %d and %d", a, b)
	}
	r, err := p.Route([]float32{1}, 10, 0.5)
	if err != nil || !slices.Equal(r.Cells, []uint32{1, 2}) || !slices.Equal(r.Shards, []uint16{1, 2}) {
		t.Errorf("route %+v, %v", r, err)
	}
}

// TestRetired: a cell that was split is asked until its rows are gone.
func TestRetired(t *testing.T) {
	f, p := fix(t)
	next, children, err := f.set.Split(1, f.base[:100])
	if err != nil {
		t.Fatal(err)
	}
	owners := ownersOf(f.set, 4)
	for _, id := range children {
		owners.Cells = append(owners.Cells, cluster.CellOwner{Cell: id, Owner: cluster.Owner{Shard: 1, Epoch: 1}})
	}
	if _, err := New(next, f.coverage, owners); !errors.Is(err, ErrInvalid) {
		t.Errorf("coverage of an older generation: %v", err)
	}
	if _, err := New(p.set, p.coverage, cluster.CellSet{Cells: owners.Cells[1:]}); !errors.Is(err, ErrInvalid) {
		t.Errorf("cell without owner: %v", err)
	}
	if _, err := New(nil, f.coverage, owners); !errors.Is(err, ErrInvalid) {
		t.Errorf("coverage without centroids: %v", err)
	}
	if p, err = New(next, nil, owners); err != nil {
		t.Fatal(err)
	}
	r, err := p.Route(f.base[0], 10, 0)
	if err != nil || len(r.Cells) != 2 || r.Cells[1] != 1 || slices.Contains(r.Rest, 1) {
		t.Errorf("route %+v, %v, want one cell and the retired cell 1", r, err)
	}
}

func TestLearnRefuses(t *testing.T) {
	f, _ := fix(t)
	if _, err := Learn(f.set, f.base[:50], 1); !errors.Is(err, ErrInvalid) {
		t.Errorf("small sample: %v", err)
	}
	short := slices.Concat(f.base[:200], [][]float32{{1}})
	var dims *DimsError
	if _, err := Learn(f.set, short, 1); !errors.As(err, &dims) {
		t.Errorf("short row: %v", err)
	}
}

// TestLearnOddData: equal rows, few rows and zero rows are learned from without
// harm.
func TestLearnOddData(t *testing.T) {
	equal := make([][]float32, 150)
	for i := range equal {
		equal[i] = []float32{1, 2}
	}
	zeros := clustered(150, 2, 3, 1)
	for i := range 20 {
		zeros[i*7] = []float32{0, 0}
	}
	for name, rows := range map[string][][]float32{"equal": equal, "zeros": zeros} {
		for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct, distance.L1} {
			set, err := centroids.Train(rows, centroids.Options{K: 4, Metric: m})
			if err != nil {
				t.Fatal(err)
			}
			c, err := Learn(set, rows, 1)
			if err != nil {
				t.Fatalf("%s, %v: %v", name, m, err)
			}
			p, err := New(set, c, ownersOf(set, 2))
			if err != nil {
				t.Fatal(err)
			}
			if r, err := p.Route([]float32{0, 0}, 5, 0.9); err != nil || len(r.Cells) == 0 {
				t.Errorf("%s, %v: %+v, %v", name, m, r, err)
			}
		}
	}
}

func TestEncode(t *testing.T) {
	f, _ := fix(t)
	owners := ownerMap(ownersOf(f.set, 4))
	for _, c := range []*Coverage{f.coverage.Settle(f.set, owners, equalShards(owners)), f.coverage.Settle(f.set, owners, nil), nil} {
		raw := Encode(f.set, c)
		set, back, err := Decode(raw)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(set, f.set) || !reflect.DeepEqual(back, c) {
			t.Errorf("decoding changed the set or its coverage")
		}
		for i := 0; i < len(raw); i += 1 + len(raw)/500 {
			raw[i] ^= 0x10
			if _, _, err := Decode(raw); !errors.Is(err, ErrInvalid) {
				t.Fatalf("byte %d changed: %v", i, err)
			}
			raw[i] ^= 0x10
			if _, _, err := Decode(raw[:i]); !errors.Is(err, ErrInvalid) {
				t.Fatalf("cut to %d: %v", i, err)
			}
		}
	}
}

// TestDecodeFormer holds that cells are read that were learned before thresholds were measured on
// the shards: the number at 72 and what follows from it were not there, nor how near neighbours come.
func TestDecodeFormer(t *testing.T) {
	f, _ := fix(t)
	plain := *f.coverage
	plain.strata, plain.ceilings, plain.curves = nil, nil, slices.Clone(plain.curves)
	for i := range plain.curves {
		plain.curves[i].shifts = nil
	}
	upright := plain
	upright.shape.biasWeight, upright.bias, upright.nearness = 0, cellBias{}, nearness{}
	raw := Encode(f.set, &upright)
	body := slices.Concat(raw[:4], []byte{1, 0, 0, 0}, raw[8:72], raw[76:len(raw)-4-48])
	former := binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, castagnoli))
	set, c, err := Decode(former)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(Encode(set, c), raw) {
		t.Error("what was read is not what was written")
	}
	biased := plain
	biased.nearness = nearness{}
	with, at := Encode(f.set, &biased), len(raw)-4-48
	set, c, err = Decode(sealed(slices.Concat(with[:4], []byte{3, 0, 0, 0}, with[8:at], with[at+48:len(with)-4])))
	if err != nil || !bytes.Equal(Encode(set, c), with) {
		t.Errorf("version 3 is not read as it was written: %v", err)
	}
	ageless := plain
	ageless.nearness.outlying = 0
	with = Encode(f.set, &ageless)
	for version, has := range map[byte]int{4: 24, 5: 32} {
		set, c, err = Decode(sealed(slices.Concat(with[:4], []byte{version, 0, 0, 0}, with[8:at+has], with[at+48:len(with)-4])))
		if err != nil || !bytes.Equal(Encode(set, c), with) {
			t.Errorf("version %d is not read as it was written: %v", version, err)
		}
	}
	with = Encode(f.set, &plain)
	set, c, err = Decode(sealed(slices.Concat(with[:4], []byte{6, 0, 0, 0}, with[8:at+44], with[at+48:len(with)-4])))
	if err != nil || !bytes.Equal(Encode(set, c), with) {
		t.Errorf("version 6 is not read as it was written: %v", err)
	}
}

// FuzzDecode mends the checksum, so that what lies behind it is tried.
func FuzzDecode(f *testing.F) {
	fx, err := trained()
	if err != nil {
		f.Fatal(err)
	}
	for _, c := range []*Coverage{fx.coverage, nil} {
		raw := Encode(fx.set, c)
		f.Add(raw[:len(raw)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		set, c, err := Decode(sealed(body))
		if err != nil {
			return
		}
		p, err := New(set, c, ownersOf(set, 2))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Route(make([]float32, set.Dims), 10, 0.9); err != nil {
			t.Fatal(err)
		}
	})
}

func BenchmarkRoute(b *testing.B) {
	base := clustered(8000, 100, 60, 1)
	for _, k := range []int{64, 256, 512} {
		b.Run(fmt.Sprintf("cells=%d/dims=100", k), func(b *testing.B) {
			set, err := centroids.Train(base, centroids.Options{K: k, Metric: distance.L2, Iterations: 3})
			if err != nil {
				b.Fatal(err)
			}
			c, err := Learn(set, base, 1)
			if err != nil {
				b.Fatal(err)
			}
			p, err := New(set, c, ownersOf(set, 8))
			if err != nil {
				b.Fatal(err)
			}
			for i := 0; b.Loop(); i++ {
				if _, err := p.Route(base[i%len(base)], 10, 0.95); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestAfter: while rows are on their way a vector is looked for where either placement has it.
func TestAfter(t *testing.T) {
	base := clustered(3000, 8, 12, 1)
	was, err := centroids.Train(base[:1000], centroids.Options{K: 16, Metric: distance.L2})
	if err != nil {
		t.Fatal(err)
	}
	now, err := was.Adjust(base, 20, 200)
	if err != nil || now == was {
		t.Fatal("the cells fit", err)
	}
	partitioner := func(set *centroids.Set) *Partitioner {
		c, err := Learn(set, base, 1)
		if err != nil {
			t.Fatal(err)
		}
		p, err := New(set, c, ownersOf(set, 3))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := partitioner(now).After(partitioner(was))
	for _, v := range base[:500] {
		r, err := p.Route(v, 1, 0.5)
		if err != nil {
			t.Fatal(err)
		}
		for _, set := range []*centroids.Set{was, now} {
			if near, _ := set.Nearest(v); !slices.Contains(r.Cells, near.Cell) {
				t.Fatalf("cell %d of generation %d is not asked: %v", near.Cell, set.Generation, r.Cells)
			}
		}
		if all := slices.Concat(r.Cells, r.Rest); len(all) != len(slices.Compact(slices.Sorted(slices.Values(all)))) {
			t.Fatalf("cells come twice: %v", all)
		}
	}
}

func ownerMap(set cluster.CellSet) map[uint32]cluster.ShardID {
	owners := map[uint32]cluster.ShardID{}
	for _, c := range set.Cells {
		owners[c.Cell] = c.Shard
	}
	return owners
}

// equalShards returns the owners as shards of the usual weight.
func equalShards(owners map[uint32]cluster.ShardID) (shards []Shard) {
	for _, id := range slices.Compact(slices.Sorted(maps.Values(owners))) {
		shards = append(shards, Shard{id, 100})
	}
	return shards
}

// TestHolding: the more rows a table has beside those of the sample, the fewer cells have the
// neighbours of a query, and they are found as often.
func TestHolding(t *testing.T) {
	f, p := fix(t)
	all := clustered(10*len(f.base)+500, 8, 20, 3)
	s := newSearch(t, p, distance.L2, all[500:], all[:500], 10)
	before, after := s.route(t, p, 0.95), s.route(t, p.Holding(float64(len(all)-500)), 0.95)
	if t.Logf("%+v, %+v", before, after); after.cells > 0.9*before.cells || after.recall < 0.95 {
		t.Errorf("recall %.3f in %.1f cells, %.1f for a table like the sample", after.recall, after.cells, before.cells)
	}
}

// TestSettle: what was measured on some shards asks fewer of them, and counts only there.
func TestSettle(t *testing.T) {
	f, _ := fix(t)
	shards := []Shard{{1, 100}, {2, 100}, {3, 100}, {4, 100}, {5, 100}, {6, 100}, {7, 100}, {8, 100}}
	owners, err := Assign(f.set, f.coverage, shards)
	if err != nil {
		t.Fatal(err)
	}
	settled := f.coverage.Settle(f.set, owners, nil)
	ask := func(c *Coverage, owners cluster.CellSet) (sum int) {
		p, err := New(f.set, c, owners)
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range f.base[:200] {
			r, err := p.Route(q, 10, 0.9)
			if err != nil {
				t.Fatal(err)
			}
			sum += len(r.Shards)
		}
		return sum
	}
	here := cellSet(owners)
	if before, after := ask(f.coverage, here), ask(settled, here); after >= before {
		t.Errorf("%d shards asked, %d when it is not settled", after, before)
	}
	elsewhere := ownersOf(f.set, 8)
	if before, after := ask(f.coverage, elsewhere), ask(settled, elsewhere); after != before {
		t.Errorf("on other shards: %d asked, %d when it is not settled", after, before)
	}
}
