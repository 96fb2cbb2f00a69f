package shard

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// The function canon stands for one whose rules have changed: indexes get their entries under formerRules, and
// currentRules outdates them. Both agree about digits.
const (
	formerRules  = `CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT upper(s) $$;`
	currentRules = `CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql
		AS $$ SELECT regexp_replace(s, '\W', '', 'g') $$;`
)

// outdatedShard is a shard whose definitions were made under formerRules.
type outdatedShard struct {
	*sqlShard
	engine *Engine
	client *sqlSession
}

func openOutdated(t *testing.T, definitions string) outdatedShard {
	s := openShard(t, vfs.NewMem())
	t.Cleanup(func() { closeShard(t, s) })
	e := NewEngine(s, EngineOptions{Alone: true})
	db := &sqlShard{s, t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})}
	c := db.session()
	c.run(formerRules)
	c.run(definitions)
	return outdatedShard{db, e, c}
}

func (db outdatedShard) rebuild(name string) error {
	x, _ := db.Catalog().In(catalog.DatabaseOID).Relation("public", name)
	return RebuildOutdated(db.t.Context(), db.engine, db.session().Info(), x.OID)
}

func (db outdatedShard) mustRebuild(names ...string) {
	db.t.Helper()
	for _, name := range names {
		if err := db.rebuild(name); err != nil {
			db.t.Fatalf("%s: %v", name, err)
		}
	}
	db.sound()
}

const outdatedUsers = `CREATE TABLE users (id int PRIMARY KEY, email text, n int DEFAULT 0);
	CREATE UNIQUE INDEX by_email ON users (canon(email));
	INSERT INTO users SELECT i, i FROM generate_series(100, 700) i; INSERT INTO users VALUES (1, 'ann'), (2, 'bob'), (3, 'cy');`

func TestOutdatedIndexEnforcesItsKey(t *testing.T) {
	db := openOutdated(t, outdatedUsers+currentRules)
	c := db.client
	for range 2 {
		c.refused("INSERT INTO users VALUES (4, 'ann')", "23505")
		c.refused("INSERT INTO users SELECT i, CASE i WHEN 1090 THEN 'a-nn' ELSE i::text END FROM generate_series(1000, 1100) i", "23505")
		c.refused("UPDATE users SET email = 'ann' WHERE id = 2", "23505")
		c.copied = "4\tann\t0\n"
		c.refused("COPY users FROM STDIN", "23505")
		c.expect("INSERT INTO users VALUES (4, 'ann') ON CONFLICT DO NOTHING RETURNING id", "")
		c.expect("INSERT INTO users VALUES (4, 'ann') ON CONFLICT (canon(email)) DO UPDATE SET n = 1 RETURNING id", "1")
		c.run("BEGIN; INSERT INTO users VALUES (4, 'ANN')") // the former key of row 1
		c.run("UPDATE users SET email = 'b-ob' WHERE id = 2; UPDATE users SET id = 5 WHERE id = 1")
		c.run("DELETE FROM users WHERE id = 3; INSERT INTO users VALUES (6, 'cy'), (3, 'CY'); ROLLBACK")
		c.run("BEGIN; ALTER TABLE users ADD note text")
		c.refused("INSERT INTO users VALUES (4, 'cy')", "23505")
		c.run("ROLLBACK")
		db.mustRebuild("by_email")
	}
}

// TestOutdatedPredicate rebuilds an index that queries answer from its entries alone, so that a stale one would show.
func TestOutdatedPredicate(t *testing.T) {
	db := openOutdated(t, `CREATE TABLE t (id int PRIMARY KEY, k int, s text); CREATE UNIQUE INDEX part ON t (k) WHERE canon(s) = 'A';
		INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'A-'), (3, 3, 'a');`+currentRules)
	c := db.client
	c.refused("INSERT INTO t VALUES (4, 2, 'A')", "23505")
	c.run("INSERT INTO t VALUES (4, 1, 'A'); DELETE FROM t WHERE id = 3")
	db.mustRebuild("part")
	c.run("SET enable_seqscan = off")
	c.expect("SELECT k FROM t WHERE canon(s) = 'A' AND k > 0 ORDER BY k", "1|2")
	if plan := c.run("EXPLAIN SELECT k FROM t WHERE canon(s) = 'A' AND k > 0 ORDER BY k"); !strings.Contains(plan, "using part") {
		t.Errorf("the index is not used: %s", plan)
	}
}

func TestOutdatedIndexWithDuplicates(t *testing.T) {
	db := openOutdated(t, outdatedUsers+"INSERT INTO users VALUES (4, 'a-nn'), (5, 'an-n');"+currentRules)
	c := db.client
	for _, remedy := range []string{"DELETE FROM users WHERE id = 1", "UPDATE users SET email = 'dan' WHERE id = 4"} {
		err := db.rebuild("by_email")
		if types.CodeOf(err) != "23505" || !strings.HasSuffix(types.AsError(err).Detail, "(email))=(ann) is duplicated.") {
			t.Fatalf("before %s: %v", remedy, err)
		}
		c.run("UPDATE users SET n = n + 1")
		c.run(remedy)
		c.refused("INSERT INTO users VALUES (6, 'ann')", "23505")
	}
	db.mustRebuild("by_email")
	c.expect("SELECT id FROM users WHERE canon(email) = 'ann'", "5")
}

// TestOutdatedRowOfPreparedTransaction has a row that was prepared under the former rules commit under the current ones.
func TestOutdatedRowOfPreparedTransaction(t *testing.T) {
	db := openOutdated(t, outdatedUsers)
	c := db.client
	c.run("BEGIN; INSERT INTO users VALUES (4, 'dan'); PREPARE TRANSACTION 'early'")
	c.run(currentRules)
	c.run("INSERT INTO users VALUES (5, 'eve')")
	c.refused("INSERT INTO users VALUES (6, 'dan')", "40001")
	c.run("COMMIT PREPARED 'early'")
	c.refused("INSERT INTO users VALUES (6, 'dan')", "23505")
	db.mustRebuild("by_email")
}

// TestRebuildKeepsOpenWriters has a transaction with one snapshot write across the end of a rebuild.
func TestRebuildKeepsOpenWriters(t *testing.T) {
	db := openOutdated(t, outdatedUsers+currentRules)
	db.client.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM users")
	db.mustRebuild("by_email")
	db.client.run("INSERT INTO users VALUES (4, 'dan'); UPDATE users SET email = 'anna' WHERE id = 1; DELETE FROM users WHERE id = 2; COMMIT")
	db.sound()
}

// TestOutdatedInvertedAndVectorIndexes relies on the check of a table, which counts their stale entries.
func TestOutdatedInvertedAndVectorIndexes(t *testing.T) {
	db := openOutdated(t, `CREATE EXTENSION pg_trgm; CREATE TABLE t (id int PRIMARY KEY, s text, e vector(2));
		CREATE INDEX words ON t USING gin (canon(s) gin_trgm_ops); CREATE INDEX near ON t USING hnsw (e vector_l2_ops) WHERE canon(s) < 'a';
		INSERT INTO t SELECT i, CASE WHEN i % 2 = 0 THEN 'ab-cd' ELSE '{AB' END || i, ARRAY[i, 0] FROM generate_series(1, 100) i`)
	db.ready("near")
	db.client.run(currentRules + "DELETE FROM t WHERE id < 10; UPDATE t SET s = 'x' || s WHERE id > 90")
	db.mustRebuild("words", "near")
	db.ready("near")
	db.sound()
	db.client.run("SET enable_seqscan = off")
	db.client.expect("SELECT id FROM t WHERE canon(s) LIKE '%bcd50%'", "50")
	db.client.expect("SELECT id FROM t WHERE canon(s) < 'a' ORDER BY e <-> '[50.1,0]' LIMIT 2", "51|49")
}

// TestRebuildGivesUpAtLockedRow has a transaction lock a row in the middle of a rebuild, and stay open.
func TestRebuildGivesUpAtLockedRow(t *testing.T) {
	db := openOutdated(t, outdatedUsers+currentRules)
	x, _ := db.Catalog().In(catalog.DatabaseOID).Relation("public", "by_email")
	part := func(from []byte) ([]byte, error) {
		tx, err := db.engine.Begin(t.Context(), session.TxOptions{Info: db.session().Info(), Implicit: true})
		if err != nil {
			t.Fatal(err)
		}
		next, err := rebuildPart(t.Context(), tx.(*Tx), x.OID, from)
		return next, errors.Join(err, tx.Commit(t.Context()))
	}
	db.client.run("BEGIN; SELECT FROM users WHERE id = 1 FOR UPDATE")
	from := []byte{tablecodec.RowTag}
	for parts := 0; from[0] != blockedTag; parts++ {
		next, err := part(from)
		if err != nil || parts > 1000 {
			t.Fatalf("after %d parts: %v", parts, err)
		}
		from = next
	}
	if next, err := part(from); err != nil || !bytes.Equal(next, from) {
		t.Errorf("got %x and %v, want to stay at %x", next, err, from)
	}
	key, since := cutBlockedKey(from)
	if _, err := part(blockedKey(key, since.Add(-2*rebuildWait))); types.CodeOf(err) != "55P03" {
		t.Errorf("got %v after a long wait, want 55P03", err)
	}
	db.client.run("COMMIT")
	db.mustRebuild("by_email")
}
