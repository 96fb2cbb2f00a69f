package datafile

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"golang.org/x/text/encoding/unicode"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// dump prints a file's columns and records, each on a line, or else the error that ends it.
func dump(t *testing.T, location string, o Options) string {
	files, _, err := List(t.Context(), location)
	if err != nil {
		return "error: " + err.Error()
	}
	r, err := Open(t.Context(), files[0], o)
	if err != nil {
		return "error: " + err.Error()
	}
	defer r.Close()
	var out []byte
	for _, c := range r.Columns {
		out = fmt.Appendf(out, "%s|", strings.TrimSpace(Identifier(c.Name)+" "+c.Type))
	}
	for {
		record, err := r.Next()
		if err == io.EOF {
			return string(out)
		} else if err != nil {
			return "error: " + err.Error()
		}
		if out = append(out, '\n'); record.Fault != nil {
			out = fmt.Appendf(out, "line %d: %s", record.Line, record.Fault.Message)
		}
		for _, v := range record.Values {
			out = append(v.AppendJSON(out), '|')
		}
	}
}

func dumpData(t *testing.T, name, data string, o Options) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	return dump(t, path, o)
}

func gzipped(data string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	must(w.Write([]byte(data)))
	must(0, w.Close())
	return b.String()
}

func zstandard(data string) string {
	return string(must(zstd.NewWriter(nil)).EncodeAll([]byte(data), nil))
}

func TestCSVVariants(t *testing.T) {
	const clean = "id,full name,note\n1,José,\"a,b;c\"\n2,\"say \"\"hi\"\"\",\n"
	const want = "id|full_name|note|\n\"1\"|\"José\"|\"a,b;c\"|\n\"2\"|\"say \\\"hi\\\"\"|null|"
	with := func(delimiter string) string {
		return strings.ReplaceAll(strings.ReplaceAll(clean, ",", delimiter), "a"+delimiter+"b", "a,b")
	}
	_, body, _ := strings.Cut(clean, "\n")
	for name, c := range map[string]struct {
		data    string
		o       Options
		refusal string
	}{
		"clean":             {data: clean},
		"semicolons":        {data: with(";")},
		"tabs":              {data: with("\t")},
		"bars":              {data: with("|")},
		"padded":            {data: with(", ")},
		"declared":          {data: "sep=:\n" + with(":")},
		"CR LF":             {data: strings.ReplaceAll(clean, "\n", "\r\n")},
		"CR":                {data: strings.ReplaceAll(clean, "\n", "\r")},
		"no final newline":  {data: strings.TrimSpace(clean)},
		"BOM":               {data: "\ufeff" + clean},
		"UTF-16":            {data: must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean))},
		"UTF-16, no BOM":    {data: must(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(clean)), o: Options{Encoding: "utf-16be"}},
		"windows-1252":      {data: strings.ReplaceAll(clean, "é", "\xe9"), o: Options{Encoding: "windows-1252"}},
		"UTF-16, unnamed":   {data: "i\x00d\x00\n\x001\x00", refusal: "pass --encoding"},
		"Mac Roman":         {data: strings.ReplaceAll(clean, "é", "\x8e"), o: Options{Encoding: "macintosh"}},
		"header spelling":   {data: " ID ,Full Name,NOTE\n" + body},
		"titles":            {data: "Report, final\nExported;2024-01-02;\n;;\n" + with(";")},
		"expected names":    {data: "a,b,c\n" + clean, o: Options{Expected: []string{"id", "note"}}},
		"empty rows":        {data: strings.ReplaceAll(clean, "\n", "\n,,\n  \n\n")},
		"trailing comma":    {data: strings.ReplaceAll(clean, "\n", ",\n")},
		"all quoted":        {data: `"id","full name","note"` + "\n" + `"1","José","a,b;c"` + "\n" + `"2","say ""hi""",""`},
		"null word":         {data: strings.Replace(clean, ",\n", ",NA\n", 1), o: Options{Null: []string{"NA"}}},
		"named columns":     {data: body, o: Options{Names: []string{"id", "full name", "note"}}},
		"gzip":              {data: gzipped(clean)},
		"zstd":              {data: zstandard(clean)},
		"no header":         {data: body, refusal: "--columns"},
		"Cyrillic":          {data: "id,name\n1,\xcf\xf0\xe8\xe2\xe5\xf2\n", refusal: "line 2: the line is not valid UTF-8"},
		"Western header":    {data: "id,caf\xe9\n1,2\n", refusal: "line 1: the line is not valid UTF-8"},
		"BOM, then Western": {data: "\ufeffid,name\n1,caf\xe9\n", refusal: "line 2: the line is not valid UTF-8"},
		"two delimiters":    {data: "a,b;c\nd,e;f\n", refusal: "--delimiter"},
		"open quote":        {data: clean + "3,\"x,y\n4,z,\n", refusal: "line 4: a quoted field is not closed"},
		"short row":         {data: clean + "3,x\n", refusal: "line 4: the row ends after 2 of 3"},
		"long row":          {data: clean + "3,\"x\ny\",z\n4,x,y,z\n", refusal: "line 6: the row has 4 fields"},
		"second header":     {data: clean + clean, refusal: "line 4: the row repeats the header"},
		"total":             {data: clean + "Total,,3\n\n", refusal: "line 4: the last row seems to be"},
		"spreadsheet":       {data: "PK\x03\x04....", refusal: "save it as CSV"},
		"empty":             {data: "\n", refusal: "empty"},
	} {
		if got := dumpData(t, "f.csv", c.data, c.o); c.refusal == "" && got != want || !strings.Contains(got, c.refusal) {
			t.Errorf("%s: got\n%s", name, got)
		}
	}
}

func numPy(dtype, order, shape string, endian binary.ByteOrder, values any) string {
	header := fmt.Sprintf("{'descr': '%s', 'fortran_order': %s, 'shape': %s, }\n", dtype, order, shape)
	return numPySignature + "\x01\x00" + string([]byte{byte(len(header)), 0}) + header + string(must(binary.Append(nil, endian, values)))
}

const fvecs = "\x02\x00\x00\x00\x00\x00\x80\x3f\x00\x00\x00\x3f" + "\x02\x00\x00\x00\x00\x00\x00\xc0\x00\x00\x00\x00"

func TestFormats(t *testing.T) {
	const vectors, objects = "embedding vector|\n[1,0.5]|\n[-2,0]|", "id|tags|note|\n1|[\"}\"]|null|\n2|null|\"é\"|"
	little := binary.LittleEndian
	for _, c := range []struct{ name, data, want string }{
		{"f.npy", numPy("<f4", "False", "(2, 2)", little, []float32{1, .5, -2, 0}), vectors},
		{"f", gzipped(numPy(">f8", "False", "(2, 2)", binary.BigEndian, []float64{1, .5, -2, 0})), vectors},
		{"f.npy", numPy("<f2", "False", "(2, 2)", little, []uint16{0x3c00, 0x3800, 0xc000, 0}), vectors},
		{"f.npy", numPy("<f4", "True", "(2, 2)", little, []float32{1, -2, .5, 0}), vectors},
		{"f.npy", gzipped(numPy("<f4", "True", "(2, 2)", little, []float32{1, -2, .5, 0})), vectors},
		{"f.npy", numPy("|i1", "False", "(1, 2)", little, []int8{1, -2}), "[1,-2]"},
		{"f.npy", numPy("<i8", "False", "(1, 1)", little, []int64{1<<60 + 1}), "[1152921504606846977]"},
		{"f.npy", numPy("<f4", "False", "(1, 2, 1)", little, []float32{1, .5}), "vector[]|\n[[1],[0.5]]"},
		{"f.npy", numPy("<c8", "False", "(1, 1)", little, []int64{1}), "type is <c8"},
		{"f.jsonl", `{"_id":"NaN","id":NaN,"v":[-Infinity,-1]}`, `"NaN"|"NaN"|["-Infinity",-1]|`},
		{"f.npy", numPy("<f4", "False", "(1,)", little, []float32{1}), "shape is (1,)"},
		{"f.npy", gzipped(numPy("<f4", "False", "(1, 1)", little, []float32{1, 2})), "data follows"},
		{"f.fvecs", fvecs, vectors},
		{"f.FVECS.zst", zstandard(fvecs), vectors},
		{"f.fvecs", fvecs[:12] + "\x03" + fvecs[13:], "vector 2 has 3 dimensions"},
		{"f.fvecs", "id,name\n1,x\n", "corrupt"},
		{"f.jsonl", `{"id":1,"tags":["}"]}` + "\r\n\n" + `{"note":"\u00e9", "ID" : 2}`, objects},
		{"f.json", "[\n {\"id\": 1,\n \"tags\": [\"}\"]},\n {\"id\": 2, \"note\": \"é\"}\n]\n", objects},
		{"f.json", `[{"id": 1},`, "truncated"},
		{"f.jsonl", "{\"id\":1}\n{\"id\":", "line 2: invalid JSON"},
		{"f.jsonl", "{\"id\":1}\n{\"id\":1,\"id\":2}", "line 2: the object has this key twice"},
		{"f.jsonl", "{\"id\":1}\n{\"id\":\"\\ud800\"}", "line 2: the string has an unpaired"},
	} {
		if got := dumpData(t, c.name, c.data, Options{}); !strings.Contains(got, c.want) {
			t.Errorf("%s %q: got\n%s\nwant %s", c.name, c.data, got, c.want)
		}
	}
}

type parquetRow struct {
	ID     uint64           `parquet:"id"`
	Note   *string          `parquet:"note,optional"`
	Price  int64            `parquet:"price,decimal(2:10)"`
	At     time.Time        `parquet:"at,timestamp(microsecond)"`
	Vector []float32        `parquet:"vector,list"`
	Wide   []float64        `parquet:"wide"`
	Gaps   []*float32       `parquet:"gaps,list"`
	Grid   [][]int32        `parquet:"grid,list"`
	Counts map[string]int32 `parquet:"counts"`
}

func parquetFile[T any](rows []T, options ...parquet.WriterOption) string {
	var b bytes.Buffer
	must(0, parquet.Write(&b, rows, options...))
	return b.String()
}

var parquetRows = []parquetRow{
	{1 << 63, new("x"), -1250, time.Unix(86400, 1000), []float32{.1, 2}, []float64{.25}, []*float32{nil, new(float32(1))}, [][]int32{{1, 2}, {}, {3}}, map[string]int32{"a": 1}},
	{At: time.Unix(-1, 0)},
}

func TestParquet(t *testing.T) {
	const want = `id numeric(20,0)|note text|price numeric(10,2)|at timestamptz|vector vector|wide double precision[]|gaps vector|grid jsonb|counts jsonb|
9223372036854775808|"x"|-12.50|"1970-01-02T00:00:00.000001Z"|[0.1,2]|[0.25]|[null,1]|[[1,2],[],[3]]|{"a":1}|
0|null|0.00|"1969-12-31T23:59:59Z"|[]|[]|[]|[]|{}|`
	for _, data := range []string{
		parquetFile(parquetRows), gzipped(parquetFile(parquetRows)),
		parquetFile(parquetRows, parquet.MaxRowsPerRowGroup(1), parquet.Compression(&parquet.Snappy), parquet.DataPageVersion(1)),
		parquetFile(parquetRows, parquet.DefaultEncodingFor(parquet.Float, &parquet.RLEDictionary)),
	} {
		if got := dumpData(t, "f", data, Options{}); got != want {
			t.Errorf("got\n%s", got)
		}
	}
}

func TestParquetVariantIsNoted(t *testing.T) {
	var b bytes.Buffer
	must(0, parquet.NewWriter(&b, parquet.NewSchema("rows", parquet.Group{"v": parquet.Variant()})).Close())
	path := filepath.Join(t.TempDir(), "f")
	must(0, os.WriteFile(path, b.Bytes(), 0o600))
	files, _, err := List(t.Context(), path)
	r := must(Open(t.Context(), must(files, err)[0], Options{}))
	defer r.Close()
	if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], `column "v" is a VARIANT`) {
		t.Errorf("the notes are %q", r.Notes)
	}
}

func TestParquetPages(t *testing.T) {
	type row struct {
		V []float32 `parquet:"v,list"`
	}
	rows, want := make([]row, 500), "v vector|"
	for i := range rows {
		rows[i].V, want = []float32{float32(i), 1, 2}, want+fmt.Sprintf("\n[%d,1,2]|", i)
	}
	if got := dumpData(t, "f", parquetFile(rows, parquet.PageBufferSize(100), parquet.MaxRowsPerRowGroup(170)), Options{}); got != want {
		t.Errorf("got\n%s", got)
	}
}

// TestTruncated cuts files whose formats show their end, and requires an error wherever the cut is.
func TestTruncated(t *testing.T) {
	matrix := numPy("<f4", "False", "(2, 2)", binary.LittleEndian, []float32{1, 2, 3, 4})
	for name, data := range map[string]string{
		"f.parquet": parquetFile(parquetRows), "f.npy": matrix, "f.npy.gz": gzipped(matrix), "f.fvecs": fvecs[:12],
		"f.csv.gz": gzipped("id,n\n1,2\n"), "f.jsonl.zst": zstandard(`{"id":1}`), "f.json": `[{"id":1},{"id":2}]`,
	} {
		for n := 4; n < len(data); n += 1 + len(data)/15 {
			if got := dumpData(t, name, data[:n], Options{}); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, name) {
				t.Errorf("%s, cut at %d: %s", name, n, got)
			}
		}
	}
}

// TestCorruptParquetPage requires that a damaged page, which has a checksum, does not end the file quietly.
func TestCorruptParquetPage(t *testing.T) {
	type row struct{ Word string }
	data := strings.Replace(parquetFile([]row{{"a"}, {"middle"}, {"z"}}), "middle", "muddle", 1)
	if got := dumpData(t, "f.parquet", data, Options{}); !strings.Contains(got, "truncated or corrupt") {
		t.Error(got)
	}
}

func TestFolder(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"p_10.csv.gz", "p_2.parquet", "k=1/a.csv", "_SUCCESS", "_temporary/a.csv", ".a.crc", "README.md", "info.json"} {
		must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must(0, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	must(0, os.Symlink(dir, filepath.Join(dir, "k=1", "loop")))
	files, others, err := List(t.Context(), dir)
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimPrefix(f.Name, dir))
	}
	if got := fmt.Sprint(names); err != nil || got != "[/k=1/a.csv /p_2.parquet /p_10.csv.gz]" || len(others) != 2 {
		t.Errorf("got %v and %v, %v", got, others, err)
	}
}

func TestNumPyArchive(t *testing.T) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for i, name := range []string{"a.npy", "b.npy"} {
		must(must(w.Create(name)).Write([]byte(numPy("<f4", "True", "(2, 2)", binary.LittleEndian, []float32{float32(i), 2, 3, 4}))))
	}
	must(0, w.Close())
	for name, want := range map[string]string{"": `["a" "b"]: pass --vector-column`, "b": "b vector|\n[1,3]|\n[2,4]|"} {
		if got := dumpData(t, "f.npz", b.String(), Options{Vector: name}); !strings.Contains(got, want) {
			t.Errorf("%q: %s", name, got)
		}
	}
}

func TestBlankRecords(t *testing.T) {
	for _, c := range []struct {
		data       string
		positional bool
		want       string
	}{
		{"w\na\n\"\"\n\n\" \"\nb\n", false, `w| "a"| ""| " "| "b"|`},
		{"w\na\n\n \nb\n\n", true, `w| "a"| null| " "| "b"|`},
		{"w\r\r\na\r\r\nb\r\r\n", true, `w| "a"| "b"|`},
		{"v,w\na,b\n\n,\nc,d\n", true, `v|w| "a"|"b"| null|null| "c"|"d"|`},
	} {
		if got := strings.ReplaceAll(dumpData(t, "f.csv", c.data, Options{Positional: c.positional}), "\n", " "); got != c.want {
			t.Errorf("%q: %s", c.data, got)
		}
	}
}

func TestS3(t *testing.T) {
	data := parquetFile(parquetRows)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const listing = `<ListBucketResult><Contents><Key>%s</Key><Size>%d</Size><ETag>"%s"</ETag></Contents></ListBucketResult>`
		switch prefix := r.URL.Query().Get("prefix"); {
		case strings.HasPrefix(r.URL.Path, "/bucket/") && strings.HasSuffix(r.URL.Path, ".parquet"):
			w.Header().Set("ETag", `"new"`)
			http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader(data))
		case prefix == "parts/":
			fmt.Fprintf(w, listing, "parts/a.parquet", len(data), "new")
		case prefix == "tree/" && r.URL.Query().Get("delimiter") == "":
			fmt.Fprintf(w, listing, "tree/k=1/a.parquet", len(data), "new")
		case prefix == "replaced/":
			fmt.Fprintf(w, listing, "replaced/a.parquet", len(data), "old")
		default:
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
		}
	}))
	defer server.Close()
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_S3": server.URL, "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "local"} {
		t.Setenv(name, value)
	}
	local := dumpData(t, "f", data, Options{})
	for url, want := range map[string]string{
		"s3://bucket/tree": local, "s3://bucket/replaced": "a.parquet: the object was replaced",
		"s3://bucket/parts/": local, "s3://bucket/parts/a.parquet": local, "s3://bucket/parts/b": "no such object",
	} {
		if got := dump(t, url, Options{}); !strings.Contains(got, want) {
			t.Errorf("%s: %s", url, got)
		}
	}
}

// A row that is set aside loses its invalid bytes, and a later run with the right encoding skips it.
func TestOnlyANamedEncodingRejectsRows(t *testing.T) {
	for name, data := range map[string]string{
		"f.csv":   "id,name\n1,caf\xe9\n2,later\n",
		"f.jsonl": "{\"name\":\"caf\xe9\"}\n{\"name\":\"later\"}\n",
	} {
		if got := dumpData(t, name, data, Options{}); !strings.Contains(got, "pass --encoding") || strings.Contains(got, "later") {
			t.Errorf("%s without an encoding: got\n%s", name, got)
		}
		if got := dumpData(t, name, data, Options{Encoding: "utf-8"}); !strings.Contains(got, "not valid") || !strings.Contains(got, "later") {
			t.Errorf("%s as UTF-8: got\n%s", name, got)
		}
	}
}
