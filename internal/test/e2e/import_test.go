//go:build e2e

package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
)

type importedPassage struct {
	ID        int64     `parquet:"id"`
	Body      string    `parquet:"body"`
	Embedding []float32 `parquet:"embedding,list"`
}

// writePassages writes a Parquet file of random vectors.
func writePassages(t testing.TB, rows, dims int) (path string, passages []importedPassage) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range rows {
		p := importedPassage{int64(i), fmt.Sprint("passage ", i), make([]float32, dims)}
		for j := range p.Embedding {
			p.Embedding[j] = float32(random.NormFloat64())
		}
		passages = append(passages, p)
	}
	path = filepath.Join(t.TempDir(), "passages.parquet")
	if err := parquet.WriteFile(path, passages, parquet.Compression(&parquet.Snappy)); err != nil {
		t.Fatal(err)
	}
	return path, passages
}

// TestImport imports through the demo's router, as an ordinary role.
func TestImport(t *testing.T) {
	t.Parallel()
	address, err := url.Parse(startManualDemo(t))
	if err != nil {
		t.Fatal(err)
	}
	admin := connect(t, address.String())
	mustExec(t, admin, "CREATE ROLE loader LOGIN PASSWORD 'x'")
	mustExec(t, admin, "CREATE SCHEMA loader AUTHORIZATION loader")
	address.User = url.UserPassword("loader", "x")
	conn, dir := connect(t, address.String()), t.TempDir()
	imports := func(want string, args ...string) {
		t.Helper()
		if out, errs, code := command(t, append(args, "--url", address.String())...); code != 0 || !strings.Contains(out+errs, want) {
			t.Fatalf("helios %s: code %d, want %q\n%s%s", strings.Join(args, " "), code, want, out, errs)
		}
	}

	file, passages := writePassages(t, 3000, 32)
	imports("the index is ready", "import", file, "--table", "passages", "--create", "--primary-key", "id", "--index", "cosine")
	const search = "SELECT body FROM passages ORDER BY embedding <=> (SELECT embedding FROM passages WHERE id = 7) LIMIT 1"
	if got := value[string](t, conn, search); got != "passage 7" {
		t.Errorf("the search found %q", got)
	}
	last := passages[len(passages)-1]
	if got := value[[]float32](t, conn, "SELECT embedding::real[] FROM passages WHERE id = $1", last.ID); !slices.Equal(got, last.Embedding) {
		t.Errorf("the last vector is %v, want %v", got, last.Embedding)
	}
	if got := value[int](t, conn, "SELECT count(DISTINCT shard) FROM helios.vector_indexes WHERE table_name = 'passages' AND state = 'ready'"); got != 3 {
		t.Errorf("the index is ready on %d shards", got)
	}

	// The open transaction holds a key of the second batch, so the import is killed with a gap in its progress.
	mustExec(t, conn, "CREATE TABLE numbers (n int PRIMARY KEY)")
	data := []byte("n\n")
	for n := range 20_100 {
		data = fmt.Appendln(data, n)
	}
	file = filepath.Join(dir, "numbers.csv")
	if err := os.WriteFile(file, append(data, "x\n20050\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	mustExec(t, admin, "BEGIN")
	mustExec(t, admin, "INSERT INTO loader.numbers VALUES (15000)")
	args := []string{"import", file, "--table", "numbers", "--rejects", filepath.Join(dir, "bad.jsonl")}
	killed := exec.CommandContext(t.Context(), helios, append(args, "--url", address.String())...)
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "two batches are loaded", func() (bool, string) {
		n := value[int](t, conn, "SELECT count(*) FROM numbers")
		return n == 10_100, itoa(n)
	})
	if err := killed.Process.Kill(); err != nil || killed.Wait() == nil {
		t.Fatalf("the import was not killed: %v", err)
	}
	mustExec(t, admin, "ROLLBACK")
	imports("imported 10,000 rows", args...)
	if got := value[int](t, conn, "SELECT count(*) FROM numbers"); got != 20_100 {
		t.Errorf("the table has %d rows", got)
	}
	kept, err := os.ReadFile(args[5])
	if err != nil || bytes.Count(kept, []byte("\n")) != 2 || !bytes.Contains(kept, []byte(`"line":20103,"column":"n","error":"duplicate key`)) {
		t.Errorf("rejects: %s, %v", kept, err)
	}
}

// binaryPassages encodes rows for COPY in the binary format.
func binaryPassages(passages []importedPassage) []byte {
	be, data := binary.BigEndian, []byte("PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	for _, p := range passages {
		data = be.AppendUint64(be.AppendUint32(be.AppendUint16(data, 3), 8), uint64(p.ID))
		data = append(be.AppendUint32(data, uint32(len(p.Body))), p.Body...)
		data = be.AppendUint32(be.AppendUint32(data, uint32(4+4*len(p.Embedding))), uint32(len(p.Embedding))<<16)
		for _, x := range p.Embedding {
			data = be.AppendUint32(data, math.Float32bits(x))
		}
	}
	return append(data, 0xff, 0xff)
}

// BenchmarkImport loads the same rows by "helios import" from Parquet and by one binary COPY from memory,
// in the order import, COPY, COPY, import, after a COPY that warms the cluster. A ratio above 1
// means that the import is faster.
func BenchmarkImport(b *testing.B) {
	c := start(b)
	conn := connect(b, c.url)
	for _, size := range []struct{ rows, dims int }{{100_000, 768}, {400_000, 100}} {
		b.Run(fmt.Sprintf("dims=%d", size.dims), func(b *testing.B) {
			file, passages := writePassages(b, size.rows, size.dims)
			data, took := binaryPassages(passages), map[string]float64{}
			for b.Loop() {
				for _, way := range []string{"warm-up", "import", "copy", "copy", "import"} {
					mustExec(b, conn, fmt.Sprintf("CREATE TABLE passages (id bigint PRIMARY KEY, body text, embedding vector(%d))", size.dims))
					var out []byte
					var err error
					begin := time.Now()
					if way == "import" {
						out, err = exec.CommandContext(b.Context(), helios, "import", file, "--table", "passages", "--url", c.url).CombinedOutput()
					} else {
						_, err = conn.PgConn().CopyFrom(b.Context(), bytes.NewReader(data), "COPY passages FROM STDIN (FORMAT binary)")
					}
					took[way] += time.Since(begin).Seconds()
					if n := value[int](b, conn, "SELECT count(*) FROM passages"); err != nil || n != size.rows {
						b.Fatalf("%s loaded %d rows: %v\n%s", way, n, err, out)
					}
					mustExec(b, conn, "DROP TABLE passages")
				}
			}
			for _, way := range []string{"import", "copy"} {
				b.ReportMetric(float64(2*b.N*size.rows)/took[way], way+"-rows/s")
			}
			b.ReportMetric(took["copy"]/took["import"], "ratio")
		})
	}
}
