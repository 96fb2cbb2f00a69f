package node

import "testing"

// PostgreSQL refuses such a trigger, so the corpus cannot hold it. Stored catalogs may have one.
func TestRowTriggerOfPartitionSeesTransitionTable(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE TABLE pay (id int, year int) PARTITION BY LIST (year);
		CREATE TABLE pay_1 PARTITION OF pay FOR VALUES IN (1);
		CREATE TABLE pay_2 PARTITION OF pay FOR VALUES IN (2);
		CREATE TABLE seen (id int, of bigint);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen SELECT NEW.id, count(*) FROM added; RETURN NULL; END $$;
		CREATE TRIGGER note AFTER INSERT ON pay_1 REFERENCING NEW TABLE added FOR EACH ROW EXECUTE FUNCTION note()`)
	mustExec(t, conn, "INSERT INTO pay VALUES (1, 1), (2, 2), (3, 1)")
	mustExec(t, conn, "INSERT INTO pay_1 VALUES (4, 1)")
	wantText(t, conn, "SELECT string_agg(seen::text, ' ' ORDER BY id) FROM seen", "(1,2) (3,2) (4,1)")
}
