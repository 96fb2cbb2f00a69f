package ddl

import (
	"cmp"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// fork makes a database a branch of the session's. The database is new, or a merge has emptied it.
func (im *importer) fork() error {
	parent := im.before.Database()
	if parent.Branch != nil {
		return notYet("a branch of a branch", "Create it from the parent database.")
	}
	if im.before.Version() > im.At {
		return types.Errorf("40001", "could not create the branch due to a concurrent schema change")
	}
	d, err := im.database(im.Database)
	if err != nil {
		d = catalog.Database{OID: im.edit.NextOID(), Name: im.Database, Owner: parent.Owner, ACL: parent.ACL, Settings: slices.Clone(parent.Settings)}
		for i := range d.Settings {
			d.Settings[i].Database = d.OID
		}
	} else if d.Branch == nil || d.Branch.At != 0 || d.Branch.Parent != parent.OID {
		return im.freeDatabase(d.Name)
	}
	if im.Objects, err = catalogcopy.ExportStored(im.before, parent.OID); err != nil {
		return err
	}
	im.edit.PutDatabase(d)
	im.known[parent.OID] = d.OID
	for _, object := range im.Objects.TextSearch.All() { // inherited values of regconfig and regdictionary hold these
		im.known[object.OID] = object.OID
	}
	d.Closed, d.Branch = false, &catalog.Branch{
		Parent: parent.OID, At: im.At, Tables: map[types.OID]catalog.BranchTable{}, Indexes: map[types.OID]types.OID{}, Sequences: map[types.OID]types.OID{},
	}
	d.Branch.NextOID = im.before.NextOID()
	if im.Fingerprints {
		d.Branch.Replaceable = im.before.ReplaceableFingerprints()
	}
	im.edit.Within(d.OID, func() {
		im.renumber()
		im.addDefinitions()
		d.TextSearch, d.Collations, d.Locale, d.Corrected = im.cat().TextSearch(), im.Objects.Collations, parent.Locale, parent.Corrected
		im.importLocalSettings()
		for i := 0; i < len(im.Objects.Relations) && err == nil; i++ {
			err = im.inherit(d.Branch, im.Objects.Relations[i])
		}
	})
	im.edit.PutDatabase(d)
	return err
}

// inherit adds the renumbered copy of a relation to a new branch.
func (im *importer) inherit(b *catalog.Branch, r *catalog.Relation) error {
	base, _ := im.before.Relation(r.Schema, r.Name)
	if r.Sequence != nil {
		b.Sequences[r.OID] = types.OID(base.StorageID())
	}
	if r.Kind != catalog.KindTable {
		return im.edit.AddRelation(r)
	}
	if base.Placement.Shadow != 0 {
		return errChanging(base)
	}
	if len(r.Placement.DroppedRanges) > 0 || slices.ContainsFunc(r.AllIndexes(), func(x *catalog.Index) bool { return x.GlobalFilling }) {
		return types.Errorf("55006", "cannot create a branch while the rows of table %q are being placed anew or purged", r.Name).WithHint("Try again when that has ended.")
	}
	if r.Placement.DropBorders(); r.Placement.Strategy == catalog.Single {
		r.Placement.SlotOf = cmp.Or(base.Placement.SlotOf, types.OID(base.StorageID()))
	}
	r.Placement.Space = 0
	r.Options, r.Published, r.Region = withoutRangePolicy(r.Options), nil, catalog.RegionTable{}
	for i, x := range r.Indexes {
		if x.Unbuilt = x.IsVector(); x.Backfilled() {
			b.Indexes[x.OID] = types.OID(base.Indexes[i].StorageID())
		}
	}
	if r.Placement.Ordered {
		b.Indexes[r.PrimaryKey.OID] = types.OID(base.PrimaryKey.StorageID())
	}
	t := catalog.BranchTable{Base: base.OID, Storage: base.Storage, Name: sql.Name{r.Schema, r.Name}, Fingerprint: r.Fingerprint(), BaseFingerprint: base.Fingerprint()}
	if !r.Hidden {
		t.Key, _ = r.PrimaryKey.Columns()
		for _, c := range r.Columns {
			t.Columns = append(t.Columns, catalog.Column{Num: c.Num, Name: c.Name, Type: c.Type, Missing: c.Missing, Dropped: c.Dropped, Hidden: c.Hidden})
		}
	}
	b.Tables[r.OID] = t
	if err := im.edit.AddRelation(r); err != nil {
		return err
	}
	if s := im.before.Statistics(base.OID); s != nil {
		own := *s
		own.Table, own.Copied = r.OID, 0
		im.edit.PutStatistics(&own)
	}
	return nil
}

// retireBranch empties and closes a branch. Until the transaction commits, that locks its tables
// against writers, while a merge can still read them.
func (im *importer) retireBranch() error {
	d, err := im.database(im.Database)
	if err != nil {
		return err
	}
	if d.Branch == nil {
		return types.Errorf("42809", "database %q is not a branch", d.Name)
	}
	im.dropRelationsOf(d.OID)
	defaults{im.edit}.clear(d.OID)
	im.edit.ClearDatabase(d.OID)
	d.Closed, d.Publications, d.TextSearch, d.Collations, d.Branch = true, nil, nil, nil, &catalog.Branch{Parent: d.Branch.Parent}
	im.edit.PutDatabase(d)
	return nil
}

// withoutBranches refuses to drop a database from which branches inherit.
func withoutBranches(cat *catalog.Catalog, parent catalog.Database) error {
	for _, d := range cat.Databases() {
		if d.Branch != nil && d.Branch.Parent == parent.OID {
			return types.Errorf("2BP01", "cannot drop database %s because branch %s depends on it", parent.Name, d.Name).WithHint("Drop the branch first.")
		}
	}
	return nil
}

// checkInherited refuses changes after which inherited rows or a shared sequence would be misread.
// A sequence that is restarted stops being shared.
func (a *applier) checkInherited() error {
	d := a.cat().Database()
	if d.Branch == nil {
		return nil
	}
	for _, f := range a.change.Fills {
		if f.Kind == SetSequence && d.Branch.Sequences[f.Table] != 0 {
			next := *d.Branch
			next.Sequences = maps.Clone(next.Sequences)
			delete(next.Sequences, f.Table)
			d.Branch = &next
			a.edit.PutDatabase(d)
		}
	}
	for _, rel := range a.edit.Relations() {
		old, _ := a.before.ByOID(rel.OID)
		if d.Branch.Sequences[rel.OID] != 0 && old.Sequence.Increment != rel.Sequence.Increment {
			return notYet("changing the increment of a sequence that a branch shares with its parent", "Add RESTART WITH, which ends the sharing.")
		}
		if p := rel.Placement; a.cat().BaseOf(rel) != 0 && (p.Strategy != old.Placement.Strategy || p.Shadow != 0 || len(p.DroppedRanges) > 0) {
			return notYet("changing the placement of a table that a branch has inherited", "Change it in the parent database, or copy the rows into a new table.")
		}
	}
	return nil
}

// LogInBranch adds an applied statement to those that a merge replays, if the database is a branch.
func LogInBranch(change Change, stmt sql.Statement, role string, searchPath []string, settings map[string]string) error {
	d := change.Edit.Catalog().Database()
	if _, reindex := stmt.(*sql.Reindex); d.Branch == nil || !Replayable(stmt) || reindex {
		return nil
	}
	rows, err := change.Edit.Rows()
	if err != nil {
		return err
	}
	next, text, rest := *d.Branch, sql.Print(Effective(stmt)), ""
	if change.Rest != nil {
		rest = sql.Print(Effective(change.Rest))
	}
	next.Definitions = slices.Clone(next.Definitions)
	switch last := len(next.Definitions) - 1; {
	case last >= 0 && next.Definitions[last].Rest == text:
		next.Definitions[last].Rest = rest
	case len(rows) == 0:
		return nil
	default:
		next.Definitions = append(next.Definitions, catalog.BranchDefinition{Statement: text, Role: role, SearchPath: searchPath, Settings: settings, Rest: rest})
	}
	d.Branch = &next
	change.Edit.PutDatabase(d)
	return nil
}

// withRebuilt returns a branch in which an inherited table is marked as rebuilt.
func withRebuilt(d catalog.Database, table types.OID) catalog.Database {
	if d.Branch == nil {
		return d
	}
	branch := *d.Branch
	if t, inherited := branch.Tables[table]; inherited {
		t.Rebuilt, branch.Tables = true, maps.Clone(branch.Tables)
		branch.Tables[table] = t
	}
	d.Branch = &branch
	return d
}
