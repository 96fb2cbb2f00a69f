package vecindex

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// cloud are rows without clusters around a point.
func cloud(n int, seed uint64, centre float64) [][]float32 {
	random := rand.New(rand.NewPCG(seed, 48))
	out := make([][]float32, n)
	for i := range out {
		out[i] = make([]float32, 48)
		for j := range out[i] {
			out[i][j] = float32(centre + random.NormFloat64()*math.Pow(float64(j+1), -0.3))
		}
	}
	return out
}

// TestLoadElsewhere: rows that are loaded beside those there were, too near to lie outside of
// all lists, are found at once and while lists are made for them, and so are the others.
func TestLoadElsewhere(t *testing.T) {
	const n, more, queries = 6000, 3000, 60
	for _, centre := range []float64{0.5, 1} {
		rows := append(cloud(n, 1, 0), cloud(more, 2, centre)...)
		x := built(t, distance.L2, rows[:n])
		look := func(what string) {
			t.Helper()
			for name, q := range map[string][][]float32{"old": cloud(queries, 3, 0), "new": cloud(queries, 4, centre)} {
				got := newExam(rows, q).aim(t, x, UsualTarget)
				t.Logf("%v %s: %s %v", centre, what, name, got)
				if got.recall < 0.93 {
					t.Errorf("%v %s: recall of %s rows is %.3f", centre, what, name, got.recall)
				}
			}
		}
		var ops []Op
		for i := n; i < len(rows); i++ {
			ops = append(ops, Op{Key: rowKey(i), Time: 2, Value: x.View().Entry(rows[i])})
		}
		if err := x.Apply(ops); err != nil {
			t.Fatal(err)
		}
		look("loaded")
		for seen := map[string]bool{}; ; {
			w, ok, err := x.Work(func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				break
			}
			if err := x.Apply(w.Ops); err != nil {
				t.Fatal(err)
			}
			if !seen[w.What] {
				seen[w.What] = true
				look(w.What)
			}
		}
	}
}

// TestFarFromZero: rows may be far from zero and near one another, as places in one town. Each
// comes to the nearest list all the same, and there is an end to the work.
func TestFarFromZero(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	rows := make([][]float32, 8000)
	for i := range rows {
		rows[i] = []float32{48.8 + 0.01*random.Float32(), 2.3 + 0.01*random.Float32()}
	}
	v := built(t, distance.L2, rows).View()
	astray := 0
	for _, l := range v.lists.from(int(FirstList)) {
		for _, r := range l.rows {
			rotated := make([]float32, v.c.size)
			v.c.rotate(rotated, rows[rowOf(r.key)])
			least := math.Inf(1)
			for at := range v.lists.from(int(FirstList)) {
				least = min(least, distance.L2Squared.Distance(rotated, v.centre(at+int(FirstList))))
			}
			if float64(r.square) > 1.1*least {
				astray++
			}
		}
	}
	if astray > len(rows)/100 {
		t.Errorf("%d of %d rows are not in the nearest list", astray, len(rows))
	}
}
