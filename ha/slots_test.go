package ha

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/wal"
)

// A slot is kept up to the bound, then given up; what a primary has not heard of in its term
// may need all that was there before, and no more than the bound either.
func TestSlots(t *testing.T) {
	const mb = 1 << 20
	c := &Core{role: Primary, rules: Rules{Node: "a"}, peers: []Peer{{Node: "a"}, {Node: "b"}, {Node: "c"}}}
	c.lease.Members = []Member{{Node: "d"}}
	c.primary.end = 1000 * mb
	c.primary.progress = []progress{{member: Member{Node: "b"}, stream: 7, flush: 1090 * mb}}
	for _, x := range []struct {
		start, end wal.LSN // MB
		limit      int64
		want       string
	}{
		{900, 1100, 200, "b reserved from 1090 safe 190; c extended from 900 safe 100; d extended from 900 safe 100"},
		{900, 1200, 250, "b extended from 1090 safe 140; c extended from 950 safe 50; d extended from 950 safe 50"},
		{900, 1300, 200, "b unreserved from 1090 safe -10; c lost; d lost"},
		{1280, 1300, 200, "b lost; c lost; d lost"},
		{0, 1100, 5000, "b reserved from 1090 safe 4990; c extended from 0 safe 4900; d extended from 0 safe 4900"},
	} {
		var got []string
		for _, s := range c.slots(x.start*mb, x.end*mb, x.limit*mb) {
			text := fmt.Sprint(s.Node, " ", s.Status)
			if s.Status != SlotLost {
				text += fmt.Sprintf(" from %d safe %d", s.Restart/mb, s.Safe/mb)
			}
			if s.Active != (s.Node == "b") {
				t.Errorf("%s: active is %v", s.Node, s.Active)
			}
			got = append(got, text)
		}
		if got := strings.Join(got, "; "); got != x.want {
			t.Errorf("log %d…%d MB, bound %d MB:\n%s, want\n%s", x.start, x.end, x.limit, got, x.want)
		}
	}
	c.role = Standby
	if got := c.slots(0, 1100*mb, 200*mb); len(got) != 1 || got[0].Node != "b" {
		t.Errorf("a standby has slots %v, want that of the node which follows it", got)
	}
}
