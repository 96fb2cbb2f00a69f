package ha

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/wal"
)

// TestBypassWaitsForUpstream: a standby that starts gives its relay time, however long the machine has
// been up.
func TestBypassWaitsForUpstream(t *testing.T) {
	const up = 100 * time.Hour
	c := NewCore(Rules{Node: "c", Class: Async, Upstream: "b", Profile: FastProfile}, Boot{}, up)
	c.Step(up, topology{[]Peer{{Node: "a", Class: SemiSync}, {Node: "b", Class: SemiSync}, {Node: "c", Class: Async, Upstream: "b"}}})
	c.Step(up, leaseSeen{lease: Lease{Holder: "a", Term: 1, TTL: time.Second}, rev: 1})
	if c.Step(up, tick{}); c.standby.leader != "b" {
		t.Errorf("it follows %q, want its relay", c.standby.leader)
	}
	if c.Step(up+FastProfile.Degrade, tick{}); c.standby.leader != "a" {
		t.Errorf("it still follows %q, which is silent", c.standby.leader)
	}
}

// TestRelayBehind: a relay whose log is not on disk yet does not know its terms. It sends away who
// has more on disk, and does not have it copy what is here.
func TestRelayBehind(t *testing.T) {
	c := NewCore(Rules{Node: "b", Class: SemiSync, Profile: FastProfile}, Boot{Promise: Promise{Term: 1}}, 0)
	c.standby.streaming, c.log.written = true, lsn(3)
	hello := helloReceived{
		peer: "c", stream: 7, term: 1, cascade: true, history: []wal.TermStart{{Term: 1, LSN: 0}}, flush: lsn(2), end: lsn(3), same: true, retained: true,
	}
	var got []verdict
	for _, e := range c.Step(0, hello) {
		if reply, ok := e.(replyHello); ok {
			got = append(got, reply.verdict)
		}
	}
	if len(got) != 1 || got[0] != verdictNotPrimary {
		t.Errorf("the answer is %v, want %v", got, verdictNotPrimary)
	}
}
