package session

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
)

// trackedStatement returns a tracker and a portal whose statement it has counted once.
func trackedStatement(tb testing.TB) (*tracker, *portal) {
	const text = "UPDATE t SET v = v + 1 WHERE id = $1"
	parsed, err := sql.Parse(text)
	if err != nil {
		tb.Fatal(err)
	}
	s := &Session{host: NewHost(Options{}), info: &Info{}, values: newValues()}
	s.info.tracker = &tracker{session: s, user: s.values.often().user}
	po := &portal{statement: &prepared{text: text, parsed: parsed[0]}}
	track(s.info.tracker, po)
	return s.info.tracker, po
}

func track(t *tracker, po *portal) {
	t.begin(po)
	t.session.info.UsedShard(300)
	t.ran(po, "UPDATE 1")
	t.end("")
}

func TestTrackingDoesNotAllocate(t *testing.T) {
	tr, po := trackedStatement(t)
	if n := testing.AllocsPerRun(100, func() { track(tr, po) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if e := tr.session.host.statements.Snapshot().Entries; len(e) != 1 || e[0].Calls != 102 || e[0].Rows != 102 {
		t.Errorf("entries: %+v", e)
	}
}

func TestSuspendedPortalIsOneCall(t *testing.T) {
	tr, po := trackedStatement(t)
	for _, tag := range []string{"", "", "SELECT 10"} {
		tr.begin(po)
		po.sent += 10
		tr.ran(po, tag)
		tr.end("")
	}
	if e := tr.session.host.statements.Snapshot().Entries[0]; e.Calls != 2 || e.Rows != 31 {
		t.Errorf("%d calls, %d rows", e.Calls, e.Rows)
	}
}

func BenchmarkTracking(b *testing.B) {
	tr, po := trackedStatement(b)
	b.Run("prepared", func(b *testing.B) {
		for b.Loop() {
			track(tr, po)
		}
	})
	b.Run("new text", func(b *testing.B) {
		for b.Loop() {
			po.statement.normalized = nil
			track(tr, po)
		}
	})
}
