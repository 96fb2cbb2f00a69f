//go:build e2e

package e2e

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// collection is the model of the table items (id, version, embedding) in TestAcceptance.
type collection struct {
	rows     [][]float32 // by id; nil if deleted
	versions map[int]int // of the rows that were upserted
	spare    [][]float32 // for upserts
	queries  [][]float32
	nearest  [][]int64 // by cosine, for each query; nil after a change
}

const (
	collectionQueries = 100
	collectionChanges = 2000
	insertBatch       = 500
)

// newCollection returns 100,000 word vectors, which are GloVe's if HELIOS_DATA has them, or 200,000
// generated passages of 768 dimensions.
func newCollection(t *testing.T, data string) *collection {
	rows, dims := 100_000, 100
	if data == "passages" {
		rows, dims = 200_000, 768
	}
	var all [][]float32
	if dir := os.Getenv("HELIOS_DATA"); dir != "" && data == "words" {
		all = vectordata.Read(t, filepath.Join(dir, "glove100", "base.fvecs"), rows)
		all = append(all, vectordata.Read(t, filepath.Join(dir, "glove100", "query.fvecs"), 1000)...)
	} else {
		t.Logf("the %s are generated; only words are read from HELIOS_DATA", data)
		generator := vectordata.NewEmbeddings(dims, 1)
		for n := range rows + 1000 {
			v, _ := generator.At(n)
			all = append(all, v)
		}
	}
	return &collection{rows: slices.Clip(all[:rows]), versions: map[int]int{}, queries: all[rows:][:collectionQueries], spare: all[rows+collectionQueries:]}
}

func (m *collection) dims() int { return len(m.queries[0]) }

// fields returns a row in PostgreSQL's binary format.
func (m *collection) fields(id int) [][]byte {
	vector := binary.BigEndian.AppendUint32(nil, uint32(m.dims())<<16)
	for _, x := range m.rows[id] {
		vector = binary.BigEndian.AppendUint32(vector, math.Float32bits(x))
	}
	return [][]byte{binary.BigEndian.AppendUint32(nil, uint32(id)), binary.BigEndian.AppendUint32(nil, uint32(m.versions[id])), vector}
}

// copyAll loads all rows by one COPY.
func (m *collection) copyAll(t *testing.T, conn *pgx.Conn) {
	r, w := io.Pipe()
	defer r.Close()
	go func() {
		out := bufio.NewWriter(w)
		out.WriteString("PGCOPY\n\xff\r\n\x00" + strings.Repeat("\x00", 8))
		for id := range m.rows {
			out.WriteString("\x00\x03")
			for _, field := range m.fields(id) {
				out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(field))), field...))
			}
		}
		out.WriteString("\xff\xff")
		w.CloseWithError(out.Flush())
	}()
	if _, err := conn.PgConn().CopyFrom(t.Context(), r, "COPY items FROM STDIN (FORMAT binary)"); err != nil {
		t.Fatal(err)
	}
}

// insertAll loads all rows by INSERTs that commit one by one.
func (m *collection) insertAll(t *testing.T, conn *pgx.Conn) {
	ids := make([]int, len(m.rows))
	for id := range ids {
		ids[id] = id
	}
	m.insert(t, conn, ids, "")
}

func (m *collection) insert(t *testing.T, conn *pgx.Conn, ids []int, onConflict string) {
	for batch := range slices.Chunk(ids, insertBatch) {
		var tuples []string
		var params [][]byte
		for i, id := range batch {
			tuples, params = append(tuples, fmt.Sprintf("($%d, $%d, $%d)", 3*i+1, 3*i+2, 3*i+3)), append(params, m.fields(id)...)
		}
		sql := "INSERT INTO items VALUES " + strings.Join(tuples, ", ") + onConflict
		if _, err := conn.PgConn().ExecParams(t.Context(), sql, params, nil, []int16{pgx.BinaryFormatCode}, nil).Close(); err != nil {
			t.Fatalf("INSERT from id %d: %v", batch[0], err)
		}
	}
}

// change upserts rows, half of them new, and deletes others. Those include each query's nearest row,
// so that an index which misses the change fails.
func (m *collection) change(t *testing.T, conn *pgx.Conn) {
	var upserted []int
	for i, v := range m.spare {
		id := 37 * i
		if i%2 == 0 {
			id, m.rows = len(m.rows), append(m.rows, nil)
		}
		m.rows[id], m.versions[id], upserted = v, 1, append(upserted, id)
	}
	m.insert(t, conn, upserted, " ON CONFLICT (id) DO UPDATE SET version = excluded.version, embedding = excluded.embedding")
	var deleted []int64
	for i := range collectionChanges {
		deleted = append(deleted, int64(41*i))
	}
	for _, nearest := range m.nearest {
		deleted = append(deleted, nearest[0])
	}
	for _, id := range deleted {
		m.rows[id] = nil
	}
	mustExec(t, conn, "DELETE FROM items WHERE id = ANY ($1)", deleted)
	m.nearest = nil
}

// verify compares the table with the model once its index is ready, and returns the recall of searches.
func (m *collection) verify(t *testing.T, url string) (recall float64) {
	conn := connect(t, url)
	defer conn.Close(t.Context())
	eventually(t, 10*time.Minute, "the index", func() (bool, string) {
		states := value[string](t, conn, "SELECT coalesce(string_agg(DISTINCT state, ' '), '') FROM helios.vector_indexes")
		return states == "ready", states
	})
	var rows, ids, versions int64
	var first float64
	for id, v := range m.rows {
		if v != nil {
			rows, ids, versions, first = rows+1, ids+int64(id), versions+int64(id*m.versions[id]), first+float64(id)*float64(v[0])
		}
	}
	query := fmt.Sprintf(`SELECT concat_ws(' ', count(*), sum(id), sum(id * version), abs(sum(id * (embedding::real[])[1]::float8) - (%f)) < 0.01) FROM items`, first)
	if got, want := value[string](t, conn, query), fmt.Sprint(rows, ids, versions, " t"); got != want {
		t.Errorf("rows, ids, versions, and whether the vectors agree: %s, want %s", got, want)
	}
	m.findNearest()
	for i, q := range m.queries {
		found := column[int64](t, conn, "SELECT id FROM items ORDER BY embedding <=> '"+text(q)+"' LIMIT 10")
		if len(found) != neighbours || slices.ContainsFunc(found, func(id int64) bool { return m.rows[id] == nil }) {
			t.Fatalf("a search returns %v, want ten rows that exist", found)
		}
		recall += float64(common(found, m.nearest[i])) / (neighbours * collectionQueries)
	}
	if recall < 0.91 { // three standard errors below the target of 0.95
		t.Errorf("recall@10 is %.3f", recall)
	}
	return recall
}

// findNearest compares each query with all rows, unless the result is known.
func (m *collection) findNearest() {
	if m.nearest != nil {
		return
	}
	type hit struct {
		id       int64
		distance float64
	}
	best := make([][]hit, len(m.queries))
	for id, v := range m.rows {
		for i := 0; i < len(m.queries) && v != nil; i++ {
			h := hit{int64(id), distance.Cosine.Distance(m.queries[i], v)}
			if at, _ := slices.BinarySearchFunc(best[i], h, func(a, b hit) int { return cmp.Compare(a.distance, b.distance) }); at < neighbours {
				best[i] = slices.Insert(best[i], at, h)[:min(len(best[i])+1, neighbours)]
			}
		}
	}
	m.nearest = make([][]int64, len(best))
	for i, hits := range best {
		for _, h := range hits {
			m.nearest[i] = append(m.nearest[i], h.id)
		}
	}
}
