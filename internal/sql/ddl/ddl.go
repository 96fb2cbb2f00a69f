package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Env is what a statement runs in.
type Env struct {
	User       string   // the current role: it must exist, and owns what is created
	SearchPath []string // "$user" replaced
	// Bind is what else the binding of expressions and views needs; Apply sets its
	// catalog and search path.
	Bind binder.Env
	// Alone tells that the cluster is one shard for good, which can enforce keys that do
	// not hold the shard key.
	Alone bool
	// Password makes the stored verifier of a password; what is a verifier stays as it is. Its
	// salt is random, so where several places apply one statement one of them puts the
	// verifier into it for the others. nil refuses passwords.
	Password func(password string) (verifier string, err error)
	// Protocol is the version under which all who apply the statement do so; 0 is the newest. Ask Reached.
	Protocol protocol.Version
	// PlaceGroup returns the Placement.SlotOf of a group that the statement founds in a catalog. If it is
	// nil or returns 0, the proposed number is taken.
	PlaceGroup func(cat *catalog.Catalog, proposed types.OID) types.OID

	managedKey keyRelease
}

// Reached reports whether all who apply the statement support a protocol version. Below it, the statement must
// be refused, or have the effect that it has in the previous release.
func (e Env) Reached(v protocol.Version) bool { return e.Protocol == 0 || e.Protocol >= v }

// Change is the outcome of a statement.
type Change struct {
	Edit  *catalog.Edit // the next catalog; without rows to write when nothing changes
	Fills []Fill        // what to do with rows, in this order, in the same transaction
	// Then is a statement to run afterwards in the same transaction, nil for none: the
	// INSERT of CREATE TABLE AS, the UPDATE that gives existing rows a volatile default.
	Then sql.Statement
	// Rest is what is left of an ALTER TABLE, to be applied after Then in the same transaction:
	// it finds the rows as Fills and Then leave them. nil for nothing.
	Rest *sql.AlterTable
	// Keys are foreign keys that the rows there are must be held against afterwards, in the
	// same transaction.
	Keys []catalog.ForeignRef
	// Online are indexes to be filled after the commit, while others write.
	Online  []types.OID
	Notices []*types.Error // with Severity NOTICE or WARNING
	Tag     string         // command tag; of CREATE TABLE AS "SELECT", the count to follow
	// SetsPolicy reports that a table gets a range policy, which only routers can apply.
	SetsPolicy bool

	temporaryCascades []string // what CASCADE drops of temporary relations, as in "view v"
}

// FillKind says what a Fill asks for.
type FillKind string

// Kinds of Fill.
const (
	FillIndex    FillKind = "fill index"     // build Index from the table's rows; 23505 if unique and they are not
	FillNotNull  FillKind = "check not null" // 23502 if a row has NULL in Column
	FillCheck    FillKind = "check rows"     // 23514 if a row violates Constraint, or without one its partition constraint
	FillKeys     FillKind = "fill keys"      // a router writes the key table of Index from the table's rows; 23505 if two are equal
	FillRange    FillKind = "check range"    // 23514 unless all rows of the unit Value still belong there
	LockTable    FillKind = "lock table"     // nothing but to keep writers out
	FillReplace  FillKind = "replace rows"   // every row moves to its place under the new primary key and placement; its key tables are filled with it
	FillConvert  FillKind = "convert rows"   // columns of every row get the values of Convert, over the row as it was
	FillEmpty    FillKind = "empty table"    // remove all rows and index entries: TRUNCATE
	DropTable    FillKind = "drop table"     // the same, the table is gone
	DropIndex    FillKind = "drop index"     // remove the entries of Index
	DropSequence FillKind = "drop sequence"  // forget the sequence's mark
	SetSequence  FillKind = "set sequence"   // its next value is Value
)

// Fill is work on rows that a catalog change brings with it.
type Fill struct {
	Kind       FillKind
	Table      types.OID // or the sequence
	Index      types.OID
	Column     int16
	Constraint string
	Domain     types.OID // of Column in a materialized view, whose definition does not store it
	Value      int64
	Convert    []binder.Conversion
	Moves      bool // converted rows may belong elsewhere, or all shards would not convert them alike
	Online     bool // writers go on meanwhile
	Retires    bool // a FillReplace leaves the old rows behind in their storage, without tombstones
}

// TakesOut tells whether rows have to leave their shards for a Fill, where there are several.
func (f Fill) TakesOut() bool { return f.Kind == FillReplace || f.Moves }

// Counter returns the id under which the position of a SetSequence is kept in the next catalog.
func (f Fill) Counter(after *catalog.Catalog) types.OID {
	if seq, ok := after.ByOID(f.Table); ok {
		return types.OID(seq.StorageID())
	}
	return f.Table
}

// Author returns the role that controls the check of a FillCheck: the owner of its domain or table.
func (f Fill) Author(cat *catalog.Catalog) types.OID {
	rel, _ := cat.ByOID(f.Table)
	if f.Kind == FillCheck && f.Column != 0 {
		if d, ok := cat.DomainWithCheck(cmp.Or(f.Domain, rel.Columns[f.Column-1].Domain), f.Constraint); ok {
			return d.Owner
		}
	}
	return rel.Owner
}

// Is tells whether a statement is one that Apply takes.
func Is(stmt sql.Statement) bool {
	switch stmt.(type) {
	case sql.RoutineStatement, *sql.CreateTable, *sql.CreateIndex, *sql.CreateSchema, *sql.CreateSequence, *sql.CreateView,
		*sql.CreateExtension, *sql.AlterExtension, *sql.CreateDomain, *sql.AlterDomain, *sql.CreateEnum, *sql.AlterEnum, *sql.Reindex, *sql.Refresh, *sql.CreateDatabase, *sql.AlterDatabase,
		*sql.AlterSettings, *sql.CreateRole, *sql.AlterRole, *sql.Drop, *sql.AlterTable, *sql.Rename, *sql.Truncate, *sql.Comment, *sql.Grant,
		*sql.Publication, *sql.Subscription, *sql.TextSearch,
		*sql.DefaultPrivileges, *sql.DropOwned, *sql.ReassignOwned, *sql.ImportCatalog:
		return true
	}
	return false
}

// Apply makes the next catalog. It changes nothing else. Errors are PostgreSQL's, with
// Position the byte offset in the statement plus one; what Helios does not have is 0A000.
func Apply(cat *catalog.Catalog, stmt sql.Statement, env Env) (Change, error) {
	return withoutManagedKey(stmt, env, func(env Env) (Change, error) {
		return yielding(cat, func(shadows []types.OID) (Change, error) { return applyAfter(shadows, cat, stmt, env) })
	})
}

// applyAfter is Apply, after it has aborted the placement changes of some shadows.
func applyAfter(shadows []types.OID, cat *catalog.Catalog, stmt sql.Statement, env Env) (Change, error) {
	a, err := newApplier(cat, env)
	if err == nil {
		err = yielder{a}.abort(shadows)
	}
	if err != nil {
		return Change{}, err
	}
	defaults{a.edit}.migrate(stmt)
	if err := (partitioner{a}).guard(stmt); err != nil {
		return Change{}, err
	}
	a.change.Tag = FixedTag(stmt)
	if err := a.apply(stmt); err != nil {
		return Change{}, err
	}
	for _, pass := range passes {
		if err := pass(a, stmt); err != nil {
			return Change{}, err
		}
	}
	for _, pass := range storagePasses {
		if err := pass(cat, a.edit, a.change.Fills); err != nil {
			return Change{}, err
		}
	}
	if forgetSizes(a.edit, a.change.Fills); len(a.cascades) > 0 {
		a.change.Notices = append(a.change.Notices, cascadeNotice(a.cascades))
	}
	a.change.Edit = a.edit
	return a.change, nil
}

// applier applies one statement.
type applier struct {
	env    Env
	user   *catalog.Role
	before *catalog.Catalog
	edit   *catalog.Edit
	change Change
	// cascades is what CASCADE drops, as in "view v".
	cascades []string
	// later are the commands of an ALTER TABLE that wait until those before it are done with the rows.
	later  []sql.AlterCmd
	kept   bool // what is bound is a text of the catalog
	system bool // it may create objects in system schemas

	partitions syncState
}

// DroppedRole is the error for a user who was dropped while logged in, and so can own nothing.
func DroppedRole(user string) error {
	return types.Errorf("42704", "role \"%s\" was concurrently dropped", user)
}

func newApplier(cat *catalog.Catalog, env Env) (*applier, error) {
	if cat.Database().Name == "" {
		return nil, types.Errorf("3D000", "the database of this session was dropped")
	}
	user, ok := cat.Role(env.User)
	if !ok {
		return nil, DroppedRole(env.User)
	}
	env.SearchPath = cat.UsablePath(user.OID, env.SearchPath)
	return &applier{env: env, user: user, before: cat, edit: catalog.NewEdit(cat)}, nil
}

func (a *applier) apply(stmt sql.Statement) error {
	switch s := stmt.(type) {
	case sql.RoutineStatement:
		return a.applyRoutine(s)
	case *sql.ImportCatalog:
		return a.importCatalog(s)
	case *sql.CreateTable:
		return a.createTable(s)
	case *sql.CreateIndex:
		return a.createIndex(s)
	case *sql.Refresh:
		return a.refresh(s)
	case *sql.Reindex:
		return a.reindex(s)
	case *sql.CreateSchema:
		return a.createSchema(s)
	case *sql.CreateSequence:
		return a.createSequence(s)
	case *sql.CreateView:
		return a.createView(s)
	case *sql.CreateExtension:
		return a.createExtension(s)
	case *sql.AlterExtension:
		return a.updateExtension(s)
	case *sql.CreateDomain:
		return a.createDomain(s)
	case *sql.AlterDomain:
		return a.alterDomain(s)
	case *sql.CreateEnum:
		return a.createEnum(s)
	case *sql.AlterEnum:
		return a.alterEnum(s)
	case *sql.CreateDatabase:
		return a.createDatabase(s)
	case *sql.AlterDatabase:
		return a.alterDatabase(s)
	case *sql.AlterSettings:
		return a.alterSettings(s)
	case *sql.CreateRole:
		return a.createRole(s)
	case *sql.AlterRole:
		return a.alterRole(s)
	case *sql.Drop:
		return a.drop(s)
	case *sql.AlterTable:
		return a.alter(s)
	case *sql.Rename:
		return a.rename(s)
	case *sql.Truncate:
		return a.truncate(s)
	case *sql.Comment:
		return a.comment(s)
	case *sql.Grant:
		return a.grant(s)
	case *sql.DefaultPrivileges:
		return a.defaultPrivileges(s)
	case *sql.DropOwned:
		return a.dropOwned(s)
	case *sql.ReassignOwned:
		return a.reassignOwned(s)
	case *sql.Publication:
		return a.publication(s)
	case *sql.Subscription:
		return a.subscription(s)
	case *sql.TextSearch:
		return searchDefiner{a}.apply(s)
	case *sql.Unsupported:
		return types.Errorf("0A000", "%s is not supported", s.What)
	}
	return types.Errorf("0A000", "this statement defines nothing")
}

// FixedTag is the command tag of a statement whose tag does not depend on what it names, else empty.
func FixedTag(stmt sql.Statement) string {
	if s, ok := stmt.(sql.RoutineStatement); ok {
		return s.Tag()
	}
	switch s := stmt.(type) {
	case *sql.Publication:
		return publicationTag(s)
	case *sql.Subscription:
		return s.Tag()
	case *sql.TextSearch:
		return s.Tag()
	case *sql.ImportCatalog:
		return "CALL"
	case *sql.CreateTable:
		return "CREATE TABLE"
	case *sql.CreateIndex:
		return "CREATE INDEX"
	case *sql.Refresh:
		return "REFRESH MATERIALIZED VIEW"
	case *sql.Reindex:
		return "REINDEX"
	case *sql.CreateSchema:
		return "CREATE SCHEMA"
	case *sql.CreateSequence:
		return "CREATE SEQUENCE"
	case *sql.CreateView:
		return "CREATE VIEW"
	case *sql.CreateExtension:
		return "CREATE EXTENSION"
	case *sql.AlterExtension:
		return "ALTER EXTENSION"
	case *sql.CreateDomain:
		return "CREATE DOMAIN"
	case *sql.AlterDomain:
		return "ALTER DOMAIN"
	case *sql.CreateEnum:
		return "CREATE TYPE"
	case *sql.AlterEnum:
		return "ALTER TYPE"
	case *sql.CreateDatabase:
		return "CREATE DATABASE"
	case *sql.AlterDatabase:
		return "ALTER DATABASE"
	case *sql.CreateRole:
		return "CREATE ROLE"
	case *sql.AlterRole:
		return "ALTER ROLE"
	case *sql.Truncate:
		return "TRUNCATE TABLE"
	case *sql.Comment:
		return "COMMENT"
	case *sql.DefaultPrivileges:
		return "ALTER DEFAULT PRIVILEGES"
	case *sql.DropOwned:
		return "DROP OWNED"
	case *sql.ReassignOwned:
		return "REASSIGN OWNED"
	}
	return ""
}

// notYet is the error for what PostgreSQL has and Helios has not.
func notYet(what, hint string) error {
	return types.Errorf("0A000", "%s is not supported", what).WithHint("%s", hint)
}

func (a *applier) cat() *catalog.Catalog { return a.edit.Catalog() }

func (a *applier) fill(f Fill) { a.change.Fills = append(a.change.Fills, f) }

func (a *applier) notice(code, format string, args ...any) *types.Error {
	n := types.Errorf(code, format, args...)
	n.Severity = "NOTICE"
	a.change.Notices = append(a.change.Notices, n)
	return n
}

func (a *applier) warning(code, format string, args ...any) {
	a.notice(code, format, args...).Severity = "WARNING"
}

// bind is the environment in which expressions are bound.
func (a *applier) bind() binder.Env {
	env := a.env.Bind
	env.Catalog, env.SearchPath, env.Role, env.Defines = a.cat(), a.env.SearchPath, a.user.OID, true
	env.Kept = a.kept
	return env
}

// io gives the settings by which the client's texts are read.
func (a *applier) io() *types.Settings {
	if a.env.Bind.Builtin == nil {
		return nil
	}
	return a.env.Bind.Builtin.WithLabels(a.cat()).IO()
}

// ofCatalog has texts of the catalog bound until its result is called.
func (a *applier) ofCatalog() (done func()) {
	a.kept = true
	return func() { a.kept = false }
}

// bindKept is bind for a text that the catalog has.
func (a *applier) bindKept() binder.Env {
	env := a.bind()
	env.Kept = true
	return env
}

// place sets an error's position to that of a node.
func place(err error, at sql.At) error {
	if err == nil || at < 0 {
		return err
	}
	return types.AsError(err).At(int(at) + 1)
}

// unplaced takes away where an error is when that is in a text which the client has not sent.
func unplaced(err error) error {
	if err == nil {
		return nil
	}
	e := *types.AsError(err)
	e.Position = 0
	return &e
}

// owns refuses those who neither act for an object's owner nor are superuser.
func (a *applier) owns(owner types.OID, kind, name string) error {
	if a.cat().Acts(a.user.OID, owner) {
		return nil
	}
	return types.Errorf("42501", "must be owner of %s %s", kind, name)
}

// mayCreateIn refuses system schemas and those without the CREATE privilege.
func (a *applier) mayCreateIn(schema, name string) error {
	s, ok := a.cat().Schema(schema)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", schema)
	}
	if s.System && !a.system {
		return types.Errorf("42501", "permission denied to create %q", schema+"."+name).
			WithDetail("System catalog modifications are currently disallowed.")
	}
	if d := a.cat().Database(); a.cat().IsTemp(schema) && !a.cat().May(a.user.OID, d.Access(), "T") {
		return types.Errorf("42501", "permission denied to create temporary tables in database %q", d.Name)
	}
	if !a.cat().May(a.user.OID, s.Access(), "C") {
		return types.Errorf("42501", "permission denied for schema %s", schema)
	}
	return nil
}

// newACL is the access list that the user's new object in a schema begins with.
func (a *applier) newACL(kind catalog.ObjectKind, schema string) []catalog.Grant {
	s, ok := a.cat().Schema(schema)
	if !ok {
		return nil
	}
	return a.cat().NewACL(a.user, kind, s.OID)
}

// resolve finds the relation that a name means.
func (a *applier) resolve(name sql.Name) (*catalog.Relation, error) {
	if err := a.cat().MayLookIn(a.user.OID, name); err != nil {
		return nil, err
	}
	return a.cat().ResolveVisible(a.env.SearchPath, name)
}

// newName finds the schema of a new relation and whether it is there already, which
// with ifNotExists is only a notice.
func (a *applier) newName(name sql.Name, ifNotExists bool) (schema, bare string, exists bool, err error) {
	schema, bare, err = a.cat().ResolveNew(a.env.SearchPath, name)
	if err != nil {
		return "", "", false, err
	}
	bare = types.TruncateName(bare)
	if _, ok := a.cat().Relation(schema, bare); ok {
		if ifNotExists {
			a.notice("42P07", "relation %q already exists, skipping", bare)
			return schema, bare, true, nil
		}
		return "", "", false, types.Errorf("42P07", "relation %q already exists", bare)
	}
	return schema, bare, false, a.mayCreateIn(schema, bare)
}

// tempName puts a temporary object into the session's schema where no other is said.
func (a *applier) tempName(name sql.Name, temp bool) sql.Name {
	if temp && len(name) == 1 {
		return sql.Name{catalog.TempSchema, name[0]}
	}
	return name
}

// mayBeTemp refuses a temporary object in another schema than the session's own.
func mayBeTemp(cat *catalog.Catalog, schema string, temp bool) error {
	if temp && !cat.IsTemp(schema) {
		return types.Errorf("42P16", "cannot create temporary relation in non-temporary schema")
	}
	return nil
}

// materialized is the kind of a materialized view as pg_class has it; it is stored as a table.
const materialized = 'm'

func kindOf(r *catalog.Relation) byte {
	if r.Materialized() {
		return materialized
	}
	return r.Kind
}

// words are the kinds of relations in messages.
var words = map[byte]string{
	materialized: "materialized view", catalog.KindComposite: "type",
	catalog.KindTable: "table", catalog.KindIndex: "index", catalog.KindSequence: "sequence", catalog.KindView: "view",
}

// article puts "a" or "an" before a word.
func article(word string) string {
	if word == "index" {
		return "an " + word
	}
	return "a " + word
}

// relation finds a relation of one of the kinds and holds that the user owns it. nil
// without error means that it does not exist and ifExists made that a notice.
func (a *applier) relation(name sql.Name, ifExists bool, kinds ...byte) (*catalog.Relation, error) {
	r, err := a.resolve(name)
	if err != nil {
		if ifExists && types.CodeOf(err) == "42P01" {
			a.notice("00000", "relation %q does not exist, skipping", name[len(name)-1])
			return nil, nil
		}
		return nil, err
	}
	if !slices.Contains(kinds, kindOf(r)) {
		return nil, types.Errorf("42809", "%q is not %s", r.Name, article(words[kinds[0]]))
	}
	if r.Virtual || r.Hidden || r.RegionState() {
		return nil, types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	return r, a.owns(r.Owner, words[kindOf(r)], r.Name)
}

// chooseName makes a name for an index, constraint or sequence as PostgreSQL does,
// table_column_label, cut to 63 bytes and numbered until it is free.
func chooseName(table, column, label string, taken func(string) bool) string {
	for n := 0; ; n++ {
		suffix := "_" + label
		if n > 0 {
			suffix += itoa(n)
		}
		t, c := table, column
		room := 63 - len(suffix)
		if c != "" {
			room--
		}
		for len(t)+len(c) > room {
			if len(t) > len(c) {
				t = t[:len(t)-1]
			} else {
				c = c[:len(c)-1]
			}
		}
		name := validUTF8(t)
		if c != "" {
			name += "_" + validUTF8(c)
		}
		if name += suffix; !taken(name) {
			return name
		}
	}
}

// relationTaken tells whether a name is used in a schema.
func relationTaken(cat *catalog.Catalog, schema string, also ...string) func(string) bool {
	return func(name string) bool {
		_, ok := cat.Relation(schema, name)
		return ok || slices.Contains(also, name)
	}
}
