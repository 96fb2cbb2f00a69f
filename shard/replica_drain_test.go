package shard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// TestDrainUndone: a switchover that is given up while transactions have time to end leaves them be.
func TestDrainUndone(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	e := NewEngine(s, EngineOptions{Alone: true})
	db := &sqlShard{s, t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})}
	a := db.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("BEGIN; INSERT INTO t VALUES (1)")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := e.Drain(ctx, time.Hour); err == nil {
		t.Error("an open transaction has ended")
	}
	s.Resume()
	a.run("COMMIT")
	a.expect("SELECT count(*) FROM t", "1")
}

// TestNoMarkBehindDrain: values of sequences are drawn outside of transactions. A mark that was logged
// behind the hand-over left its client without an answer, and the successor behind another standby.
func TestNoMarkBehindDrain(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	s.session().run("CREATE SEQUENCE s")
	rel, err := s.Catalog().Resolve([]string{"public"}, []string{"s"})
	if err != nil {
		t.Fatal(err)
	}
	if err := NewEngine(s.Shard, EngineOptions{}).Drain(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := s.SequenceBlock(t.Context(), rel.OID, 4, 0); types.CodeOf(err) != "57P03" {
		t.Errorf("a block behind the drain: %v, want 57P03", err)
	}
	s.Resume()
	if first, _, _, err := s.SequenceBlock(t.Context(), rel.OID, 4, 0); first != 1 || err != nil {
		t.Errorf("a block when the role has stayed: from %d, %v", first, err)
	}
}

// TestStepDownAmidHarmlessRecord: a statement that waits for a heartbeat or a mark has changed nothing.
// Its outcome is known, and it may run again at the next primary.
func TestStepDownAmidHarmlessRecord(t *testing.T) {
	seq := &catalog.Relation{Sequence: &catalog.Sequence{Start: 1, Increment: 1, Min: 1, Max: 100}}
	for name, wait := range map[string]func(*Shard) error{
		"heartbeat": func(s *Shard) error { return s.pipeline.RaiseCeiling(s.ctx) },
		"mark": func(s *Shard) error {
			_, err := s.sequences.Next(s.ctx, seq)
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := leadReplicated(t)
			defer closeShard(t, s)
			done := make(chan error)
			go func() { done <- wait(s) }()
			synctest.Wait()
			s.StepDown()
			if err := <-done; types.CodeOf(err) != "57P03" {
				t.Errorf("%s: %v, want 57P03", name, err)
			}
		})
	}
}
