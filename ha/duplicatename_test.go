package ha

import (
	"testing"
	"time"
)

// TestNamesakeOfPrimary: a node stops when another one of its name is primary; what is left of the
// lease that its name had with an earlier directory does not stop it.
func TestNamesakeOfPrimary(t *testing.T) {
	lease := Lease{Term: 5, Holder: "p", Incarnation: 2, Founder: 1, Mode: SemiSync, Renewal: 1}
	c := restarted(lease)
	halted := func(at time.Duration, rev int64) (found bool) {
		lease.Renewal++
		for _, e := range c.Step(at, leaseSeen{lease, rev}) {
			_, halts := e.(halt)
			found = found || halts
		}
		return found
	}
	if halted(0, 1) || halted(time.Millisecond, 2) {
		t.Error("it stops because of a lease that may have been renewed before its start")
	}
	if !halted(FastProfile.TTL, 3) {
		t.Error("it goes on beside a primary of its name")
	}
}

// TestNamesakeOfStandby: a second standby of one name does not take the stream from the first one,
// which may have moved to an empty directory once that stream has ended.
func TestNamesakeOfStandby(t *testing.T) {
	_, c := primaryWith(t)
	p := c.primary.progress[0]
	other := p.member
	other.Incarnation++
	hello := func(stream uint64) verdict {
		for _, e := range c.Step(c.now, helloReceived{peer: "n2", stream: stream, term: c.promise.Term, member: other, same: true, retained: true}) {
			if r, ok := e.(replyHello); ok {
				return r.verdict
			}
		}
		return verdictNotPrimary
	}
	if got := hello(p.stream + 100); got != verdictNotPrimary || c.primary.progress[0].stream != p.stream {
		t.Errorf("the second one is answered %v, and the first one has stream %d, not %d", got, c.primary.progress[0].stream, p.stream)
	}
	c.Step(c.now, disconnected{"n2", p.stream})
	if got := hello(p.stream + 101); got == verdictNotPrimary {
		t.Error("it is still refused when the first one has gone")
	}
}
