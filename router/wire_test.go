package router

import "testing"

// TestContextText records the text of helios.ctx, which shards of other releases parse.
func TestContextText(t *testing.T) {
	known := told{ownership: 7, schema: 9}
	for want, m := range map[string]message{
		"":                     {ownership: 7, schema: 9},
		"v=8 s=10":             {ownership: 8, schema: 10},
		"v=0 s=0":              {},
		"t=100":                {ownership: 7, schema: 9, at: 100},
		"t=100 f=1":            {ownership: 7, schema: 9, at: 100, mode: fixed},
		"f=3":                  {ownership: 7, schema: 9, replanned: true},
		"f=3 t=100 f=2 o=2,3":  {ownership: 7, schema: 9, replanned: true, at: 100, mode: pinned, silent: []uint16{2, 3}},
		"a=0":                  {ownership: 7, schema: 9, anyNode: true},
		"r=0.333333 d=1e-07":   {ownership: 7, schema: 9, recall: 1.0 / 3, bound: 1e-7},
		"d=0.3333333333333333": {ownership: 7, schema: 9, bound: 1.0 / 3},
		"c=16384:":             {ownership: 7, schema: 9, cells: cellChoice{16384: {}}},
		"v=1 f=3 t=2 f=1 o=3 n=4 a=5 g=hx:1:2 b=1 k=1 w=1 h=1 e=timing r=0.95 d=1.5 s=6 c=16384:0,7": {
			ownership: 1, replanned: true, at: 2, mode: fixed, silent: []uint16{3}, above: 4, anyNode: true, floor: 5, gid: "hx:1:2",
			part: true, keys: true, settled: true, hasty: true, explain: "timing", recall: 0.95, bound: 1.5, schema: 6, cells: cellChoice{16384: {0, 7}},
		},
	} {
		if got := m.text(&known); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
