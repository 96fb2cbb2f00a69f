package vecindex

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// withCentres returns an empty index that has a list for each vector, and a second level from so many
// elements on.
func withCentres(t testing.TB, vectors [][]float32, groupedFrom int) *Index {
	x := New(Shape{Metric: distance.L2, Dims: len(vectors[0])}, NewRoom(1<<30), nil)
	x.c.groupedFrom = groupedFrom
	write(t, x, x.View().openListOps(rotatedAll(x, vectors)), nil)
	return x
}

func rotatedAll(x *Index, vectors [][]float32) (out [][]float32) {
	for _, v := range vectors {
		out = append(out, make([]float32, x.c.size))
		x.c.rotate(out[len(out)-1], v)
	}
	return out
}

// TestGroupsKeepOrder holds that placing and ranking through the second level give what comparing all
// centres would, while lists are opened, closed and removed, and for data far from the origin.
func TestGroupsKeepOrder(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		data := vectordata.NewEmbeddings(rapid.SampledFrom([]int{2, 64, 300}).Draw(r, "dims"), 1)
		scale, offset := rapid.SampledFrom([]float32{1e-8, 1, 1e8}).Draw(r, "scale"), rapid.SampledFrom([]float32{0, 100}).Draw(r, "offset")
		drawn := rapid.IntRange(0, 1e6).Draw(r, "first")
		draw := func(n int) [][]float32 {
			vectors := embeddings(data, drawn, n)
			for drawn += n; n > 0; n-- {
				for j := range vectors[n-1] {
					vectors[n-1][j] = scale * (offset + vectors[n-1][j])
				}
			}
			return vectors
		}
		x := withCentres(t, draw(rapid.IntRange(1, 100).Draw(r, "lists")), 1)
		for range 4 {
			v := x.View()
			ops := v.openListOps(rotatedAll(x, draw(rapid.IntRange(1, 60).Draw(r, "opened"))))
			share := rapid.IntRange(2, 9).Draw(r, "share")
			for i, l := range v.lists.from(int(FirstList)) {
				if i%share == 0 {
					ops = append(ops, Op{Key: ListKey(l.number), Delete: true})
				} else if i%share == 2 {
					ops = append(ops, v.closeListOp(l))
				}
			}
			write(t, x, ops, nil)
			for _, q := range draw(2) {
				checkOrder(r, x.View(), q)
				checkOrder(r, v, q) // which shares groups with the newer one
			}
		}
	})
}

func checkOrder(t *rapid.T, v *View, q []float32) {
	if v.level == nil {
		t.Fatal("the index has no second level")
	}
	s := v.begin(Query{Vector: q, K: 1}, new(scratch))
	var want []float64
	nearest := math.Inf(1)
	for i, l := range v.lists.from(int(FirstList)) {
		if want = append(want, distance.L2Squared.Distance(s.rotated, v.at(i, v.c.size))); l.open {
			nearest = min(nearest, want[i])
		}
	}
	differs := func(got, want float64) bool { return math.Abs(got-want) > roundingShareMax*want }
	if _, got := v.nearest(s.rotated); differs(float64(got), nearest) {
		t.Fatalf("the nearest open list is at %v, want %v", got, nearest)
	}
	order := s.rank()
	for i, square := range slices.Sorted(slices.Values(want)) {
		if next, ok := order.next(s); !ok || differs(next.rank, square) || differs(next.rank, want[next.at-int(FirstList)]) {
			t.Fatalf("list %d is %+v, %t; want one at %v", i, next, ok, square)
		}
	}
	if next, ok := order.next(s); ok {
		t.Fatalf("%+v comes twice", next)
	}
}

// TestGroupsReadFew counts the centres that are read to find the nearest one, and the nearest twenty.
func TestGroupsReadFew(t *testing.T) {
	const dims, lists, queries = 768, 1400, 50
	data := vectordata.NewEmbeddings(dims, 1)
	v := withCentres(t, embeddings(data, 0, lists), groupedFrom(dims)).View()
	var read [20]int
	for _, q := range embeddings(data, lists, queries) {
		s := v.begin(Query{Vector: q, K: 1}, new(scratch))
		order := s.rank()
		for i := range read {
			order.next(s)
			read[i] += s.prefilter.read
		}
	}
	if t.Logf("of %d centres, %d and %d are read", lists, read[0]/queries, read[19]/queries); read[0] > queries*lists/15 || read[19] > queries*lists/3 {
		t.Fail()
	}
}

// TestGroupsAreShared holds that a new list makes the applier code only its own group.
func TestGroupsAreShared(t *testing.T) {
	vectors := embeddings(vectordata.NewEmbeddings(64, 1), 0, 401)
	x := withCentres(t, vectors[1:], 1)
	before := x.View().level
	write(t, x, x.View().openListOps(rotatedAll(x, vectors[:1])), nil)
	coded := 0
	for i, g := range x.View().level.groups {
		if g.coded != before.groups[i].coded {
			coded++
		}
	}
	if coded != 1 {
		t.Errorf("%d of %d groups were coded", coded, len(before.groups))
	}
}

// BenchmarkCentres places rows and searches in an index of trained but empty lists, with a second level
// and without. The search takes 25 lists and makes its pass for a stored vector.
func BenchmarkCentres(b *testing.B) {
	for _, size := range []struct{ dims, rows int }{{128, 10_000_000}, {384, 1_000_000}, {768, 333_000}, {768, 10_000_000}, {3072, 333_000}} {
		data := vectordata.NewEmbeddings(size.dims, 1)
		var centres [][]float32
		var err error
		for levels, from := range []int{math.MaxInt, 1} {
			b.Run(fmt.Sprintf("dims=%d/rows=%d/levels=%d", size.dims, size.rows, levels+1), func(b *testing.B) {
				x := New(Shape{Metric: distance.L2, Dims: size.dims}, NewRoom(0), nil)
				if x.c.groupedFrom = from; centres == nil {
					lists := size.rows / listRowsFor(size.rows)
					if centres, err = x.c.train(embeddings(data, 0, 6*lists), lists); err != nil {
						b.Fatal(err)
					}
				}
				write(b, x, x.View().openListOps(centres), nil)
				benchmarkCentres(b, x.View(), embeddings(data, -1000, 500))
			})
		}
	}
}

func benchmarkCentres(b *testing.B, v *View, queries [][]float32) {
	memory, spent := new(scratch), map[string]float64{}
	for b.Loop() {
		for unit, work := range map[string]func(q []float32){
			"place-µs": func(q []float32) { v.Entry(q) },
			"rank-µs": func(q []float32) {
				s := v.begin(Query{Vector: q, K: 1}, memory)
				for order, i := s.rank(), 0; i < 25; i++ {
					order.next(s)
				}
				s.lacksContrast()
				if err := s.searchBoundaries(); err != nil {
					b.Fatal(err)
				}
			},
		} {
			began := cpu()
			for _, q := range queries {
				work(q)
			}
			spent[unit] += float64((cpu() - began).Microseconds()) / float64(len(queries))
		}
	}
	for unit, sum := range spent {
		b.ReportMetric(sum/float64(b.N), unit)
	}
	b.ReportMetric(float64(v.Lists()), "lists")
	b.ReportMetric(0, "ns/op")
}
