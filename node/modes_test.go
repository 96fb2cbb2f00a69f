package node

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/ha"
)

// inserts holds that a write is answered, or that it waits: then it returns what the write
// gives in the end.
func inserts(t *testing.T, conn *pgx.Conn, id int, waits bool) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d)", id))
		done <- err
	}()
	if !waits {
		if err := <-done; err != nil {
			t.Errorf("row %d: %v", id, err)
		}
		return nil
	}
	select {
	case err := <-done:
		t.Errorf("row %d did not wait: %v", id, err)
		done <- err
	case <-time.After(4 * ha.FastProfile.TTL):
	}
	return done
}

// TestAsyncAlone: in mode async a commit waits for no standby, and none needs to be there.
// Proves S17.
func TestAsyncAlone(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.decrees = ha.Async, true
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		conn := p.connect(p.nodes["s1a"].sqlAddr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		p.kill("s1b")
		inserts(t, conn, 1, false)
	})
}

// TestFirstSyncStandby: a new primary in mode sync is not ready before it answers SQL, which its
// first standby allows, and says what it waits for.
func TestFirstSyncStandby(t *testing.T) {
	p := newPair(t)
	p.options.mode, p.options.class, p.options.decrees = ha.Sync, ha.Sync, true
	m := p.start("s1a", first, alone)
	eventually(t, "the reason", func() error {
		ready, leads, health := m.views.Ready(), m.views.Leads(), m.views.Health()
		for _, err := range []error{ready, leads} {
			if err == nil || !strings.Contains(err.Error(), "waiting for the first sync standby") {
				return fmt.Errorf("ready: %v, leads: %v", ready, leads)
			}
		}
		if health.Status != "starting" || health.Nodes[0].State != "starting" {
			return fmt.Errorf("health: %+v", health)
		}
		return nil
	})
	p.start("s1b", alone)
	if !m.answering() {
		t.Fatal("the node stopped")
	}
	mustExec(t, p.connect(m.sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
	if err := m.views.Leads(); err != nil {
		t.Error(err)
	}
}

// TestUnknownOutcome: the only sync standby is gone, and clients have no patience with writes that wait
// for it. They are told that nobody knows (40003). Then the primary dies, too, and both come back in
// either order: what was answered is there, and of the rest both nodes say the same. Proves F14, F15.
func TestUnknownOutcome(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.class, p.options.decrees = ha.Sync, ha.Sync, true
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CREATE TABLE t (id int PRIMARY KEY)")
		primary, standby := "s1a", "s1b"
		for round, standbyFirst := range []bool{true, false} {
			answered := 10 * round
			mustExec(t, p.connect(p.nodes[primary].sqlAddr), fmt.Sprintf("INSERT INTO t VALUES (%d)", answered))
			p.kill(standby)
			for i, x := range []struct{ commit, cancel bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
				conn := p.connect(p.nodes[primary].sqlAddr)
				write := fmt.Sprintf("INSERT INTO t VALUES (%d)", answered+1+i)
				if x.commit {
					mustExec(t, conn, "BEGIN; "+write)
					write = "COMMIT"
				}
				if x.cancel {
					timer := time.AfterFunc(300*time.Millisecond, func() { conn.PgConn().CancelRequest(t.Context()) }) //nolint:errcheck // the write would wait on
					defer timer.Stop()
				} else {
					mustExec(t, conn, "SET statement_timeout = 300")
				}
				if _, err := conn.Exec(t.Context(), write); codeOf(err) != "40003" {
					t.Errorf("%s, cancelled %v: %v, want 40003", write, x.cancel, err)
				}
			}
			p.nodes[primary].running = false // it hands nothing over
			p.kill(primary)
			order := []string{primary, standby}
			if standbyFirst {
				slices.Reverse(order)
			}
			p.start(order[0], alone)
			p.start(order[1], alone)
			eventually(t, "a primary", func() error {
				for id, m := range p.nodes {
					if _, leading := m.shard.Leading(); leading {
						primary = id
						return nil
					}
				}
				return errBehind
			})
			standby = map[string]string{"s1a": "s1b", "s1b": "s1a"}[primary]
			p.published(primary, standby)
			rows := func(id string) (ids []int) {
				if err := p.connect(p.nodes[id].sqlAddr).QueryRow(t.Context(), "SELECT array_agg(id ORDER BY id) FROM t").Scan(&ids); err != nil {
					t.Errorf("%s: %v", id, err)
				}
				return ids
			}
			want := rows(primary)
			if !slices.Contains(want, answered) {
				t.Errorf("row %d was answered, and %s has %v", answered, primary, want)
			}
			eventually(t, "the same rows", func() error {
				if got := rows(standby); !slices.Equal(got, want) {
					return fmt.Errorf("%s has %v, its primary %s %v", standby, got, primary, want)
				}
				return nil
			})
			t.Logf("%v came back, %s leads: %v", order, primary, want)
		}
	})
}

// TestQuorum: of five copies three are enough for a commit, two are not. Proves S18.
func TestQuorum(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.decrees = ha.Quorum, true
		p.start("s1a", first, alone)
		standbys := []string{"s1b", "s1c", "s1d", "s1e"}
		for _, id := range standbys {
			p.start(id, alone)
		}
		eventually(t, "publication of all", func() error {
			if n := len(p.nodes["s1a"].ha.Lease().Members); n != len(standbys) {
				return fmt.Errorf("%d are published", n)
			}
			return nil
		})
		conn := p.connect(p.nodes["s1a"].sqlAddr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		for _, id := range []string{"s1a", "s1b"} {
			for view, want := range map[string]int{"pg_replication_status": 1, "pg_replication_standbys": map[string]int{"s1a": 4}[id], "helios.cluster_nodes": 5} {
				eventually(t, view+" on "+id, func() error {
					if n := count(t, p.connect(p.nodes[id].sqlAddr), "SELECT count(*) FROM "+view+" WHERE sync_mode = 'quorum'"); n != want {
						return fmt.Errorf("%d nodes in mode quorum, want %d", n, want)
					}
					return nil
				})
			}
		}
		p.kill("s1b")
		p.kill("s1c")
		inserts(t, conn, 1, false)
		p.kill("s1d")
		done := inserts(t, conn, 2, true)
		p.start("s1b", alone)
		if err := <-done; err != nil {
			t.Errorf("with three copies again: %v", err)
		}
	})
}

// TestReconnectBackoff: a standby tries to reach its primary as often as it was told.
func TestReconnectBackoff(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		log := &logText{}
		p.start("s1a", first, alone)
		p.start("s1b", alone, func(o *memberOptions) {
			o.auto, o.backoff = false, []time.Duration{100 * time.Millisecond}
			o.world.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
		p.published("s1a", "s1b")
		p.kill("s1a")
		eventually(t, "the tenth attempt", func() error { // which by default comes after six minutes
			log.mu.Lock()
			defer log.mu.Unlock()
			if !strings.Contains(log.text.String(), "(attempt 10)") {
				return errors.New("not yet")
			}
			return nil
		})
	})
}
