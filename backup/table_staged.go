package backup

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// stagedTable is the restore of one large table into a database that stays open. The table is loaded piece by piece in
// the schema of its ledger, which only superusers can use. The last transaction moves it to its own schema.
type stagedTable struct {
	*restorer
	database string // in the backup
	target   string
	rel      *catalog.Relation
	ledger   ledger
}

func newStagedTable(r *restorer, database, target string, rel *catalog.Relation) *stagedTable {
	id := fmt.Sprintf("%s/%d/%s/%d", r.state.r.id, uint64(r.state.at), database, rel.OID)
	return &stagedTable{restorer: r, database: database, target: target, rel: rel, ledger: newLedger(id, r.state.plan())}
}

// applies reports whether the table is to be staged. A publication of all tables would send its rows under the wrong
// name, and those of the ledger too.
func (s *stagedTable) applies(ctx context.Context, conn *pgx.Conn) (ok bool, err error) {
	if !s.state.table(s.rel.OID).isLarge() {
		return false, nil
	}
	if ok, err = s.ledger.exists(ctx, conn); ok || err != nil {
		return ok, err
	}
	err = conn.QueryRow(ctx, "SELECT NOT EXISTS (SELECT FROM pg_catalog.pg_publication WHERE puballtables)").Scan(&ok)
	if err == nil && !ok {
		s.notice("the table is restored in one transaction, because database %s has a publication of all tables", s.target)
	}
	return ok, err
}

func (s *stagedTable) stagedName() string { return qualified(s.ledger.schema, s.rel.Name) }

func (s *stagedTable) run(ctx context.Context, c *session) error {
	if err := c.do(ctx, s.begin); err != nil {
		return err
	}
	load := func() error { return s.load(ctx, c) }
	err := anywayLoad{restorer: s.restorer, load: load, onTarget: c.do, schema: s.rel.Schema}.run(ctx)
	if err == nil {
		err = s.finish(ctx, c)
	}
	if err != nil {
		s.notice("the restore is incomplete: run it again with --until %s to continue, or discard it by DROP SCHEMA %s CASCADE",
			s.state.at.LSN(), s.ledger.schema)
	}
	return err
}

// begin creates the table and its ledger, unless an earlier run has.
func (s *stagedTable) begin(ctx context.Context, conn *pgx.Conn) error {
	return pgx.BeginFunc(ctx, conn, func(pgx.Tx) error {
		begun, err := s.ledger.exists(ctx, conn)
		if err == nil {
			err = s.ledger.create(ctx, conn)
		}
		if begun || err != nil {
			return err
		}
		definition, err := s.defineTable(ctx, conn, s.database, s.target, s.rel, nil)
		if err == nil {
			err = s.recordAvoided(ctx, conn, definition.avoided)
		}
		if err == nil {
			err = s.beginImport(ctx, conn, definition.Request)
		}
		if err == nil {
			_, err = conn.Exec(ctx, "ALTER TABLE "+qualified(s.rel.Schema, s.rel.Name)+" SET SCHEMA "+s.ledger.schema)
		}
		return err
	})
}

// avoidedTable lists the names that were taken when the table was created. The last transaction avoids them too, even if
// they are free by then, since it finds the table's indexes and sequences by their names.
func (s *stagedTable) avoidedTable() string {
	return s.ledger.schema + "." + s.ledger.schema + "_avoided"
}

func (s *stagedTable) recordAvoided(ctx context.Context, conn *pgx.Conn, names []pgclient.Name) error {
	_, err := conn.Exec(ctx, "CREATE TABLE "+s.avoidedTable()+" (schema_name text, name text, PRIMARY KEY (schema_name, name))")
	for i := 0; i < len(names) && err == nil; i++ {
		_, err = conn.Exec(ctx, "INSERT INTO "+s.avoidedTable()+" VALUES ($1, $2)", names[i].Schema, names[i].Name)
	}
	return err
}

func (s *stagedTable) load(ctx context.Context, c *session) error {
	var t *tableCopy
	err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		earlier, err := s.ledger.read(ctx, conn)
		if err != nil {
			return err
		}
		if t, err = newTableCopy(ctx, conn, s.restorer, s.rel); err != nil {
			return err
		}
		t.format.name = s.stagedName()
		return t.resume(ctx, conn, &s.ledger, earlier[s.rel.OID])
	})
	if err != nil {
		return err
	}
	return s.copyTables([]*tableCopy{t}, func(p producer) error { return s.parallel(ctx, s.target, p) })
}

// finish gives the table its place and its whole definition, and drops the ledger.
func (s *stagedTable) finish(ctx context.Context, c *session) error {
	return s.ledger.conclude(ctx, c, func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, "SELECT schema_name, name FROM "+s.avoidedTable()) // CollectRows reports the error
		avoided, err := pgx.CollectRows(rows, pgx.RowToStructByPos[pgclient.Name])
		if err != nil {
			return err
		}
		definition, err := s.defineTable(ctx, tx.Conn(), s.database, s.target, s.rel, avoided)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "ALTER TABLE "+s.stagedName()+" SET SCHEMA "+sql.QuoteIdent(s.rel.Schema)); err != nil {
			return err
		}
		if err := s.ledger.drop(ctx, tx.Conn()); err != nil {
			return err
		}
		return s.completeTable(ctx, tx, definition)
	})
}
