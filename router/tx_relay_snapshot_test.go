package router_test

import (
	"fmt"
	"testing"
)

const totalFunction = `CREATE FUNCTION total(tenant int) RETURNS bigint LANGUAGE plpgsql AS $$
	BEGIN RETURN (SELECT sum(n) FROM project WHERE org = tenant); END $$`

func TestRelayedRoutinesReadAtTheSnapshot(t *testing.T) {
	w, r, c := tenants(t)
	other := w.connect(r)
	c.must(totalFunction)
	c.must("CREATE TABLE seen (org int, total bigint) WITH (shard_key = 'org')")
	c.must("CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen VALUES (2, total(2)); RETURN NULL; END'")
	c.must("CREATE TRIGGER look BEFORE DELETE ON note FOR EACH STATEMENT EXECUTE FUNCTION look()")

	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
	c.gives("SELECT 'is', total(2)", "is|6\n")
	other.must("UPDATE project SET n = n + 10 WHERE org = 2; INSERT INTO note VALUES (2, 99)")
	cost(t, r, "a function", 1, func() { c.gives("SELECT 'is', total(2)", "is|6\n") })
	cost(t, r, "a trigger before its statement", 1, func() { c.gives("DELETE FROM note WHERE org = 2", "DELETE 8") })
	c.gives("SELECT 'is', total FROM seen", "is|6\n")
	c.gives("SELECT 'is', answer('UPDATE project SET n = 0 WHERE org = 2 RETURNING n')", "is|40001\n")
	c.must("COMMIT")
	c.gives("SELECT 'is', total(2)", "is|46\n")
}

// Each transaction's trigger reads what the other writes.
func TestRelayedTriggersAreSerializable(t *testing.T) {
	w, r, first := tenants(t)
	second := w.connect(r)
	first.must(`CREATE FUNCTION last_one() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF NOT EXISTS (SELECT FROM note WHERE org = OLD.org AND id < 3) THEN RAISE 'the last'; END IF; RETURN NULL; END $$`)
	first.must("CREATE TRIGGER last_one AFTER DELETE ON note FOR EACH ROW EXECUTE FUNCTION last_one()")
	for id, c := range []*client{first, second} {
		c.must("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM kind")
		text := fmt.Sprintf("DELETE FROM note WHERE org = 2 AND id = %d", id+1)
		cost(t, r, text, 1, func() { c.gives(text, "DELETE 1") })
	}
	first.must("COMMIT")
	second.gives("COMMIT", "ERROR 40001")
}

func TestSerializableReaderWithFunctionCommits(t *testing.T) {
	w, r, c := tenants(t)
	c.must(totalFunction)
	c.must("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT total(2)")
	w.connect(r).must("UPDATE project SET n = 9 WHERE org = 2")
	c.must("COMMIT")
}

func TestWrongGuessDoesNotChooseTheScope(t *testing.T) {
	w, _, c := tenants(t)
	stranger := strangerTo(w, c, 1)
	c.must("SET helios.tx_scope = single; BEGIN ISOLATION LEVEL REPEATABLE READ")
	c.gives(fmt.Sprintf("SELECT 'is', bump(1, %d)", stranger), "is|4\n")
	c.must("COMMIT")
}
