package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTables(t *testing.T) {
	helios, postgres := &server{}, &server{name: "postgres+standby"}
	searcher := func(name string, s *server, setting string, rates ...float64) *contender {
		return &contender{name: name, server: s, setting: setting, recall: 0.96, figures: rates, cpu: time.Second, operations: 2000}
	}
	results := []result{
		{benchmark{name: "search"}, []*contender{
			searcher(oneShardName, helios, "helios.recall_target = 0.9", 4000, 4000), searcher(threeShardsName, helios, "", 500, 1500),
			searcher("graph", postgres, "", 1000), searcher("lists", postgres, "", 2000), searcher("exact", postgres, "", 10),
		}},
		{benchmark{name: "scan", unit: "ms", lower: true}, []*contender{
			{name: oneShardName, server: helios, figures: []float64{100}},
			{name: threeShardsName, server: helios, figures: []float64{1234}},
			{name: replicatedName, server: postgres, figures: []float64{2_468_000}},
			{name: aloneName, server: postgres, figures: []float64{0.5}},
		}},
	}
	for _, c := range []struct {
		table, row string
		lines      int
	}{
		{searches.table("README.md", results[:1]), "| search | 4,000 | 2,000 | **2.0** | 1,000 † |\n", 3},
		{searches.table("performance.md", results[:1]), "| search | one shard | recall_target = 0.9 | 0.960 | 0.50 | 4,000 | **2.0** |\n", 7},
		{statements.table("performance.md", results[1:]), "| scan, ms | 0.500 | 2,470,000 | 100 | **25,000** | 1,230 | **2,000** |\n", 3},
	} {
		if !strings.Contains(c.table, c.row) || strings.Count(c.table, "\n") != c.lines {
			t.Errorf("want %d lines with\n%sgot\n%s", c.lines, c.row, c.table)
		}
	}
}

func TestPeerTable(t *testing.T) {
	helios := &server{}
	all := []*contender{
		{name: oneShardName, server: helios, figures: []float64{800}},
		{name: threeShardsName, server: helios, figures: []float64{600}},
		{name: replicatedName, server: &server{name: "postgres+standby"}, figures: []float64{1000}},
		{name: citusName, server: &server{name: citusName}, figures: []float64{100, 300}},
	}
	got := peerTable([]result{{benchmark{name: "with", everyday: true}, all}, {benchmark{name: "without", everyday: true}, all[:3]}})
	want := "| with | 800 | 1,000 | **0.80** | 600 | 200 † | **3.0** † |\n| without | 800 | 1,000 | **0.80** | 600 |  |  |\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("want the rows\n%sgot\n%s", want, got)
	}
}

func TestWholeSections(t *testing.T) {
	list := []benchmark{{name: "a", section: searches}, {name: "a", section: transactions}, {name: "b", section: transactions}, {name: "c"}}
	for run, want := range map[string][]section{
		"":               {searches, transactions, statements},
		"^transactions/": {transactions},
		"/a$":            {searches},
	} {
		if got := wholeSections(list, regexp.MustCompile(run)); !slices.Equal(got, want) {
			t.Errorf("-run %q: got %v, want %v", run, got, want)
		}
	}
}

func TestReplaceTable(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	other, tableBegin := searches.tableBegin()+"kept\n"+tableEnd, transactions.tableBegin()
	if err := os.WriteFile(page, []byte(other+tableBegin+"old\n"+tableEnd+"z\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := replaceTable(page, transactions, "new"); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(page); string(got) != other+tableBegin+"new\n"+tableEnd+"z\n" {
		t.Errorf("the page is %q", got)
	}
	if err := os.WriteFile(page, []byte("a\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := replaceTable(page, transactions, "new"); err == nil {
		t.Error("a page without the comments was accepted")
	}
}
