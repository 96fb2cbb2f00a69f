package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func publicationTag(s *sql.Publication) string {
	if s.Action == "create" {
		return "CREATE PUBLICATION"
	}
	return "ALTER PUBLICATION"
}

// publication is CREATE PUBLICATION, and ALTER PUBLICATION of tables or options.
func (a *applier) publication(s *sql.Publication) error {
	p, err := a.publicationFor(s)
	if err != nil {
		return err
	}
	if err := publicationOptions(&p, s.Options); err != nil {
		return err
	}
	if p.AllTables && len(s.Objects) > 0 {
		return types.Errorf("55000", "publication %q is defined as FOR ALL TABLES", p.Name).
			WithDetail("Tables cannot be added to or dropped from FOR ALL TABLES publications.")
	}
	if s.Action == "set" && len(s.Objects) > 0 {
		p.Schemas = nil
		if err := unpublishAll(a.edit, p); err != nil {
			return err
		}
	}
	for _, o := range s.Objects {
		change := a.publishSchema
		if o.Table != nil {
			change = a.publishTable
		}
		if err := change(&p, o, s.Action); err != nil {
			return err
		}
	}
	for r := range a.cat().Relations() {
		lists := func(t catalog.PublishedTable) bool { return t.Publication == p.OID && t.Columns != nil }
		if len(p.Schemas) > 0 && slices.ContainsFunc(r.Published, lists) {
			return types.Errorf("22023", "cannot use column list for relation \"%s.%s\" in publication %q", r.Schema, r.Name, p.Name).
				WithDetail("Column lists cannot be specified in publications containing FOR TABLES IN SCHEMA elements.")
		}
	}
	if p.Follow != "" {
		if !a.user.Superuser { // it may come to hold other owners' tables
			return types.Errorf("42501", "must be superuser to define a publication with the follow parameter")
		}
		if !p.ByName || p.Named == nil || len(s.Objects) > 0 {
			a.rememberMembers(&p)
		}
	}
	if p.ByName {
		if p.Follow == "" || p.AllTables || len(p.Schemas) > 0 {
			return types.Errorf("22023", "publication parameter \"omit\" needs the follow parameter and a list of tables")
		}
		for r := range a.before.Relations() {
			if err := omitByName(a.edit, a.before, &p, r.OID); err != nil {
				return err
			}
		}
	}
	a.putPublication(p.OID, &p)
	return nil
}

// publicationFor returns the publication that a statement creates or alters.
func (a *applier) publicationFor(s *sql.Publication) (catalog.Publication, error) {
	if s.Action != "create" {
		return a.ownPublication(s.Name)
	}
	db, name := a.cat().Database(), types.TruncateName(s.Name)
	p, exists := a.cat().Publication(name)
	switch {
	case !a.cat().May(a.user.OID, db.Access(), "C"):
		return p, types.Errorf("42501", "permission denied for database %s", db.Name)
	case s.AllTables && !a.user.Superuser:
		return p, types.Errorf("42501", "must be superuser to create FOR ALL TABLES publication")
	case exists:
		return p, types.Errorf("42710", "publication %q already exists", name)
	}
	return catalog.Publication{OID: a.edit.NextOID(), Name: name, Owner: a.user.OID, AllTables: s.AllTables, Actions: "IUDT"}, nil
}

func (a *applier) ownPublication(name string) (catalog.Publication, error) {
	p, ok := a.cat().Publication(name)
	if !ok {
		return p, types.Errorf("42704", "publication %q does not exist", name)
	}
	return p, a.owns(p.Owner, "publication", name)
}

// putPublication adds or replaces a publication; nil removes it.
func (a *applier) putPublication(oid types.OID, p *catalog.Publication) {
	db := a.cat().Database()
	db.Publications = replaced(db.Publications, func(x catalog.Publication) bool { return x.OID == oid }, p)
	a.edit.PutDatabase(db)
}

// replaced returns a copy of a list in which next takes the place of the element that matches, or
// is appended. A nil next removes the element.
func replaced[T any](list []T, matches func(T) bool, next *T) []T {
	list = slices.Clone(list)
	switch i := slices.IndexFunc(list, matches); {
	case next == nil:
		return slices.DeleteFunc(list, matches)
	case i < 0:
		return append(list, *next)
	default:
		list[i] = *next
		return list
	}
}

func checkDistinct(options []sql.Option) error {
	for i, o := range options {
		if slices.ContainsFunc(options[:i], func(earlier sql.Option) bool { return earlier.Name == o.Name }) {
			return types.Errorf("42601", "conflicting or redundant options")
		}
	}
	return nil
}

// optionText returns an option's value; an option without one is true.
func optionText(o sql.Option) string {
	if o.Value == nil {
		return "true"
	}
	return *o.Value
}

func publicationOptions(p *catalog.Publication, options []sql.Option) error {
	letters := map[string]string{"insert": "I", "update": "U", "delete": "D", "truncate": "T"}
	for _, o := range options {
		switch o.Name {
		case "publish":
			p.Actions = ""
			for _, word := range strings.FieldsFunc(strings.ToLower(optionText(o)), func(r rune) bool { return r == ',' || r == ' ' }) {
				if letters[word] == "" {
					return types.Errorf("42601", "unrecognized value for publication option \"publish\": %q", word)
				}
				p.Actions += letters[word]
			}
		case "follow":
			if p.Follow = optionText(o); p.Follow != catalog.FollowColumns && p.Follow != catalog.FollowTables {
				return types.Errorf("22023", "publication parameter \"follow\" must be columns or tables")
			}
		case "omit":
			if p.SetOmitted(optionText(o)) != nil {
				return types.Errorf("22023", "publication parameter \"omit\" must be a list of column names")
			}
		case "publish_via_partition_root":
			if err := setOption(&p.ViaRoot, o.Name, optionText(o)); err != nil {
				return err
			}
		default:
			return types.Errorf("42601", "unrecognized publication parameter: %q", o.Name)
		}
	}
	return checkDistinct(options)
}

func (a *applier) publishSchema(p *catalog.Publication, o sql.PublicationObject, action string) (err error) {
	name := o.Schema
	if name == "" {
		if name, _, err = a.cat().ResolveNew(a.env.SearchPath, sql.Name{""}); err != nil {
			return err
		}
	}
	schema, ok := a.cat().Schema(name)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", name)
	}
	is := func(s catalog.PublishedSchema) bool { return s.Schema == schema.OID }
	switch member := slices.ContainsFunc(p.Schemas, is); {
	case action == "drop" && !member:
		return types.Errorf("42704", "tables from schema %q are not part of the publication", name)
	case action == "drop":
		p.Schemas = replaced(p.Schemas, is, nil)
	case !a.user.Superuser:
		return types.Errorf("42501", "must be superuser to add or set schemas")
	case schema.System || a.cat().IsTemp(name):
		return types.Errorf("22023", "cannot add schema %q to publication", name).WithDetail("This operation is not supported for system schemas.")
	case member && action == "add":
		return types.Errorf("42710", "schema %q is already member of publication %q", name, p.Name)
	case !member:
		p.Schemas = replaced(p.Schemas, is, &catalog.PublishedSchema{OID: a.edit.NextOID(), Schema: schema.OID})
	}
	return nil
}

func (a *applier) publishTable(p *catalog.Publication, o sql.PublicationObject, action string) error {
	r, err := a.resolve(o.Table)
	if err != nil {
		return err
	}
	is := func(t catalog.PublishedTable) bool { return t.Publication == p.OID }
	i, next := slices.IndexFunc(r.Published, is), r.Clone()
	if action == "drop" {
		if o.Where != nil || o.Columns != nil {
			return types.Errorf("42601", "cannot use a WHERE clause or a column list when removing a table from a publication")
		}
		if i < 0 {
			return types.Errorf("42704", "relation %q is not part of the publication", r.Name)
		}
		next.Published = replaced(r.Published, is, nil)
		return a.edit.ReplaceRelation(next)
	}
	if !r.Publishable() {
		return types.Errorf("22023", "cannot add relation %q to publication", r.Name).
			WithDetail("Only permanent, logged tables of users can be published.")
	}
	if err := a.owns(r.Owner, "table", r.Name); err != nil {
		return err
	}
	if r.Partitioned() && (o.Columns != nil || o.Where != nil) {
		return notYet("a row filter or column list on a partitioned table", "Publish its partitions with them instead.")
	}
	member := catalog.PublishedTable{Publication: p.OID}
	if member.Columns, err = publishedColumns(r, o.Columns); err != nil {
		return err
	}
	if member.Where, err = a.rowFilter(r, o.Where); err != nil {
		return err
	}
	if i >= 0 {
		if plain := o.Where == nil && o.Columns == nil && r.Published[i].Where == "" && r.Published[i].Columns == nil; plain && action != "add" {
			return nil // named twice in one list
		}
		return types.Errorf("42710", "relation %q is already member of publication %q", r.Name, p.Name)
	}
	member.OID = a.edit.NextOID()
	next.Published = replaced(r.Published, is, &member)
	return a.edit.ReplaceRelation(next)
}

func publishedColumns(r *catalog.Relation, names []string) (nums []int16, err error) {
	for _, name := range names {
		switch c, ok := r.Column(name); {
		case !ok || c.Hidden:
			return nil, types.Errorf("42703", "column %q of relation %q does not exist", name, r.Name)
		case c.Generated != 0:
			return nil, types.Errorf("42P10", "cannot use generated column %q in publication column list", name)
		case slices.Contains(nums, c.Num):
			return nil, types.Errorf("42710", "duplicate column %q in publication column list", name)
		default:
			nums = append(nums, c.Num)
		}
	}
	slices.Sort(nums)
	return nums, nil
}

// rowFilter checks a row filter and returns its text. It must be immutable, because it is evaluated
// whenever a change is read.
func (a *applier) rowFilter(r *catalog.Relation, where sql.Expr) (string, error) {
	if where == nil {
		return "", nil
	}
	text, bound, err := a.expression(where, r, types.T(types.BoolOID), "publication WHERE expression")
	if err != nil {
		return "", err
	}
	simple := true
	ir.Walk(bound, func(e ir.Expr) bool {
		call, ok := e.(*ir.Call)
		simple = simple && (!ok || call.Fn.OID < types.FirstUserOID)
		return simple
	})
	if !simple || volatile(bound) {
		return "", types.Errorf("0A000", "invalid publication WHERE expression").
			WithDetail("User-defined or built-in mutable functions are not allowed.")
	}
	return text, nil
}

// unpublishAll removes all tables from a publication.
func unpublishAll(edit *catalog.Edit, p catalog.Publication) error {
	is := func(t catalog.PublishedTable) bool { return t.Publication == p.OID }
	for r := range edit.Catalog().Relations() {
		if slices.ContainsFunc(r.Published, is) {
			next := r.Clone()
			next.Published = replaced(r.Published, is, nil)
			if err := edit.ReplaceRelation(next); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *applier) dropPublication(name string, ifExists bool) error {
	if _, ok := a.cat().Publication(name); !ok {
		return a.missing("publication", name, ifExists, "42704")
	}
	p, err := a.ownPublication(name)
	if err != nil {
		return err
	}
	a.putPublication(p.OID, nil)
	return unpublishAll(a.edit, p)
}

// unpublishSchema takes a schema that is dropped out of all publications.
func (a *applier) unpublishSchema(schema types.OID) {
	is := func(s catalog.PublishedSchema) bool { return s.Schema == schema }
	for _, p := range a.cat().Database().Publications {
		if slices.ContainsFunc(p.Schemas, is) {
			p.Schemas = replaced(p.Schemas, is, nil)
			a.putPublication(p.OID, &p)
		}
	}
}

// replicaIdentity is ALTER TABLE … REPLICA IDENTITY on a copy of the table.
func (a *applier) replicaIdentity(rel *catalog.Relation, c *sql.AlterCmd) error {
	kinds := map[string]byte{"full": catalog.IdentityFull, "nothing": catalog.IdentityNothing, "using index": catalog.IdentityIndex}
	rel.ReplicaIdentity = kinds[strings.TrimPrefix(c.Kind, sql.ReplicaIdentity)]
	for _, x := range rel.AllIndexes() {
		x.ReplicaIdentity = x.Name == c.Name && !x.Hidden
	}
	if rel.ReplicaIdentity != catalog.IdentityIndex {
		return a.edit.ReplaceRelation(rel)
	}
	_, x := rel.Identity()
	if x == nil {
		return types.Errorf("42704", "index %q for table %q does not exist", c.Name, rel.Name)
	}
	nums, plain := x.Columns()
	switch {
	case !x.Unique:
		return types.Errorf("42809", "cannot use non-unique index %q as replica identity", x.Name)
	case x.Deferrable:
		return types.Errorf("0A000", "cannot use non-immediate index %q as replica identity", x.Name)
	case !plain:
		return types.Errorf("0A000", "cannot use expression index %q as replica identity", x.Name)
	case x.Where != "":
		return types.Errorf("0A000", "cannot use partial index %q as replica identity", x.Name)
	}
	for _, num := range nums {
		if col := rel.Columns[num-1]; !col.NotNull {
			return types.Errorf("42809", "index %q cannot be used as replica identity because column %q is nullable", x.Name, col.Name)
		}
	}
	return a.edit.ReplaceRelation(rel)
}

// inIdentityIndex reports whether a column is in the index of REPLICA IDENTITY USING INDEX.
func inIdentityIndex(rel *catalog.Relation, col *catalog.Column) bool {
	kind, x := rel.Identity()
	return kind == catalog.IdentityIndex && slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num })
}

// alterPublication changes the name, owner or comment of a publication.
func (a *applier) alterPublication(name string, change func(*catalog.Publication)) error {
	p, err := a.ownPublication(name)
	if err != nil {
		return err
	}
	change(&p)
	if _, taken := a.cat().Publication(p.Name); taken && p.Name != name {
		return types.Errorf("42710", "publication %q already exists", p.Name)
	}
	a.putPublication(p.OID, &p)
	return nil
}

// givePublication is ALTER PUBLICATION … OWNER TO.
func (a *applier) givePublication(name, owner string) error {
	to, err := a.newOwner(owner)
	if err != nil {
		return err
	}
	p, _ := a.cat().Publication(name)
	if role, _ := a.cat().RoleByOID(to); !role.Superuser && (p.AllTables || len(p.Schemas) > 0) {
		return types.Errorf("42501", "permission denied to change owner of publication %q", name).WithHint("Its owner must be a superuser.")
	}
	return a.alterPublication(name, func(p *catalog.Publication) { p.Owner = to })
}

// publicationsOf names the publications that roles own in a database.
func publicationsOf(db catalog.Database, owned func(types.OID) bool) (names []string) {
	for _, p := range db.Publications {
		if owned(p.Owner) {
			names = append(names, p.Name)
		}
	}
	return names
}
