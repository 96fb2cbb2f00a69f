//go:build !chaosbug

package simtest

import (
	"strconv"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// loadWide stores about 16 MB in a table.
func (c *scenario) loadWide() {
	c.run("CREATE TABLE wide (id int PRIMARY KEY, n int, pad text)", "INSERT INTO wide SELECT g, 0, repeat(md5(g::text), 1000) FROM generate_series(1, 500) g")
	time.Sleep(time.Second) // rows that a participant commits after a copy has begun travel in the log tail, which has no limit
}

// TestMovesRunSideBySide drains a shard into two others. A router dies amid both moves, and the other resumes them.
func TestMovesRunSideBySide(t *testing.T) {
	play(t, 3, ha.SemiSync, func(c *scenario) {
		// Each move has over 6 MB, at 8 MB/s. A faster one could end between two polls, and a lower limit allows only one.
		c.run("CREATE TABLE wide (id int PRIMARY KEY, pad text)", "INSERT INTO wide SELECT generate_series(1, 2000)",
			"UPDATE wide SET pad = repeat(md5(id::text), 1000) WHERE helios_slot IN (SELECT slot FROM helios.slots WHERE shard = 3)")
		c.run("CALL helios.set_weight(3, 0, max_mb_per_second => 16)")
		c.await(runningMoves, "2")
		c.run("CALL helios.reshard_pause()")
		time.Sleep(5 * time.Second)
		c.expect(runningMoves, "2")
		crashRouters.begin(c.sim, nil, c.rng)()
		c.reconnect(1)
		c.run("CALL helios.reshard_limit(NULL)", "CALL helios.reshard_resume()")
		c.await("SELECT state, error, adaptive, max_mb_per_second, mb_per_second > 0, seconds_left"+lastJob, "done||t|0|t|")
		c.expect("SELECT count(*), count(*) FILTER (WHERE shard = 3) FROM wide JOIN helios.slots ON slot = wide.helios_slot", "2000|0")
		c.expect(faultsOfCheck, "")
	})
}

// TestNamedLimitIsForTheJob has two moves share one limit.
func TestNamedLimitIsForTheJob(t *testing.T) {
	play(t, 3, ha.SemiSync, func(c *scenario) {
		c.loadWide()
		c.run("CALL helios.set_weight(3, 0, max_mb_per_second => 16)")
		c.await("SELECT state, adaptive"+lastJob, "done|f")
		rate, _ := strconv.ParseFloat(c.run("SELECT sum(bytes_copied) / 1000.0 / max(copy_ms) FROM helios.reshard_moves"), 64)
		if rate < 8.5 || rate > 17 {
			c.t.Errorf("the moves have copied %.1f MB/s together, under a limit of 16", rate)
		}
	})
}

// TestPausesDoNotLowerTheRate also returns a job from a named limit to the adaptive rate.
func TestPausesDoNotLowerTheRate(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.loadWide()
		c.run("CALL helios.set_weight(2, 0, max_mb_per_second => 1)")
		c.await(runningMoves, "1")
		for range 2 {
			c.run("CALL helios.reshard_pause()")
			time.Sleep(10 * time.Second)
		}
		c.run("CALL helios.reshard_limit(NULL)", "CALL helios.reshard_resume()")
		c.await("SELECT state, adaptive"+lastJob, "done|t")
		c.expect("SELECT round(extract(epoch FROM finished_at - started_at)::float8 - bytes_copied / 1e6 / mb_per_second)"+lastJob, "20")
	})
}
