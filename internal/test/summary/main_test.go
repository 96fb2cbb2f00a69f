package main

import (
	"strings"
	"testing"
)

func TestSummarize(t *testing.T) {
	const events = `go: downloading a module
{"Action":"output","Package":"github.com/heliosdb/helios/a","Test":"TestSkips","Output":"=== RUN   TestSkips\n"}
{"Action":"output","Package":"github.com/heliosdb/helios/a","Test":"TestSkips","Output":"    a_test.go:7: needs root\n"}
{"Action":"output","Package":"github.com/heliosdb/helios/a","Test":"TestSkips","Output":"--- SKIP: TestSkips (0.00s)\n"}
{"Action":"skip","Package":"github.com/heliosdb/helios/a","Test":"TestSkips"}
{"Action":"pass","Package":"github.com/heliosdb/helios/a","Test":"TestSeeds/1","Elapsed":3}
{"Action":"pass","Package":"github.com/heliosdb/helios/a","Test":"TestSeeds","Elapsed":0.1}
{"Action":"output","Package":"github.com/heliosdb/helios/a","Test":"TestFails","Output":"    a_test.go:9: got 1, want 2\n"}
{"Action":"fail","Package":"github.com/heliosdb/helios/a","Test":"TestFails","Elapsed":1}
{"Action":"fail","Package":"github.com/heliosdb/helios/a","Elapsed":5}
{"Action":"skip","Package":"github.com/heliosdb/helios/untested"}
`
	const want = `
Skipped:
  needs root
      ./a TestSkips

Slowest:
     3.0 s  ./a TestSeeds/1
     1.0 s  ./a TestFails
     0.0 s  ./a TestSkips

FAILED: ./a TestFails
  a_test.go:9: got 1, want 2

FAILED: ./a

2 tests passed, 1 failed, 1 skipped
`
	var got strings.Builder
	if summarize(&got, parse([]byte(events))); got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}
