package datafile

import (
	"archive/zip"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPlainText(t *testing.T) {
	wanted := Options{Vector: "e"}
	for name, c := range map[string]struct {
		data, want string
		o          Options
	}{
		"glove.txt":     {"the 0.5 -1\n\" 1 2\n. . 3 4\n1990 5 6\n", `word text|e vector| "the"|[0.5,-1]| "\""|[1,2]| ". ."|[3,4]| "1990"|[5,6]|`, wanted},
		"twitter.txt":   {strings.Repeat("the"+strings.Repeat(" 0.5", 25)+"\n", 2), "word text|embedding vector|", Options{}},
		"fasttext.vec":  {"2 2\ncat 0.5 1 \n\u0085 2 3 \n", "word text|embedding vector| \"cat\"|[0.5,1]| \"\u0085\"|[2,3]|", Options{}},
		"truncated.vec": {"3 2\ncat 0.5 1\n", "has 1 vectors, but its first line says 3", Options{}},
		"ragged.txt":    {"a 0.5 1\nb 1 2 3\nc 1\n", "line 2: the row has 4 fields", wanted},
		"projector.tsv": {"0.5\t1.5\n2\t3\n", "e vector| [0.5,1.5]| [2,3]|", wanted},
		"ids.csv":       {"7,0.5,1\n8,2,3\n", `id|e vector| "7"|[0.5,1]| "8"|[2,3]|`, wanted},
		"frame.csv":     {",0,1,title\n0,0.5,1,a\n1,,,b\n", `column_1|e vector|title| "0"|[0.5,1]|"a"| "1"|null|"b"|`, wanted},
		"shuffled.csv":  {"dim_0,dim_1,a,dim_3,dim_2\n0,1,x,3,2\n", `e vector|a| [0,1,2,3]|"x"|`, wanted},
		"holed.csv":     {"dim_0,dim_1,dim_3\n0,1,3\n", "dim_0|dim_1|dim_3|", wanted},
		"gap.csv":       {"emb_1,emb_2\n0.5,\n", "line 2: element 2 of the vector is not a number", wanted},
		"known.csv":     {"dim0,dim1\n0.5,1\n", `dim0|dim1| "0.5"|"1"|`, Options{Vector: "e", Expected: []string{"dim0"}}},
		"lines.csv":     {"line1,line2\na,b\n", `line1|line2| "a"|"b"|`, wanted},
		"words.txt":     {"the\n,\n\"\n\u0085\nof\n", "text| \"the\"| \",\"| \"\\\"\"| \"\u0085\"| \"of\"|", Options{}},
		"headed.txt":    {"word\ncat\n", `word| "cat"|`, Options{}},
		"cities.txt":    {"city\nRome\n", `city| "Rome"|`, Options{Expected: []string{"city"}}},
		"cities.csv":    {"city\nRome\n", `city| "Rome"|`, Options{}},
		"index.json":    {`[{"": 0, "a": 1}]`, "column_1|a| 0|1|", Options{}},
	} {
		if got := strings.ReplaceAll(dumpData(t, name, c.data, c.o), "\n", " "); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestArchiveWithTexts(t *testing.T) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, a := range [][4]string{
		{"texts", "<U2", "(2,)", "\xe9\x00\x00\x00\x00\x00\x00\x00a\x00\x00\x00b\x00\x00\x00"},
		{"vectors", "|i1", "(2, 2)", "\x01\x02\x03\x04"},
		{"ids", ">i2", "(2,)", "\x01\x00\xff\xff"},
		{"shorter", "|b1", "(1,)", "\x01"},
	} {
		header := "{'descr': '" + a[1] + "', 'fortran_order': False, 'shape': " + a[2] + ", }\n"
		must(must(w.Create(a[0] + ".npy")).Write([]byte(numPySignature + "\x01\x00" + string(rune(len(header))) + "\x00" + header + a[3])))
	}
	must(0, w.Close())
	const want = "embedding vector|texts text|ids bigint|\n[1,2]|\"é\"|256|\n[3,4]|\"ab\"|-1|"
	if got := dumpData(t, "f.npz", b.String(), Options{}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLakesAreRefused(t *testing.T) {
	for log, want := range map[string]string{"_delta_log/0.json": "Delta Lake", "metadata/v1.metadata.json": "Iceberg", ".hoodie/hoodie.properties": "Hudi"} {
		dir := t.TempDir()
		for _, name := range []string{log, "data/day=1/part.csv"} {
			path := filepath.Join(dir, "table", name)
			must(0, os.MkdirAll(filepath.Dir(path), 0o700))
			must(0, os.WriteFile(path, []byte("id\n1\n"), 0o600))
		}
		for _, location := range []string{"", "table", "table/data/day=1"} {
			if got := dump(t, filepath.Join(dir, location), Options{}); !strings.Contains(got, want) {
				t.Errorf("%s beside %s: %s", location, log, got)
			}
		}
		if got := dump(t, filepath.Join(dir, "table/data/day=1/part.csv"), Options{}); got != "id|\n\"1\"|" {
			t.Errorf("a named file: %s", got)
		}
	}
}
