package shard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// TestNearestUnlisted holds that a search reads the table while most rows are in no list yet: one by
// one that would take longer.
func TestNearestUnlisted(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	ix := db.ready("near")
	const query = "SELECT id FROM v ORDER BY e <-> '[1e18,1]' LIMIT 3"
	for upto, byIndex := range map[int]bool{900: true, 12_000: false} { // such vectors are too long for lists
		s.run(fmt.Sprintf("DELETE FROM v; INSERT INTO v SELECT g, ARRAY[1e18 + g * 1e14, 1]::vector FROM generate_series(1, %d) g", upto))
		for ix.View().Rows() != upto {
			time.Sleep(time.Millisecond)
		}
		if got := strings.Contains(s.run("EXPLAIN ANALYZE "+query), "Vector Index near:"); got != byIndex {
			t.Errorf("%d rows: searched by the index is %v", upto, got)
		}
		s.expect(query, "1|2|3")
	}
}

// TestNearestUndecided holds that a search uses the index beside the rows that its transaction has written, and
// beside prepared rows that it does not see.
func TestNearestUndecided(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, other := db.session(), db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	const query = "SELECT id FROM v ORDER BY e <-> '[1000,1]' LIMIT 1"
	by := func(who *sqlSession, when string) {
		t.Helper()
		who.expect(query, "1000")
		if plan := who.run("EXPLAIN ANALYZE " + query); !strings.Contains(plan, "Vector Index near:") {
			t.Errorf("%s: the index is not searched:\n%s", when, plan)
		}
	}
	for _, rows := range []int{100, 5000} {
		other.run(fmt.Sprintf("BEGIN; INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(3001, 3000 + %d) g", rows))
		by(other, fmt.Sprintf("%d rows of its own", rows))
		other.run("PREPARE TRANSACTION 'many'")
		by(s, fmt.Sprintf("%d rows prepared", rows))
		s.run("ROLLBACK PREPARED 'many'")
		by(s, "none")
	}
}

// asked is a context that counts how often somebody wants to know whether it has ended, and ends
// when that was often enough.
type asked struct {
	context.Context
	by *askedEngine
}

func (a asked) Err() error {
	if a.by.times++; a.by.most > 0 && a.by.times > a.by.most {
		return context.Canceled
	}
	return a.Context.Err()
}

// askedEngine runs statements in such contexts.
type askedEngine struct {
	session.Engine
	times, most int
}

func (e *askedEngine) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	tx, err := e.Engine.Begin(ctx, o)
	return askedTx{tx, e}, err
}

type askedTx struct {
	session.Tx
	by *askedEngine
}

func (t askedTx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	res, err := t.Tx.Query(asked{ctx, t.by}, q, env)
	if err == nil && res.Rows != nil {
		res.Rows = askedRows{res.Rows, t.by}
	}
	return res, err
}

type askedRows struct {
	exec.Rows
	by *askedEngine
}

func (r askedRows) Next(ctx context.Context) ([]types.Row, error) {
	return r.Rows.Next(asked{ctx, r.by})
}

// TestCancelNearest holds that a search by an index ends when its statement is cancelled, whether it
// looks at rows in memory or reads them for a filter.
func TestCancelNearest(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2), k int); INSERT INTO v SELECT g, ARRAY[g, 1]::vector, g FROM generate_series(1, 20000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	for db.Shard.VectorIndexes()[0].Measured == 0 { // from then on searches go less far
		time.Sleep(10 * time.Millisecond)
	}
	e := &askedEngine{Engine: NewEngine(db.Shard, EngineOptions{Alone: true})}
	db.host = session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})
	s = db.session()
	for _, query := range []string{
		"SELECT id FROM v ORDER BY e <-> '[9000,1]' LIMIT 4000",
		"SELECT id FROM v WHERE k % 10 = 3 ORDER BY e <-> '[9000,1]' LIMIT 400",
	} {
		e.most = 0
		s.run(query) // later ones go on from what this one has learned of the filter
		e.times = 0
		s.run(query)
		if e.times < 4000/256 {
			t.Errorf("%s: asks %d times whether to go on", query, e.times)
		}
		e.times, e.most = 0, e.times/2
		if _, err := s.try(t.Context(), query); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: cancelled, it gives %v", query, err)
		}
	}
}

// TestPassedOver: EXPLAIN ANALYZE reports why an index that the plan names was not searched.
func TestPassedOver(t *testing.T) {
	db := openSQL(t, syncedRoot(t))
	s := db.session()
	s.run("CREATE TABLE v (tenant int, id int, e vector(3), PRIMARY KEY (tenant, id))")
	s.run("INSERT INTO v SELECT g % 100, g, ARRAY[g % 101, g % 89, g % 67]::vector FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	for query, why := range map[string]string{
		"WHERE tenant = 7 ORDER BY e <-> '[0,0,0]' LIMIT 5": "the filter matches few rows",
		"ORDER BY e <-> '[0,0,0]' LIMIT 600":                "the query asks for more than a quarter of the rows",
	} {
		plan := s.run("EXPLAIN ANALYZE SELECT id FROM v " + query)
		if !strings.Contains(plan, "Index near not used, exact scan of the matching rows: "+why) {
			t.Errorf("%s:\n%s", query, plan)
		}
	}
}
