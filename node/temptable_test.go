package node

import "testing"

// TestTemporaryTablesGetCurrentDDL holds PostgreSQL's order of subcommands, and its column numbers.
func TestTemporaryTablesGetCurrentDDL(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.connect(p.alone())
	mustExec(t, conn, `CREATE TEMP TABLE staging (sku int, qty int DEFAULT 1);
		ALTER TABLE staging ALTER qty SET DEFAULT 7, ALTER qty DROP DEFAULT;
		ALTER TABLE staging ADD CHECK (price > 0), ADD COLUMN price int;
		INSERT INTO staging (sku) VALUES (1)`)
	var qty, attnum int
	const query = "SELECT qty, attnum FROM staging, pg_attribute WHERE attrelid = 'staging'::regclass AND attname = 'price'"
	if err := conn.QueryRow(t.Context(), query).Scan(&qty, &attnum); err != nil || qty != 7 || attnum != 3 {
		t.Errorf("the default is %d, and the new column has number %d: %v", qty, attnum, err)
	}
}
