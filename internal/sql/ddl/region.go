package ddl

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// regionTables hold a region's state; docs/format/regions.md describes them.
const regionTables = `
CREATE TABLE helios.region_state (id integer PRIMARY KEY, state text NOT NULL, wrote text NOT NULL) WITH (helios.strategy = 'single');
CREATE TABLE helios.region_queue (queue text, number bigint, part integer, last boolean NOT NULL, data text NOT NULL,
	PRIMARY KEY (queue, number, part)) WITH (helios.strategy = 'single');
CREATE TABLE helios.conflicts (id text PRIMARY KEY, detected_at timestamptz, table_name text, key jsonb, reason text,
	loser_region text, loser_row jsonb, winner_region text, winner_row jsonb, base_row jsonb) WITH (helios.strategy = 'single')`

// defineRegion stores the region of the session's database. The first call creates the region's
// tables, unless a restore has brought them, and gives every table a new identity.
func (im *importer) defineRegion() error {
	d, r := im.cat().Database(), im.Region
	if r == nil || r.Number < 0 || r.Number >= r.Stride || r.Stride > catalog.MaxRegions || d.Branch != nil {
		return types.Errorf("22023", "invalid definition of a region")
	}
	first := d.Region == nil
	d.Region = r
	im.edit.PutDatabase(d)
	if !first {
		return nil
	}
	for rel := range im.before.Relations() {
		if rel.Kind == catalog.KindTable && !rel.Local() {
			next := rel.Clone()
			next.Region = catalog.RegionTable{}
			if err := im.edit.ReplaceRelation(next); err != nil {
				return err
			}
		}
	}
	if _, ok := im.cat().Relation("helios", "region_state"); ok {
		return nil
	}
	statements, err := sql.Parse(regionTables)
	im.system = true
	for i := 0; i < len(statements) && err == nil; i++ {
		err = im.createTable(statements[i].Statement.(*sql.CreateTable))
	}
	return err
}

// ConflictsTableID is the identity of helios.conflicts, the only table of a region's state that is replicated.
const ConflictsTableID = 1

// identifyTables maintains catalog.RegionTable. All regions apply the same statements in the same
// order, and so compute the same values. The fingerprint of the name tells apart the tables that two
// trunks create during a partition.
func (a *applier) identifyTables() error {
	for _, rel := range a.edit.Relations() {
		d := a.cat().Database()
		if d.Region == nil || a.cat().RegionOf(rel) == nil || rel.Kind != catalog.KindTable || rel.Local() || rel.Hidden || rel.Materialized() {
			continue
		}
		if rel.Partitioned() { // its leaves are replicated
			if len(rel.Referenced) > 0 || slices.ContainsFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Kind == 'f' }) {
				return notYet("a foreign key of partitioned table "+sql.QuoteIdent(rel.Name)+" in a database with regions", "Declare the key on each partition.")
			}
			continue
		}
		next := rel.Clone()
		switch old, existed := a.before.ByOID(rel.OID); {
		case rel.RegionState():
			if rel.Name == "conflicts" {
				next.Region.ID = ConflictsTableID
			}
		case rel.Region.ID == 0:
			region := *d.Region
			region.Tables++
			d.Region = &region
			a.edit.PutDatabase(d)
			next.Region.ID = xxhash.Sum64String(fmt.Sprintf("%d %q %q", region.Tables, rel.Schema, rel.Name))
		case existed && a.rewrites(old, rel):
			next.Region.Generation++
		}
		if err := a.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

// rewrites reports whether the statement converts a table's columns or changes its primary key.
func (a *applier) rewrites(old, rel *catalog.Relation) bool {
	before, _ := old.PrimaryKey.Columns()
	after, _ := rel.PrimaryKey.Columns()
	return !slices.Equal(before, after) || slices.ContainsFunc(a.change.Fills, func(f Fill) bool { return f.Kind == FillConvert && f.Table == rel.OID })
}

// SharedByRegions reports whether a statement changes what all regions have in common, so that the
// trunk must run it. database is the one that they replicate.
func SharedByRegions(stmt sql.Statement, database string) bool {
	if name := sql.DatabaseOf(stmt); name != nil {
		return *name == database
	}
	switch s := stmt.(type) {
	case *sql.Truncate, *sql.CreateRole, *sql.AlterRole, *sql.AlterSettings:
		return true
	case *sql.Drop:
		return s.Kind == "role" || Replayable(s)
	case *sql.Grant:
		named := slices.ContainsFunc(s.Objects, func(n sql.Name) bool { return n[0] == database })
		return s.Kind == "role" || s.Kind == "database" && named || Replayable(s)
	case *sql.Rename:
		return s.Kind == "role" || Replayable(s)
	}
	return Is(stmt) && Replayable(stmt)
}

// checkReplayed refuses the statements that change a database's objects without being logged, where
// other regions or a merge would have to replay them.
func (a *applier) checkReplayed(stmt sql.Statement) error {
	switch stmt.(type) {
	case *sql.DropOwned, *sql.ReassignOwned:
		if d := a.cat().Database(); d.Region != nil || d.Branch != nil {
			return notYet(FixedTag(stmt)+" in a region or a branch", "Use DROP, REVOKE or ALTER … OWNER TO for each object.")
		}
	}
	return nil
}
