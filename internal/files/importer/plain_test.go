package importer

import (
	"strings"
	"testing"
)

func TestVectorsAsPlainNumbers(t *testing.T) {
	o := Options{Table: "joined", Create: true}
	o.Read.Vector = "e"
	expect(t, run(t, o, write(t, "f.csv", "id;e\n1;0.5|-1\n2;2 3\n")), "Loaded:2")
	expect(t, query(t, "SELECT id, e, vector_dims(e) FROM joined ORDER BY id"), "1|[0.5,-1]|2 / 2|[2,3]|2")

	o = Options{Table: "joined"}
	expect(t, run(t, o, write(t, "f.jsonl", `{"id":3,"dim_0":0.25,"dim_1":4}`)), "Loaded:1")
	expect(t, query(t, "SELECT e FROM joined WHERE id = 3"), "[0.25,4]")

	dir, rest := t.TempDir(), strings.Repeat("\t0.5", 40)+"\n"
	writeIn(dir, "metadata.tsv", "the\n\u0085\n\"\n")
	writeIn(dir, "vectors.tsv", "0.1"+rest+"0.2"+rest+"0.3"+rest)
	expect(t, run(t, Options{Table: "projected", Create: true}, dir), "Loaded:3")
	expect(t, query(t, "SELECT ascii(text), vector_dims(embedding) FROM projected ORDER BY embedding"), "116|41 / 133|41 / 34|41")
}
