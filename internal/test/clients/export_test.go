//go:build e2e

package clients

import (
	"path/filepath"
	"testing"
)

// arrowReadsExport has Apache Arrow read each type that an export has in Parquet.
func arrowReadsExport(t *testing.T, s *server) {
	const query = `SELECT *, (i2 * 0.625)::numeric(5,2) AS n FROM (VALUES
		(true, -2::int2, -3, 4::int8, 0.5::real, 0.1::float8, 'é', '\x00ff'::bytea, '1969-12-31'::date, '23:59:59.000001'::time,
			'2024-01-02 03:04:05'::timestamp, '2024-01-02 03:04:05+01'::timestamptz, 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid, '{"a": 1}'::jsonb,
			'[1,-0.5]'::vector(2), '{a,NULL}'::text[], '{}'::int[], '1 day'::interval),
		(NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL::vector(2), NULL, NULL, NULL)
	) t (b, i2, i4, i8, f4, f8, s, raw, d, t, ts, tz, u, j, v, texts, empty, other)`
	const want = `b bool: true (null)
i2 int16: -2 (null)
i4 int32: -3 (null)
i8 int64: 4 (null)
f4 float32: 0.5 (null)
f8 float64: 0.1 (null)
s utf8: é (null)
raw binary: AP8= (null)
d date32: 1969-12-31 (null)
t time64[us]: 23:59:59.000001 (null)
ts timestamp[us]: 2024-01-02T03:04:05 (null)
tz timestamp[us, tz=UTC]: 2024-01-02T02:04:05Z (null)
u extension<arrow.uuid>: a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11 (null)
j binary: eyJhIjogMX0= (null)
v list<element: float32>: [1,-0.5] (null)
texts list<element: utf8, nullable>: ["a",null] (null)
empty list<element: int32, nullable>: [] (null)
other utf8: 1 day (null)
n decimal(5, 2): -1.25 (null)
`
	folder, reader := t.TempDir(), filepath.Join(built, "arrow")
	command(t, ".", s.binary, "export", folder, "--url", s.url.String(), "--query", query)
	command(t, "arrow", "go", "build", "-o", reader, ".")
	if got := command(t, ".", reader, filepath.Join(folder, "part-000-000000.parquet")); got != want {
		t.Errorf("Arrow reads:\n%s\nwant:\n%s", got, want)
	}
}
