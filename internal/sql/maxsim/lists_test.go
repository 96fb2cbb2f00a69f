package maxsim

import (
	"cmp"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

func documentsOf(s *Sketcher, passages [][][]float32) (out []Document) {
	for i, p := range passages {
		out = append(out, Document{s.Sketch(p), binary.BigEndian.AppendUint32(nil, uint32(i))})
	}
	return out
}

func listsOf(t *testing.T, documents []Document) *Lists {
	l, err := NewLists(documents, t.Context().Err)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestListsAreSublinear counts the work of searches that reach their recall, in a table and in one of nine
// times the size; HELIOS_LONG takes 25 times.
func TestListsAreSublinear(t *testing.T) {
	const small, k, queries, tokens = 2000, 10, 20, 16
	root := 3
	if sample.Long() {
		root = 5
	}
	vocabulary, s := vectordata.Topics(5000, 48, 500, 0.5), NewSketcher(48)
	passages := vectordata.Passages(vocabulary, small*root*root, tokens, 1)
	documents := documentsOf(s, passages)
	search := func(n int) (vectors int) {
		l, found, compared := listsOf(t, documents[:n]), 0, 0
		var w Work
		for _, q := range vectordata.Passages(vocabulary, queries, 12, 2) {
			query, exact := NewQuery(q), make([]float64, n)
			for i := range exact {
				exact[i] = query.Distance(passages[i])
			}
			last := slices.Sorted(slices.Values(exact))[k-1]
			c, r := l.Search(s.Estimator(q), k, 0.95), NewReranking(k, 0.95)
			for next, ok := c.Next(); ok && !r.Done(next.Estimate); next, ok = c.Next() {
				d := exact[binary.BigEndian.Uint32(next.Key)]
				if compared++; r.Add(next.Estimate, d) && d <= last {
					found++
				}
			}
			w = Work{w.Centres + c.Centres, w.Lists + c.Lists, w.Members + c.Members, w.Sketches + c.Sketches}
		}
		t.Logf("%d documents: %d of %d found; a search has %d centres, %d members, %d sketches, and compares %d",
			n, found, k*queries, w.Centres/queries, w.Members/queries, w.Sketches/queries, compared/queries)
		if found < k*queries*95/100 {
			t.Errorf("%d documents: recall is below 0.95", n)
		}
		return w.Centres + w.Members + tokens*w.Sketches
	}
	if few, many := search(small), search(len(documents)); 2*many > 3*root*few {
		t.Errorf("%d times the documents take %.1f times the work", root*root, float64(many)/float64(few))
	}
}

// TestCandidatesAreComplete holds that a search which rejects everything comes to every document once, those
// added later too, whatever the query.
func TestCandidatesAreComplete(t *testing.T) {
	vocabulary, s := vectordata.Topics(200, 16, 20, 0.5), NewSketcher(16)
	documents := documentsOf(s, append(vectordata.Passages(vocabulary, 300, 4, 1), [][]float32{make([]float32, 16)}))
	for _, trained := range []int{1, 200} {
		l := listsOf(t, documents[:trained])
		for _, d := range documents[trained:] {
			l.Add(d)
		}
		for _, query := range [][][]float32{vocabulary[:1], vocabulary[:20], {make([]float32, 16)}} {
			var got []Document
			c := l.Search(s.Estimator(query), 10, 0.95)
			for next, ok := c.Next(); ok; next, ok = c.Next() {
				got = append(got, next.Document)
				c.Reject()
			}
			slices.SortFunc(got, func(a, b Document) int { return cmp.Compare(string(a.Key), string(b.Key)) })
			if !slices.EqualFunc(got, documents, func(a, b Document) bool { return string(a.Key) == string(b.Key) }) {
				t.Errorf("trained on %d, a query of %d vectors has %d of %d candidates", trained, len(query), len(got), len(documents))
			}
		}
	}
}
