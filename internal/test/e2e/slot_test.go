//go:build e2e

package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestStandbyAwayTooLong: the log is kept for a standby that is down up to a bound, the view of
// slots says when it is lost, and the standby comes back by a base copy of its own accord.
// Proves S43, F12.
func TestStandbyAwayTooLong(t *testing.T) {
	t.Parallel()
	h := startPairs(t, "HELIOS_MAX_SLOT_WAL_KEEP_SIZE=64MB")
	h.exec(15432, "CREATE TABLE t (id int PRIMARY KEY, note text)")
	slot := func(want string) {
		t.Helper()
		eventually(t, time.Minute, "a slot that is "+want, func() (bool, string) {
			got, err := h.one(15432, "SELECT concat_ws(' ', active, wal_status) FROM pg_replication_slots WHERE slot_name = 'standby-async'")
			if err != nil {
				got = err.Error()
			}
			return got == want, got
		})
	}
	slot("t reserved")
	h.run("scripts/ha-cluster", "kill", "standby-async")
	slot("f reserved")
	for range 8 {
		h.exec(15432, "INSERT INTO t SELECT (SELECT count(*) FROM t) + g, repeat('x', 8000) FROM generate_series(1, 4000) g")
	}
	slot("f lost")
	h.run("scripts/ha-cluster", "start", "standby-async")
	slot("t reserved")
	eventually(t, time.Minute, "all rows on the standby", func() (bool, string) {
		got, err := h.one(15462, "SELECT count(*)::text FROM t")
		return err == nil && got == "32000", got
	})
	if log := h.run("scripts/ha-cluster", "logs", "standby-async"); !strings.Contains(log, "taking a base backup") {
		t.Error("the standby made no base copy")
	}
	verify := func() (string, int) {
		cmd := exec.Command(helios, "verify", "--url", h.url(15432))
		out, _ := cmd.CombinedOutput()
		return string(out), cmd.ProcessState.ExitCode()
	}
	if out, code := verify(); code != 0 || strings.Count(out, " equal ") != 3 {
		t.Errorf("verify ends with %d:\n%s", code, out)
	}
	h.run("scripts/ha-cluster", "stop", "standby-async")
	if out, code := verify(); code != 1 || strings.Count(out, " equal ") != 2 || !strings.Contains(out, "1 of 3 standbys could not be compared") {
		t.Errorf("verify without a standby ends with %d:\n%s", code, out)
	}
}
