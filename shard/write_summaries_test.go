package shard

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

const (
	touchFunction = "CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.at := now(); RETURN NEW; END $$"
	touchTrigger  = "CREATE TRIGGER touch BEFORE UPDATE ON v FOR EACH ROW EXECUTE FUNCTION touch()"
)

// The updates work while no vector can be read.
func TestUpdateReadsNoVector(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable + "; CREATE INDEX ON v (n); ALTER TABLE v ADD CHECK (n >= 0), ALTER e SET NOT NULL")
	rel, _ := s.Catalog().Relation("public", "v")
	prefix := tablecodec.TablePrefix(rel.StorageID())
	var b storage.Batch
	err := EachToCopy(s.Shard, prefix, tablecodec.PrefixEnd(prefix), func(v storage.Version) error {
		v.Tombstone = true
		b.PutVersion(v)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c.run("UPDATE v SET n = id")
	logBatch(t, s.Shard, &b)
	for _, text := range []string{
		"UPDATE v SET n = n + 1", "UPDATE v SET n = n + 1 WHERE id = 1", "UPDATE v SET body = tail WHERE n = 5 RETURNING id, e IS NULL",
		"UPDATE v SET tail = NULL WHERE e IS NOT NULL AND body = 'first'",
	} {
		c.run(text)
	}
	c.expect("SELECT sum(n), count(tail) FROM v", "861 1")
	c.run("SET enable_hashjoin = off; SET enable_mergejoin = off")
	c.run("UPDATE v SET tail = 'by key' FROM unnest('{1,2}'::int[]) i WHERE id = i")
	c.run("UPDATE v SET tail = 'by index' FROM unnest('{7,8}'::int[]) i WHERE n = i")
	c.expect("SELECT count(*) FROM v WHERE tail LIKE 'by %'", "4")
	for _, text := range []string{
		"UPDATE v SET n = vector_dims(e)", "UPDATE v SET n = 1 RETURNING e", "UPDATE v SET n = 1 WHERE vector_dims(e) > 0", "UPDATE v SET body = v::text",
		"UPDATE v SET n = (SELECT vector_dims(v.e) FROM generate_series(1, 1))", "UPDATE v SET id = id + 100",
	} {
		c.refused(text, "XX001")
	}
	c.run(`CREATE TABLE log (n int); CREATE TABLE parent (id int PRIMARY KEY); ALTER TABLE v ADD parent int;
		ALTER TABLE v ADD FOREIGN KEY (parent) REFERENCES parent NOT VALID`)
	for _, x := range []struct {
		timing, when, body string
		reads              bool
	}{
		{"BEFORE", "true", "NEW.tail := OLD.body || NEW.n; RETURN NEW", false},
		{"BEFORE", "OLD.n <> NEW.n", "IF NEW.id = 1 THEN RETURN OLD; END IF; RETURN NULL", false},
		{"AFTER", "true", "INSERT INTO log VALUES (NEW.n); RETURN NULL", false},
		{"BEFORE", "vector_dims(NEW.e) > 0", "RETURN NEW", true},
		{"BEFORE", "OLD IS DISTINCT FROM NEW", "RETURN NEW", true},
		{"BEFORE", "true", `NEW.n := vector_dims("old".E); RETURN NEW`, true},
		{"BEFORE", "true", `NEW.n := vector_dims(U&"\006Eew".e); RETURN NEW`, true},
		{"BEFORE", "true", "NEW.tail := NEW::text; RETURN NEW", true},
		{"BEFORE", "true", "NEW.tail := row_to_json(NEW.*); RETURN NEW", true},
		{"BEFORE", "true", "DECLARE r ALIAS FOR new; BEGIN r.n := vector_dims(r.e); END; RETURN NEW", true},
		{"BEFORE", "true", "DECLARE r v; BEGIN r.id := NEW.id; RETURN r; END", true},
		{"AFTER", "true", "INSERT INTO log VALUES (vector_dims(NEW.e)); RETURN NULL", true},
		{"AFTER", "true", "EXECUTE 'INSERT INTO log SELECT vector_dims(($1).e)' USING NEW; RETURN NULL", true},
	} {
		c.run(fmt.Sprintf(`CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; END $$;
			CREATE OR REPLACE TRIGGER f %s UPDATE ON v FOR EACH ROW WHEN (%s) EXECUTE FUNCTION f()`, x.body, x.timing, x.when))
		for _, update := range []string{"UPDATE v SET n = n + 1", "UPDATE v SET n = n + 1 WHERE id = 2"} {
			if _, err := c.try(t.Context(), update); (types.CodeOf(err) == "XX001") != x.reads || err != nil && !x.reads {
				t.Errorf("%+v, %s: %v", x, update, err)
			}
		}
	}
}

// Each update runs on a table whose vectors are out of line, and on a twin whose vectors are arrays.
func TestUpdatesOfSummariesKeepVectors(t *testing.T) {
	for name, open := range map[string]func(*testing.T, vfs.FS) *sqlShard{
		"one record": func(t *testing.T, fs vfs.FS) *sqlShard { return openSQL(t, fs) }, "in parts": openSpilling,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, syncedRoot(t))
			defer closeShard(t, s.Shard)
			c := s.session()
			c.run(wideTable + `; CREATE TABLE w (id int PRIMARY KEY, n int, body text, e real[], tail text); INSERT INTO w SELECT id, n, body, e::real[], tail FROM v;
				CREATE INDEX near ON v USING hnsw (e vector_l2_ops) WHERE n % 2 = 0`)
			s.ready("near")
			for _, steps := range []string{
				"UPDATE @ SET n = n + 1", "UPDATE @ SET n = n + 1, body = repeat('x', 10 * id)", "UPDATE @ SET body = NULL WHERE id = 7",
				"UPDATE @ SET n = i FROM unnest('{1,2}'::int[]) i WHERE id = i|UPDATE @ SET id = -i FROM unnest('{6}'::int[]) i WHERE id = i",
				"UPDATE @ SET e = NULL WHERE id = 3|UPDATE @ SET n = n + 1|UPDATE @ SET n = n + 1, tail = 'again'",
				"UPDATE @ SET n = n + 1|SAVEPOINT a|UPDATE @ SET n = 100|ROLLBACK TO a|DELETE FROM @ WHERE id = 9",
				"UPDATE @ SET id = id + 100 WHERE id % 5 = 0", "UPDATE @ SET n = n + 1|UPDATE @ SET id = id + 1000 WHERE id = 11",
				"ALTER TABLE @ ADD second vector(300)|UPDATE @ SET n = n + 1", "UPDATE @ SET second = e::vector WHERE id < 20", "UPDATE @ SET n = n + 1",
				"UPDATE @ SET body = 'short'", "ALTER TABLE @ DROP second", "UPDATE @ SET n = n + 1",
				"ALTER TABLE @ ADD third vector(256) DEFAULT array_fill(1, '{256}')::vector", "UPDATE @ SET n = n + 1", "UPDATE @ SET n = n + 1",
				"UPDATE @ SET n = n + 1|ALTER TABLE @ ALTER n TYPE bigint",
				`CREATE FUNCTION shift() RETURNS trigger LANGUAGE plpgsql AS $$
					BEGIN NEW.tail := OLD.n; NEW.id := NEW.id + 10000 * (NEW.id % 2); RETURN NEW; END $$`,
				"CREATE TRIGGER shift BEFORE UPDATE ON @ FOR EACH ROW WHEN (NEW.id > 1) EXECUTE FUNCTION shift()",
				"UPDATE @ SET n = n + 1", "UPDATE @ SET n = n + 1|UPDATE @ SET n = n + 1 WHERE id = 2",
			} {
				compare := func() {
					t.Helper()
					const rows = "SELECT md5(string_agg(translate(r::text, '{}', '[]'), ' ' ORDER BY id)) FROM "
					if c.run(rows+"v r") != c.run(rows+"w r") || c.run("SELECT e::real[] FROM v WHERE id = 1") != c.run("SELECT e FROM w WHERE id = 1") {
						t.Fatalf("the tables differ after %s", steps)
					}
				}
				c.run("BEGIN")
				for step := range strings.SplitSeq(steps, "|") {
					c.run(strings.ReplaceAll(step, "@", "v"))
					if strings.Contains(step, "@") {
						c.run(strings.ReplaceAll(step, "@", "w"))
					}
					compare()
				}
				const near = "SELECT id, n FROM v WHERE n % 2 = 0 ORDER BY e <-> array_fill(1, '{300}')::vector LIMIT 3"
				c.same(near)
				c.run("COMMIT")
				s.collectNow()
				compare()
				c.same(near)
			}
			s.sound()
		})
	}
}

func TestFailedUpdateQuotesItsVector(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable + "; ALTER TABLE v ADD CHECK (n < 5), ALTER body SET NOT NULL")
	for _, text := range []string{"UPDATE v SET n = id", "UPDATE v SET body = NULL WHERE id = 1", "UPDATE v SET n = id RETURNING id"} {
		_, err := c.try(t.Context(), text)
		if e, ok := errors.AsType[*types.Error](err); !ok || !strings.Contains(e.Detail, "Failing row") || strings.Contains(e.Detail, "[]") {
			t.Errorf("%s: %#v", text, err)
		}
	}
}

// An update with a volatile value must not get a second chance to satisfy a constraint.
func TestFailedVolatileUpdateStaysFailed(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run(wideTable + "; CREATE SEQUENCE tickets START 1000; ALTER TABLE v ADD CHECK (n <> 1000)")
	c.refused("UPDATE v SET n = nextval('tickets') WHERE id < 2", "23514")
	c.expect("SELECT count(*) FROM v WHERE n >= 1000", "0")
	c.expect("SELECT nextval('tickets')", "1001")
}

// BenchmarkUpdateCounter measures the processor time for each row of an update that leaves a vector alone.
func BenchmarkUpdateCounter(b *testing.B) {
	const rows = 10_000
	for _, table := range []string{"plain", "vector", "indexed"} {
		db := sqlOn(b, openSlots(b, vfs.NewMem(), 1))
		s, vector := db.session(), "NULL"
		if table != "plain" {
			vector = "(SELECT array_agg(sin(d)::real) FROM generate_series(1, 764) d)::vector || ARRAY[sin(id), cos(id), sin(3 * id), sin(7 * id)]::vector"
		}
		s.run("CREATE TABLE v (id int PRIMARY KEY, n int, body text, e vector(768))")
		s.run(fmt.Sprintf("INSERT INTO v SELECT id, 0, repeat(md5(id::text), 6), %s FROM generate_series(1, %d) id", vector, rows))
		if table == "indexed" {
			s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
			db.ready("near")
		}
		s.run("CREATE TABLE step AS SELECT id, 1 AS by FROM v; ANALYZE; " + touchFunction)
		for _, c := range []struct{ name, prepare, update string }{
			{"alone", "", "UPDATE v SET n = n + 1 WHERE true"},
			{"join", "", "UPDATE v SET n = n + by FROM step WHERE step.id = v.id"},
			{"resent", "", "UPDATE v SET n = n + 1, e = e WHERE true"},
			{"trigger", "ALTER TABLE v ADD at timestamptz; " + touchTrigger, "UPDATE v SET n = n + 1 WHERE true"},
		} {
			s.run("SELECT; " + c.prepare)
			for _, each := range []int{rows, 1} {
				b.Run(fmt.Sprintf("table=%s/update=%s/rows=%d", table, c.name, each), func(b *testing.B) {
					s.run("CHECKPOINT")
					before := processorTime(b)
					for i := 0; b.Loop(); i++ {
						if each == rows {
							s.run(c.update)
						} else {
							s.run(fmt.Sprint(c.update, " AND v.id = ", 1+i*7919%rows))
						}
					}
					b.ReportMetric(float64(processorTime(b)-before)/float64(b.N*each), "cpu-ns/row")
				})
			}
		}
		closeShard(b, db.Shard)
	}
}
