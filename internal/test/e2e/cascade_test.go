//go:build e2e

package e2e

import (
	"testing"
	"time"
)

// TestStandbyBehindStandby: a standby that is told to follow another one gets everything from
// there, and goes on when that one is restarted.
func TestStandbyBehindStandby(t *testing.T) {
	t.Parallel()
	h := startPairs(t)
	h.exec(15432, "CREATE TABLE t (id int PRIMARY KEY)")
	h.run("scripts/ha-cluster", "stop", "standby-async")
	h.exec(15432, "INSERT INTO t SELECT generate_series(1, 1000)")
	env := h.env
	h.env = append(env, "HELIOS_HA_UPSTREAM=standby-semisync")
	h.run("scripts/ha-cluster", "start", "standby-async")
	h.env = env
	see := func(want string) {
		t.Helper()
		eventually(t, time.Minute, "standby-async: "+want, func() (bool, string) {
			got, err := h.one(15462, "SELECT concat_ws(' ', node_id, state, (SELECT count(*) FROM t)) FROM pg_replication_primary")
			if err != nil {
				got = err.Error()
			}
			return got == want, got
		})
	}
	see("standby-semisync streaming 1000")
	h.run("scripts/ha-cluster", "kill", "standby-semisync")
	h.exec(15432, "INSERT INTO t SELECT generate_series(1001, 2000)")
	h.run("scripts/ha-cluster", "start", "standby-semisync")
	see("standby-semisync streaming 2000")
}
