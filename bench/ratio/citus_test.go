package main

import (
	"strings"
	"testing"
)

func TestCheckCitus(t *testing.T) {
	coordinator, worker := citusNode{Standbys: 1}, citusNode{Worker: true, Standbys: 1}
	if err := checkCitus([]citusNode{coordinator, worker, worker, worker}); err != nil {
		t.Errorf("a cluster like Helios' is refused: %v", err)
	}
	for want, nodes := range map[string][]citusNode{
		"2 workers":                 {coordinator, worker, worker},
		"/c has 0 synchronous":      {{Dir: "/c"}, worker, worker, worker},
		"/w has 2 synchronous":      {coordinator, worker, worker, {Worker: true, Standbys: 2, Dir: "/w"}},
		"the coordinator is not in": {worker, worker, worker},
	} {
		if err := checkCitus(nodes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
