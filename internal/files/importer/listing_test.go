package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/files/datafile"
)

func TestPairing(t *testing.T) {
	sources := func(names string) (all []*source) {
		for name := range strings.FieldsSeq(names) {
			all = append(all, &source{file: datafile.File{Name: name}})
		}
		return all
	}
	for _, c := range []struct{ tables, vectors, first string }{
		{"titles.csv", "e5.npy", "e5.npy"},
		{"meta/meta_02.parquet meta/meta_10.parquet", "emb/img_emb_10.npy emb/img_emb_2.npy", "emb/img_emb_2.npy"},
		{"train.csv test.csv.gz", "test_384.npy train_384.npy", "train_384.npy"},
		{"en/text.csv de/text.csv", "v_de.npy v_en.npy", "v_en.npy"},
		{"t_1.csv t_2.csv", "v_0.npy v_1.npy", ""},
		{"cats.csv dogs.csv", "a.npy b.npy", ""},
	} {
		tables := sources(c.tables)
		if err := pair(tables, sources(c.vectors)); (err != nil) != (c.first == "") || err == nil && tables[0].vectors.Name != c.first {
			t.Errorf("%s with %s: got %v, %v", c.tables, c.vectors, tables[0].vectors, err)
		}
	}
}

func TestOrderOfArguments(t *testing.T) {
	for given, want := range map[string]string{
		"p1.csv p10.csv p2.csv a.csv": "[p1.csv p2.csv p10.csv a.csv]",
		"p10.csv p1.csv p2.csv":       "[p1.csv p2.csv p10.csv]",
		"p3.csv p1.csv p2.csv":        "[p3.csv p1.csv p2.csv]",
	} {
		expect(t, fmt.Sprint(inNumericOrder(strings.Fields(given))), want)
	}
}
