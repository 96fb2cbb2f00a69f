package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// inferred returns the statement for a file on one line and the notices, or the error. It needs no server.
func inferred(t *testing.T, o Options, data string) string {
	var notices string
	o.Files, o.Table, o.Create, o.Jobs, o.Notice = []string{write(t, "f.txt", data)}, "t", true, 1, func(text string) { notices += "; " + text }
	im, err := Prepare(t.Context(), o)
	if err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(im.CreateTable), " ") + notices
}

func TestTypeHoldsLateValue(t *testing.T) {
	for _, c := range []struct{ usual, late, want string }{
		{"94110", "02134", "x text"},
		{"94110", "-007", "x text"},
		{"94110", "12E3", "x text"},
		{"94110", "0.5", "x double precision"},
		{"7.0", "1234567890123456789", "x numeric"},
		{"0.5", "0.12345678901234567891", "x numeric"},
		{"0.5", "1.000000000000000056e-01", "x double precision"},
		{"1810.04805", "1512.03380", "x numeric"},
		{"27", `"8,20"`, `line 10002, column "x": the column's type is text because of "8,20"; pass --decimal`},
		{"27", "555 123 456", "x text"},
		{"27", `"1.234,5"`, "x double precision"},
		{"0.5", `"-1,5"`, "x text"},
		{"2024-01-02", "2024-01-02 03:04:05", "x timestamp"},
		{"2024-01-02", "2024-01-02 03:04:05.123456789", "x text"},
		{"2024-01-02 03:04", "2024-01-02 03:04 Europe/Berlin", "x timestamptz"},
		{"2024-01-02 03:04 PM", "2024-01-02 03:04 PM EST", "x timestamptz"},
		{"", `"[0.5,1]"`, "x vector(2)"},
	} {
		expect(t, inferred(t, Options{}, "id,x\n"+strings.Repeat("1,"+c.usual+"\n", sampleRows)+"2,"+c.late+"\n"), c.want)
	}
	numbers := "id,x\n" + strings.Repeat("1,2\n", sampleRows)
	expect(t, inferred(t, Options{Rejects: "bad.jsonl"}, numbers+"2,many\n"), "x bigint")
	expect(t, inferred(t, Options{Rejects: "bad.jsonl"}, numbers+"2,02134\n"), "x text")
	expect(t, inferred(t, Options{}, strings.Repeat(`{"id":1}`+"\n", sampleRows)+`{"a":1,"b":true}`), "( id bigint, a bigint, b boolean )")
}

func TestEvidenceOfVectors(t *testing.T) {
	long := "[" + strings.Repeat("-0.123456789012,", embeddingDimsMin-1) + "0.5]"
	for _, c := range []struct{ name, lists, want string }{
		{"member_ids", "[1,2] [3,4]", "member_ids jsonb"},
		{"vector_ids", "[1,2]", "vector_ids jsonb"},
		{"span", "[1718000000.25,1718000042.5]", "span jsonb"},
		{"place", "[52.520008123,13.404954123]", "place jsonb"},
		{"scores", "[0.5] [0.5] [0.5,0.25]", "scores jsonb"},
		{"embedding", "[123456789,1]", `column "embedding" keeps its lists as jsonb`},
		{"embedding", "[0.5,0.25] [] null", "becomes vector(2), of 32-bit floats, because its name says so, and its empty lists become NULL"},
		{"embedding", "null", "embedding vector )"},
		{"embedding", `"[0.5,1]"`, "embedding vector(2)"},
		{"x", `"[1]" {}`, "x text"},
		{"embedding", `[0.5] ["a"]`, `column "embedding" is jsonb, because not all`},
		{"titleVector", "[1,2]", "titlevector vector(2)"},
		{"x", "[0.10000000149011612,2]", "x vector(2)"},
		{"x", long + " []", "x vector(32)"},
	} {
		var data string
		for list := range strings.FieldsSeq(c.lists) {
			data += fmt.Sprintf("{%q:%s}\n", c.name, list)
		}
		expect(t, inferred(t, Options{}, data), c.want)
	}
	expect(t, inferred(t, Options{}, "id,emb\n1,\"[np.float32(0.5), np.float32(0.25)]\"\n"), "emb vector(2)")
	expect(t, inferred(t, Options{Index: "l2"}, `{"x":[1,2]}`), "x vector(2)")
	expect(t, inferred(t, Options{Read: datafile.Options{Vector: "y"}}, `{"x":[1,2],"y":[1,2]}`), "x jsonb, y vector(2)")
}

func TestChosenTypesAndNames(t *testing.T) {
	const row = `{"_id":"a","id":7,"xmin":1.5,"v":[1,2]}`
	expect(t, inferred(t, Options{}, row), "( _id text, id bigint, xmin_ double precision, v jsonb )")
	expect(t, inferred(t, Options{Ignore: []string{"_id"}, Types: []string{"xmin=numeric(4,2)", "V=halfvec"}}, row), "( id bigint, xmin_ numeric(4,2), v halfvec(2) )")
	expect(t, inferred(t, Options{Ignore: []string{"_id"}}, `{"id":7}`), "( id bigint )")
	for choice, want := range map[string]string{"id": "give COLUMN=TYPE", "id=int; DROP": `--type "id=int; DROP"`, "other=int": `no column "other"`} {
		expect(t, inferred(t, Options{Types: []string{choice}}, row), want)
	}
}
