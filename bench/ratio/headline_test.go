package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHeadlineRow(t *testing.T) {
	f := figures{
		benchmark: benchmark{name: "scan", unit: "ms", lower: true},
		auto:      []float64{100}, hash: []float64{1234, 9999, 1}, postgres: []float64{0.5}, replicated: []float64{2_468_000},
	}
	if got, want := f.row(), "| scan, ms | 100 | 1,230 | 0.500 | **0.0050** | **0.00041** | 2,470,000 | **25,000** | **2,000** |"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestBriefTable(t *testing.T) {
	one := []float64{1}
	results := []figures{{benchmark{name: "a", brief: true}, one, one, one, one}, {benchmark{name: "b"}, one, one, one, one}}
	for brief, want := range map[bool]int{true: 3, false: 4} {
		if got := strings.Count(tableOf(results, brief), "\n"); got != want {
			t.Errorf("brief=%t: %d lines, want %d", brief, got, want)
		}
	}
}

func TestReplaceTable(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte("a\n"+tableBegin+"old\n"+tableEnd+"z\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := replaceTable(page, "new"); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(page); string(got) != "a\n"+tableBegin+"new\n"+tableEnd+"z\n" {
		t.Errorf("the page is %q", got)
	}
	if err := os.WriteFile(page, []byte("a\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := replaceTable(page, "new"); err == nil {
		t.Error("a page without the comments was accepted")
	}
}
