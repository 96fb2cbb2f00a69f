package shard

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// mapAtEpoch returns a map in which shard 1 owns all slots at an epoch.
func mapAtEpoch(t *testing.T, epoch uint32) *cluster.Map {
	t.Helper()
	m, err := cluster.New("test", []cluster.Shard{{ID: 1, Weight: 100}}, slices.Repeat([]cluster.ShardID{1}, testSlots))
	if err == nil {
		m, err = m.Edit(func(next *cluster.Map) error {
			for i := range next.Slots {
				next.Slots[i].Epoch = epoch
			}
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// promoteAfter lets a node receive a map while it is not primary, and then promotes it.
func promoteAfter(t *testing.T, s *Shard, m *cluster.Map) {
	t.Helper()
	s.StepDown()
	if err := s.Adopt(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A cutover makes the shard the owner of rows while it has no primary. The next primary must log that
// before it answers by the new map, or it would not find the rows. T19.
func TestPromotionAfterCutover(t *testing.T) {
	for _, text := range []string{"SELECT id FROM t WHERE id = 1", "SELECT count(*) FROM t", "UPDATE t SET n = 1 WHERE id = 1 RETURNING n"} {
		synctest.Test(t, func(t *testing.T) {
			s := openSQL(t, vfs.NewMem())
			defer closeShard(t, s.Shard)
			s.session().run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1)")
			if err := s.setState(t.Context(), wal.TypeOwn, slots(), record.UnitOwned, record.UnitGone); err != nil { // as on a move's target
				t.Fatal(err)
			}
			m := mapAtEpoch(t, 2)
			promoteAfter(t, s.Shard, m)

			c, answer := s.session(), make(chan string, 1)
			c.run(fmt.Sprintf("SELECT helios.ctx('v=%d')", m.Ownership))
			go func() { answer <- fmt.Sprint(c.try(t.Context(), text)) }()
			synctest.Wait()
			if err := s.Adopt(t.Context(), m); err != nil {
				t.Fatal(err)
			}
			if got := <-answer; got != "1<nil>" {
				t.Errorf("%s: got %q, want 1", text, got)
			}
		})
	}
}

// A new primary whose log already agrees with the map serves at once.
func TestPromotionKeepsMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		m := mapAtEpoch(t, 2)
		if err := s.Adopt(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		promoteAfter(t, s.Shard, m)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := NewEngine(s.Shard, EngineOptions{}).agree(ctx, routedBy(m.Ownership)); err != nil {
			t.Error(err)
		}
	})
}

// A standby does not accept a statement for the primary: it could be promoted before the statement
// reads, with a map that it has not logged.
func TestStandbyRefusesOwnershipCheck(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	s.StepDown()
	e := NewEngine(s, EngineOptions{})
	if err := e.agree(t.Context(), routedBy(5)); types.CodeOf(err) != "57P03" {
		t.Errorf("got %v, want 57P03", err)
	}
	anyNode := routedBy(5)
	anyNode.AnyNode = true
	if err := e.agree(t.Context(), anyNode); err != nil {
		t.Errorf("a read that a standby may answer: %v", err)
	}
}
