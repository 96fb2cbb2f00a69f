//go:build e2e

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// TestExport exports a spread table through the demo's router in each format, and imports the files again.
func TestExport(t *testing.T) {
	t.Parallel()
	address := startManualDemo(t)
	conn := connect(t, address)
	runs := func(want string, args ...string) {
		t.Helper()
		if out, errs, code := command(t, append(args, "--url", address)...); code != 0 || !strings.Contains(out, want) {
			t.Fatalf("helios %s: code %d, want %q\n%s%s", strings.Join(args, " "), code, want, out, errs)
		}
	}
	mustExec(t, conn, "CREATE TABLE outgoing (id int PRIMARY KEY, tags text[], e vector(2)) WITH (helios.strategy = 'hash')")
	mustExec(t, conn, "INSERT INTO outgoing SELECT g, ARRAY[g::text], ARRAY[g, g / 7.0] FROM generate_series(1, 12000) g")
	for _, format := range []string{"parquet", "jsonl", "npy"} {
		folder := filepath.Join(t.TempDir(), "new")
		runs("exported 12,000 rows", "export", folder, "--table", "outgoing", "--format", format)
		runs("imported 12,000 rows", "import", folder, "--table", format, "--create")
		if n := value[int](t, conn, "SELECT count(DISTINCT id) FROM outgoing a JOIN "+format+" b USING (id) WHERE a.tags = b.tags AND a.e = b.e"); n != 12000 {
			t.Errorf("%s: %d rows are equal", format, n)
		}
	}
}

// BenchmarkExport writes the same rows by "helios export" as Parquet and by one binary COPY to a file, in the
// order export, COPY, COPY, export, after a COPY that warms the cluster. Both sync their files. A ratio above 1
// means that the export is faster.
func BenchmarkExport(b *testing.B) {
	c := start(b)
	conn := connect(b, c.url)
	for _, size := range []struct{ rows, dims int }{{200_000, 768}, {1_000_000, 100}} {
		b.Run(fmt.Sprintf("dims=%d", size.dims), func(b *testing.B) {
			file, _ := writePassages(b, size.rows, size.dims)
			runs := func(args ...string) {
				if out, err := exec.CommandContext(b.Context(), helios, append(args, "--table", "passages", "--url", c.url)...).CombinedOutput(); err != nil {
					b.Fatalf("%v\n%s", err, out)
				}
			}
			runs("import", file, "--create", "--primary-key", "id", "--no-resume")
			defer mustExec(b, conn, "DROP TABLE passages")
			took := map[string]float64{}
			for b.Loop() {
				for _, way := range []string{"warm-up", "export", "copy", "copy", "export"} {
					folder, begin := b.TempDir(), time.Now()
					if way == "export" {
						runs("export", folder)
					} else if err := copyToFile(b, conn, filepath.Join(folder, "rows")); err != nil {
						b.Fatal(err)
					}
					took[way] += time.Since(begin).Seconds()
				}
			}
			for _, way := range []string{"export", "copy"} {
				b.ReportMetric(float64(2*b.N*size.rows)/took[way], way+"-rows/s")
			}
			b.ReportMetric(took["copy"]/took["export"], "ratio")
		})
	}
}

func copyToFile(b *testing.B, conn *pgx.Conn, path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	out := bufio.NewWriterSize(f, 1<<20)
	_, err = conn.PgConn().CopyTo(b.Context(), out, "COPY passages TO STDOUT (FORMAT binary)")
	return errors.Join(err, out.Flush(), f.Sync())
}
