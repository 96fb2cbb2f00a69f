package maxsim

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

func TestDistance(t *testing.T) {
	q := NewQuery([][]float32{{1, 0}, {0, 2}})
	if got := q.Distance([][]float32{{-3, -1}, {-2, -4}}); got != 4 {
		t.Errorf("distance %v, want 4", got)
	}
}

// TestSketchIsStable holds the stored format.
func TestSketchIsStable(t *testing.T) {
	sketch := NewSketcher(3).Sketch([][]float32{{1, -2, 0.5}, {0, 0, 0}, {math.MaxFloat32, math.MaxFloat32, 1}})
	if got, want := hex.EncodeToString(sketch), "331fecc0cf1cc8f50c3f050f01d2cf73c08901010101010101010101010101010101808096665a59666a559a695a9aa96a6559a9fecb"; got != want || bytes.IndexByte(sketch, 0) >= 0 {
		t.Errorf("sketch %s, want %s", got, want)
	}
}

// TestReranking reaches the recall with a small part of the documents.
func TestReranking(t *testing.T) {
	const n, k = 2500, 10
	vocabularies := map[string][][]float32{"topics": vectordata.Topics(5000, 128, 500, 0.5), "wide": vectordata.Topics(2000, 300, 500, 0.5)}
	if folder := os.Getenv("HELIOS_DATA"); folder != "" {
		vocabularies["words"] = vectordata.Read(t, filepath.Join(folder, "glove100", "base.fvecs"), 20_000)
	}
	for name, vocabulary := range vocabularies {
		s, docs := NewSketcher(len(vocabulary[0])), vectordata.Passages(vocabulary, n, 24, 1)
		var sketches [][]byte
		for i, d := range docs {
			for j := 0; name == "wide" && j < len(d[0]); j++ { // vectors of several lengths
				d[0][j] *= 1 + float32(i%4)/4
			}
			sketches = append(sketches, s.Sketch(d))
		}
		queries := vectordata.Passages(vocabulary, 20, 16, 2)
		recall, compared := 0.0, 0
		for _, q := range queries {
			type candidate struct {
				estimate float32
				exact    float64
			}
			var all []candidate
			var exact []float64
			e, query := s.Estimator(q), NewQuery(q)
			for i, d := range docs {
				exact = append(exact, query.Distance(d))
				all = append(all, candidate{e.Distance(sketches[i]), exact[i]})
			}
			slices.Sort(exact)
			slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.estimate, b.estimate) })
			for r := NewReranking(k, 0.95); len(all) > 0 && !r.Done(all[0].estimate); all = all[1:] {
				if compared++; r.Add(all[0].estimate, all[0].exact) && all[0].exact <= exact[k-1] {
					recall += 1.0 / k / float64(len(queries))
				}
			}
		}
		if t.Log(name, recall, compared/len(queries)); recall < 0.95 || compared > len(queries)*n/20 {
			t.Errorf("%s: recall %.3f with %d of %d documents", name, recall, compared/len(queries), n)
		}
	}
}
