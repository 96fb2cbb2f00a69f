package ddl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// importer applies one stage of helios.import_catalog. It finds what earlier stages have created by
// name, so nothing but the catalog passes between them.
type importer struct {
	*applier
	catalogcopy.Request
	known map[types.OID]types.OID // source OID → target OID
}

// importCatalog copies the definitions of a database, or of one table, under new OIDs.
func (a *applier) importCatalog(s *sql.ImportCatalog) (err error) {
	if !a.user.Superuser {
		return types.Errorf("42501", "permission denied for procedure import_catalog")
	}
	im := &importer{applier: a, known: map[types.OID]types.OID{}}
	if err := json.Unmarshal([]byte(s.Request), &im.Request); err != nil {
		return types.Errorf("22023", "invalid catalog import: %w", err)
	}
	if im.Stage == catalogcopy.Identify {
		if a.cat().SystemID() == "" {
			a.edit.SetSystemID(im.ID)
		}
		return nil
	}
	if stage := map[catalogcopy.Stage]func() error{
		catalogcopy.Fork: im.fork, catalogcopy.Retire: im.retireBranch, catalogcopy.DefineRegion: im.defineRegion,
	}[im.Stage]; stage != nil {
		return stage()
	}
	if im.Stage != catalogcopy.Begin && im.Stage != catalogcopy.Finish || im.Objects == nil || im.Database == "" || im.Database != types.TruncateName(im.Database) {
		return types.Errorf("22023", "invalid catalog import: it needs a stage, objects and a database name of at most 63 bytes")
	}
	defer a.ofCatalog()()
	d, err := a.database(im.Database)
	switch {
	case im.ID == "" && err != nil:
		return err
	case d.Branch != nil, d.Region != nil && im.Region == nil:
		return notYet("restoring into a branch or a region", "Restore into another database, and copy from there with pg_dump.")
	case im.ID == "":
	case im.Stage == catalogcopy.Finish && d.Importing != im.ID:
		return types.Errorf("55000", "database %q was dropped, opened or taken over by another restore", im.Database)
	case im.Stage == catalogcopy.Finish:
	case d.Importing == im.ID:
		return nil
	default:
		if d, err = im.claimDatabase(); err != nil {
			return err
		}
	}
	stage := im.begin
	if im.Stage == catalogcopy.Finish {
		stage = im.finish
	}
	im.known[im.Objects.Database.OID] = d.OID
	a.edit.Within(d.OID, func() { err = stage() })
	return err
}

// claimDatabase creates or empties the target, and closes it.
func (im *importer) claimDatabase() (catalog.Database, error) {
	d, err := im.database(im.Database)
	if err != nil {
		d = catalog.Database{OID: im.edit.NextOID(), Name: im.Database, Owner: im.user.OID}
	} else {
		if d.Importing == "" && !catalogcopy.Empty(im.before.In(d.OID)) {
			return d, types.Errorf("42P04", "database %q is not empty", d.Name).
				WithHint("Drop it, or restore it under another name with --database and --as.")
		}
		im.dropRelationsOf(d.OID)
		defaults{im.edit}.clear(d.OID)
		im.edit.ClearDatabase(d.OID)
	}
	d.Closed, d.Importing, d.TextSearch, d.Collations, d.Corrected, d.Locale = true, im.ID, nil, nil, nil, im.Objects.Database.Locale
	im.edit.PutDatabase(d)
	return d, nil
}

// begin creates the objects that the target lacks. Only a table must not exist yet.
func (im *importer) begin() error {
	o := im.Objects
	if im.cat().Database().Locale.Order != o.Database.Locale.Order { // checks and predicates would mean something else
		return types.Errorf("42P21", "database %q orders text differently than %q did", im.Database, o.Database.Name).
			WithHint("Restore into a new database with --as, and copy the rows from there.")
	}
	for _, r := range o.Relations {
		if _, exists := im.cat().Relation(r.Schema, r.Name); exists && r.Kind == catalog.KindTable {
			return types.Errorf("42P07", "relation %q already exists in database %q", r.Name, im.Database).
				WithHint("Drop or rename it, or restore into another database with --as.")
		}
		stripForLoad(r)
	}
	im.renumber()
	im.importRoles()
	collationVersions{im.applier}.adopt(o.Database)
	if err := im.admitFunctions(); err != nil {
		return err
	}
	im.addDefinitions()
	if err := cmp.Or(collationDefiner{im.applier}.importAll(o.Collations), im.addRelations()); err != nil {
		return err
	}
	return im.holdImported()
}

// addDefinitions creates the missing schemas, extensions, types and functions.
func (im *importer) addDefinitions() {
	o := im.Objects
	for _, s := range o.Schemas {
		if _, ok := im.cat().Schema(s.Name); !ok {
			im.edit.PutSchema(s)
		}
	}
	for _, x := range o.Extensions {
		if _, ok := im.cat().Extension(x.Name); !ok {
			im.edit.PutExtension(x)
		}
	}
	searchDefiner{im.applier}.importAll(o.TextSearch)
	for _, e := range o.Enums {
		if _, ok := im.cat().EnumByOID(e.OID); !ok {
			im.edit.PutEnum(e)
		}
	}
	for _, d := range o.Domains {
		if _, ok := im.cat().DomainByOID(d.OID); !ok {
			im.edit.PutDomain(d)
		}
	}
	for _, f := range o.Functions {
		if _, ok := im.cat().FunctionByOID(f.OID); !ok {
			im.edit.PutFunction(f)
		}
	}
}

// stripForLoad removes from a table what would check, compute or delete rows while they are loaded.
func stripForLoad(r *catalog.Relation) {
	if r.Triggers, r.Policies, r.ForceRowSecurity = nil, nil, false; r.Kind != catalog.KindTable {
		return
	}
	r.View, r.Known, r.Unfilled, r.Referenced, r.Published = "", nil, false, nil, nil
	r.Constraints = slices.DeleteFunc(r.Constraints, func(c catalog.Constraint) bool { return !c.Unique() })
	r.Indexes = slices.DeleteFunc(r.Indexes, func(x *catalog.Index) bool { return !x.Backfilled() })
	r.Options = withoutRangePolicy(r.Options)
	for i := range r.Columns {
		c := &r.Columns[i]
		c.Default, c.Generated, c.Domain = "", 0, 0
	}
}

func withoutRangePolicy(options []sql.Option) []sql.Option {
	return slices.DeleteFunc(options, func(o sql.Option) bool {
		return o.Namespace == "helios" && slices.Contains([]string{"range_interval", "ranges_ahead", "retention"}, o.Name)
	})
}

// addRelations adds the global unique indexes last, because they take colocation groups that no
// other table has.
func (im *importer) addRelations() error {
	var tables []*catalog.Relation
	for _, r := range im.Objects.Relations {
		if _, exists := im.cat().ByOID(r.OID); exists {
			continue
		}
		if r.PrimaryKey != nil && r.PrimaryKey.Hidden {
			r.PrimaryKey.Name = hiddenName(r)
		}
		if im.ID == "" && r.Placement.Strategy == catalog.Hash { // the database has its own groups
			var with sql.Name
			if r.Placement.Alone {
				with = sql.Name{"none"}
			}
			if err := (&builder{applier: im.applier, rel: r}).colocate(with); err != nil {
				return err
			}
		}
		if p := r.Placement; p.Strategy == catalog.Single && p.Group != "" {
			r.Placement = grouper{&builder{applier: im.applier, rel: r}}.join(p, p.Group, r.Schema)
		}
		if err := im.edit.AddRelation(r); err != nil {
			return err
		}
		if r.Kind == catalog.KindTable {
			tables = append(tables, r)
		}
	}
	for _, r := range tables {
		b := &builder{applier: im.applier, rel: r.Clone()}
		b.rel.Placement.Ordered = wantsOrder(b.env, b.rel)
		if err := b.addKeyTables(); err != nil {
			return err
		}
		if err := im.edit.ReplaceRelation(b.rel); err != nil {
			return err
		}
	}
	return nil
}

// finish gives the relations their whole definitions, and the database its attributes.
func (im *importer) finish() error {
	im.renumber()
	for _, r := range im.Objects.Relations {
		if r.Kind != catalog.KindTable && r.Kind != catalog.KindView {
			continue
		}
		loaded, ok := im.cat().ByOID(r.OID)
		if !ok {
			return types.Errorf("42P01", "relation %q does not exist", r.Name)
		}
		// r takes parts of it and parses them in place, while sessions read the original.
		loaded = loaded.Clone()
		r.Placement, r.Storage = loaded.Placement, loaded.Storage // training may have begun, and a retry truncates
		r.Published = append(r.Published, keptMemberships(im.cat(), loaded)...)
		for _, x := range r.AllIndexes() {
			if built, ok := loaded.IndexByOID(x.OID); ok {
				*x = *built
			} else if x.Backfilled() {
				return types.Errorf("42704", "index %q does not exist", x.Name)
			}
		}
		for _, x := range loaded.Indexes {
			if x.Sorts != "" { // Begin has derived it
				r.Indexes = append(r.Indexes, x)
			}
		}
		slices.SortFunc(r.Indexes, func(a, b *catalog.Index) int { return cmp.Compare(a.OID, b.OID) })
		slices.SortFunc(r.Referenced, func(a, b catalog.ForeignRef) int { return cmp.Compare(a.Constraint, b.Constraint) })
		if im.env.Alone && !r.RangePolicy().IsZero() {
			im.warning("01000", "table %q loses its range policy, which only a router can apply", r.Name)
			r.Options = withoutRangePolicy(r.Options)
		}
		if err := im.edit.ReplaceRelation(r); err != nil {
			return err
		}
	}
	if im.ID != "" {
		im.importLocalSettings()
		d := im.Objects.Database
		d.Name, d.Importing, d.TextSearch, d.Collations = im.Database, "", im.cat().TextSearch(), im.cat().Database().Collations
		im.edit.PutDatabase(d)
	}
	return im.holdImported()
}

// renumber gives each object the OID of its namesake in the target, or else a new one.
func (im *importer) renumber() {
	o, cat := im.Objects, im.cat()
	defaults{im.edit}.adopt(o.Roles, o.Database.OID)
	for _, r := range o.Roles {
		if have, ok := cat.Role(r.Name); ok {
			im.known[r.OID] = have.OID
		}
	}
	for _, s := range o.Schemas {
		if have, ok := cat.Schema(s.Name); ok {
			im.known[s.OID] = have.OID
		}
	}
	searchDefiner{im.applier}.match(o.TextSearch, im.known)
	im.matchEnums()
	im.matchComposites()
	for _, d := range o.Domains {
		if have, ok := cat.Domain(nil, sql.Name{d.Schema, d.Name}); ok && have.Type == im.typeOf(d.Type) {
			im.known[d.OID] = have.OID
		}
	}
	for _, r := range o.Relations {
		if have, ok := cat.Relation(r.Schema, r.Name); ok && have.Kind == r.Kind {
			im.matchRelation(r, have)
		}
	}
	sameType := func(from, to catalog.Parameter) bool {
		return im.typeOf(from.Type).OID == to.Type.OID && im.known[from.Row] == to.Row && im.known[from.Domain] == to.Domain
	}
	for _, f := range o.Functions {
		for _, have := range cat.FunctionsNamed(f.Name) {
			if have.Schema == f.Schema && slices.EqualFunc(f.Inputs(), have.Inputs(), sameType) {
				im.known[f.OID] = have.OID
			}
		}
	}
	o.Renumber(im.known, im.edit.NextOID)
}

func (im *importer) typeOf(t types.Type) types.Type {
	if types.IsUserDefined(t.OID) {
		t.OID = im.known[t.OID]
	}
	return t
}

// seed is what the OID of a type's copy derives from. The OID of the original stands for its definition,
// so that a process with several catalogs keeps the copies of different types apart.
func (im *importer) seed(original types.OID) string {
	return fmt.Sprint(im.ID, " ", im.Database, " ", original)
}

// matchEnums also numbers new enumerated types, whose OIDs have a range of their own.
func (im *importer) matchEnums() {
	drawn := map[types.OID]bool{}
	taken := func(oid types.OID) bool { _, ok := im.cat().EnumByOID(oid); return ok || drawn[oid] }
	for _, e := range im.Objects.Enums {
		var oid types.OID
		if have, ok := im.cat().Enum(nil, sql.Name{e.Schema, e.Name}); ok {
			oid = have.OID
		} else if subtype := types.RangeElem(e.OID); subtype != 0 {
			oid = types.RangeOID(subtype, fmt.Sprint(e.Schema, e.Name, im.seed(e.OID), im.edit.NextOID()), taken)
		} else {
			oid = types.EnumOID(e.Schema, e.Name, []string{im.seed(e.OID)}, im.edit.NextOID(), taken)
		}
		im.known[e.OID], im.known[e.OID+1], drawn[oid] = oid, oid+1, true
	}
}

// matchComposites does for composite types what matchEnums does for enumerated ones.
func (im *importer) matchComposites() {
	drawn := map[types.OID]bool{}
	for _, r := range im.Objects.Relations {
		if !types.IsComposite(r.RowType) {
			continue
		}
		var oid types.OID
		if have, ok := im.cat().Relation(r.Schema, r.Name); ok && types.IsComposite(have.RowType) {
			oid = have.RowType
		} else {
			oid = im.compositeOID(r, im.seed(r.RowType), drawn)
		}
		im.known[r.RowType], im.known[r.RowType+1], drawn[oid] = oid, oid+1, true
	}
}

func (im *importer) matchRelation(r, have *catalog.Relation) {
	im.known[r.OID] = have.OID
	if r.RowType != 0 {
		im.known[r.RowType] = have.RowType
	}
	for _, x := range r.AllIndexes() {
		for _, y := range have.AllIndexes() {
			if x.Name == y.Name || x.Primary && y.Primary {
				im.known[x.OID] = y.OID
			}
		}
	}
}

// importRoles creates the missing roles without passwords, and without what belongs to one database.
func (im *importer) importRoles() {
	for _, r := range im.Objects.Roles {
		next := *r
		if have, ok := im.cat().Role(r.Name); !ok {
			next.MemberOf, next.Settings, next.Defaults = nil, nil, nil
		} else if next = *have; !im.MergeRoles {
			continue
		}
		next.Comment = cmp.Or(next.Comment, r.Comment)
		next.Settings = addSettings(next.Settings, without(r.Settings, func(s catalog.Setting) bool { return s.Database != 0 }))
		next.Defaults = addDefaults(next.Defaults, r.Defaults, true)
		for _, m := range r.MemberOf {
			if _, member := next.Membership(m.Role); !member && !im.cat().InGroup(m.Role, r.OID) {
				next.MemberOf = append(slices.Clone(next.MemberOf), m)
			}
		}
		im.edit.PutRole(&next)
	}
}

// importLocalSettings gives roles their settings and default privileges in the database.
func (im *importer) importLocalSettings() {
	for _, r := range im.Objects.Roles {
		if have, ok := im.cat().Role(r.Name); ok {
			next := *have
			next.Settings = addSettings(next.Settings, without(r.Settings, func(s catalog.Setting) bool { return s.Database == 0 }))
			next.Defaults = addDefaults(next.Defaults, r.Defaults, false)
			im.edit.PutRole(&next)
		}
	}
}

func addSettings(list, more []catalog.Setting) []catalog.Setting {
	for _, s := range more {
		if !slices.ContainsFunc(list, func(x catalog.Setting) bool { return x.Database == s.Database && x.Name == s.Name }) {
			list = append(slices.Clone(list), s)
		}
	}
	return list
}
