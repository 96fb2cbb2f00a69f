//go:build linux

package search

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

const (
	limit         = 10  // rows per search
	recallQueries = 300 // queries whose exact answers are computed
)

// filter is a WHERE clause and its equivalent over a row's number and topic.
type filter struct {
	name, where string
	keeps       func(id, topic int) bool
}

// ownerFilters keep the rows of so many of the 100 owners, from the one in $2 on. Each search names another.
var ownerFilters = map[int]filter{
	1: {name: "1%", where: "WHERE owner = $2"},
	5: {name: "5%", where: "WHERE owner BETWEEN $2 AND $2 + 4"},
}

// firstOwner is $2 of the n-th search.
func firstOwner(n int) int { return n * 37 % 95 }

var filters = []filter{
	{"none", "", func(int, int) bool { return true }},
	{"86%", "WHERE kind <> 0", func(id, _ int) bool { return id%7 != 0 }},
	{"14%", "WHERE kind = 0", func(id, _ int) bool { return id%7 == 0 }},
	{"14%-jsonb", `WHERE meta @> '{"kind": 0}'`, func(id, _ int) bool { return id%7 == 0 }},
	{"1%-jsonb", `WHERE meta @> '{"owner": 0}'`, func(id, _ int) bool { return id%100 == 0 }},
	{"topics", "WHERE topic % 7 = 3", func(_, topic int) bool { return topic%7 == 3 }}, // correlated with the vector
}

// dataset produces rows and queries by number. All vectors have length 1.
type dataset struct {
	rows, dims int
	row        func(n int) (v []float32, topic int)
	query      func(n int) []float32
	truth      func() map[string][][]neighbour // by filter and query
}

type neighbour struct {
	id         int
	similarity float32
}

// generated returns the first rows of a generator, and queries that are none of them.
func generated(e *vectordata.Embeddings, rows, dims int) *dataset {
	return &dataset{rows: rows, dims: dims, row: e.At, query: func(n int) []float32 {
		v, _ := e.At(-2 - n)
		return v
	}}
}

func newDataset(b *testing.B) *dataset {
	d := generated(vectordata.NewEmbeddings(*dims, *seed), *rows, *dims)
	d.truth = sync.OnceValue(d.exactAnswers)
	if *fvecs == "" {
		return d
	}
	base := vectordata.Read(b, filepath.Join(*fvecs, "base.fvecs"), *rows)
	queries := vectordata.Read(b, filepath.Join(*fvecs, "query.fvecs"), *rows)
	if len(base) == 0 || len(queries) == 0 {
		b.Fatalf("-fvecs: a file in %s is empty", *fvecs)
	}
	for _, v := range slices.Concat(base, queries) {
		distance.Normalize(v)
	}
	d.rows, d.dims = len(base), len(base[0])
	d.query = func(n int) []float32 { return queries[n%len(queries)] }
	d.row = func(n int) ([]float32, int) {
		v := base[n%len(base)]
		return v, slices.Index(v, slices.Max(v))
	}
	return d
}

// exactAnswers compares the first recallQueries queries with all rows, in one pass.
func (d *dataset) exactAnswers() map[string][][]neighbour {
	var queries []float32
	for n := range recallQueries {
		queries = append(queries, d.query(n)...)
	}
	answers, similarities := map[string][][]neighbour{}, make([]float32, recallQueries)
	offer := func(f filter, id, q int) {
		if answers[f.name] == nil {
			answers[f.name] = make([][]neighbour, recallQueries)
		}
		answers[f.name][q] = withNeighbour(answers[f.name][q], neighbour{id, similarities[q]})
	}
	for id := range d.rows {
		v, topic := d.row(id)
		distance.Dots(similarities, v, queries, d.dims)
		for _, f := range filters {
			if !f.keeps(id, topic) {
				continue
			}
			for q := range recallQueries {
				offer(f, id, q)
			}
		}
		for owners, f := range ownerFilters {
			for q := range recallQueries {
				if after := id%100 - firstOwner(q); after >= 0 && after < owners {
					offer(f, id, q)
				}
			}
		}
	}
	return answers
}

// withNeighbour adds a row to the nearest ones so far, if it is among them.
func withNeighbour(best []neighbour, n neighbour) []neighbour {
	if len(best) == limit && n.similarity <= best[limit-1].similarity {
		return best
	}
	best = append(best, n)
	slices.SortFunc(best, func(a, b neighbour) int { return cmp.Compare(b.similarity, a.similarity) })
	return best[:min(limit, len(best))]
}

// columns defines the table whose rows fields returns.
const columns = "id bigint PRIMARY KEY, kind bigint NOT NULL, topic bigint NOT NULL, body text NOT NULL, meta jsonb NOT NULL, v vector(%d)"

// fields returns a row in the binary format.
func (d *dataset) fields(id int) [][]byte {
	v, topic := d.row(id)
	body, random := make([]byte, 160), rand.NewPCG(1, uint64(id))
	for i := range body {
		body[i] = "etaoinshrdlu cm "[random.Uint64()%16]
	}
	meta := fmt.Appendf([]byte{1}, `{"kind": %d, "owner": %d, "source": "file-%d.pdf"}`, id%7, id%100, id/20)
	return [][]byte{encodeInt(id), encodeInt(id % 7), encodeInt(topic), body, meta, encodeVector(v)}
}

func encodeInt(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func encodeVector(v []float32) []byte {
	out := binary.BigEndian.AppendUint32(make([]byte, 0, 4+4*len(v)), uint32(len(v))<<16)
	for _, x := range v {
		out = binary.BigEndian.AppendUint32(out, math.Float32bits(x))
	}
	return out
}

// writeCopy writes some rows as the input of a binary COPY.
func writeCopy(to io.Writer, rows int, fieldsOf func(id int) [][]byte) error {
	w := bufio.NewWriterSize(to, 1<<16)
	w.WriteString("PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	var row []byte
	for id := range rows {
		fields := fieldsOf(id)
		row = binary.BigEndian.AppendUint16(row[:0], uint16(len(fields)))
		for _, field := range fields {
			row = append(binary.BigEndian.AppendUint32(row, uint32(len(field))), field...)
		}
		if _, err := w.Write(row); err != nil {
			return err
		}
	}
	w.WriteString("\xff\xff")
	return w.Flush()
}
