// Package catalog holds tables, columns, indexes, roles, sequences and placement as
// an immutable, versioned value, and the rows it is stored in.
//
// A Catalog never changes: an Edit makes the next one and tells which rows differ.
// So a plan, a session and a shard may share one without a lock.
package catalog

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Catalog is everything the database knows about its objects at one version. It is
// immutable and safe to share; so is whatever its methods return.
type Catalog struct {
	version      uint64
	nextOID      types.OID
	pending      OIDRanges     // numbers below nextOID that transactions still had open at this version
	cursor       types.OID     // see Drawing
	own          *ownChanges   // nil unless it is a draft
	reads        *Reads        // see Traced
	dependencies *Dependencies // see Recording
	oneShard     bool
	loaded       bool // it was read in full, perhaps in place of a newer one that a failover has lost
	systemID     string
	roles        map[string]*Role
	relations    *tree[types.OID, *Relation] // of all databases
	search       *tree[searchKey, struct{}]  // secondary index of relations
	enums        objects[*Enum]              // of all databases
	domains      objects[*Domain]            // of all databases
	functions    objects[*Function]          // of all databases
	spaces       map[types.OID]*space        // the databases
	*space                                   // the one whose names the catalog answers for
	whole        bool                        // Relations gives those of all databases
	within       *withins                    // nil for a catalog in the making
	statistics   *tree[types.OID, *Statistics]
	sizes        uint64   // of statistics, see PlanVersion
	history      *history // nil for a catalog in the making
	virtual      *virtual
	temp         string     // schema of the session's temporary objects, "" for none
	staleLabels  []labelUse // of the temporary relations
}

// qualified is a schema and a name in it.
type qualified struct{ schema, name string }

func compareQualified(a, b qualified) int {
	if order := strings.Compare(a.name, b.name); order != 0 {
		return order
	}
	return strings.Compare(a.schema, b.schema)
}

// Schema is a namespace. System schemas hold virtual relations and cannot be dropped.
type Schema struct {
	OID     types.OID `json:"oid"`
	Name    string    `json:"name"`
	Owner   types.OID `json:"owner"`
	System  bool      `json:"system,omitempty"`
	Comment string    `json:"comment,omitempty"`
	ACL     []Grant   `json:"acl,omitempty"`
	// Database is the number of its database; 0 for the first one, and for a system schema,
	// which all databases have.
	Database types.OID `json:"database,omitempty"`
}

// AvailableExtensions are those that CREATE EXTENSION knows. What is in them is always there.
var AvailableExtensions = []AvailableExtension{
	{plpgsql.Name, plpgsql.Version, "PL/pgSQL procedural language"},
	{"bloom", "1.0", "bloom access method - signature file based index"},
	{"btree_gin", "1.3", "support for indexing common datatypes in GIN"},
	{"btree_gist", "1.7", "support for indexing common datatypes in GiST"},
	{"citext", "1.6", "data type for case-insensitive character strings"},
	{"cube", "1.5", "data type for multidimensional cubes"},
	{"earthdistance", "1.1", "calculate great-circle distances on the surface of the Earth"},
	{"fuzzystrmatch", "1.1", "determine similarities and distance between strings"},
	{"hstore", "1.8", "data type for storing sets of (key, value) pairs"},
	{"ltree", "1.2", "data type for hierarchical tree-like structures"},
	{"pg_stat_statements", "1.10", "track planning and execution statistics of all SQL statements executed"},
	{"pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams"},
	{"pgcrypto", "1.3", "cryptographic functions"},
	{"unaccent", "1.1", "text search dictionary that removes accents"},
	{"uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"},
	{"vector", "0.8.6", "vector data type and ivfflat and hnsw access methods"},
}

// AvailableExtension is an extension in the version whose behaviour Helios follows.
type AvailableExtension struct{ Name, Version, Comment string }

// FindExtension finds an available extension.
func FindExtension(name string) (x AvailableExtension, ok bool) {
	i := slices.IndexFunc(AvailableExtensions, func(x AvailableExtension) bool { return x.Name == name })
	if i < 0 {
		return x, false
	}
	return AvailableExtensions[i], true
}

// Extension is an installed extension.
type Extension struct {
	OID     types.OID `json:"oid"`
	Name    string    `json:"name"`
	Version string    `json:"version"`
	Schema  string    `json:"schema"`

	Database types.OID `json:"database,omitempty"` // as in Schema
}

// plpgsql is in every database, as in PostgreSQL, whose dumps and schema files ask for it.
// There is nothing in it.
var plpgsql = &Extension{OID: 13559, Name: "plpgsql", Version: "1.0", Schema: "pg_catalog"}

// Builtin tells of an extension that all databases have and keep.
func (x *Extension) Builtin() bool { return x.OID < types.FirstUserOID }

// Enum is an enumerated type with what the catalog knows of it besides. If types.IsUserRange holds for
// its OID it is a range type, and has no labels.
type Enum struct {
	types.Enum
	Owner    types.OID `json:"owner"`
	Comment  string    `json:"comment,omitempty"`
	Database types.OID `json:"database,omitempty"` // as in Schema

	Difference FuncRef `json:"difference,omitzero"` // SUBTYPE_DIFF of a range type, for dumps
}

func (e *Enum) key() objectKey { return objectKey{e.Database, e.Name, e.OID} }

// virtual holds the relations that code provides and no row stores.
type virtual struct {
	relations map[types.OID]*Relation
	names     map[qualified]*Relation
}

// Version is the commit timestamp of the last change.
func (c *Catalog) Version() uint64 { return c.version }

// OneShard tells that one shard has all rows, so that its indexes hold up every unique key. It
// is true until the cluster is about to get a second shard, and never again.
func (c *Catalog) OneShard() bool { return c.oneShard }

// Schema finds a schema by name.
func (c *Catalog) Schema(name string) (*Schema, bool) {
	s, ok := c.schemas[name]
	return s, ok
}

// Relation finds a table, index, sequence or view by schema and name.
func (c *Catalog) Relation(schema, name string) (*Relation, bool) {
	c.lookUp(schema, name)
	if r, ok := c.names.get(qualified{schema, name}); ok {
		return r, true
	}
	r, ok := c.virtual.names[qualified{schema, name}]
	return r, ok
}

// ByOID finds a relation by its number, in whichever database it is.
func (c *Catalog) ByOID(oid types.OID) (*Relation, bool) {
	if c.reads != nil {
		c.reads.relation(c, oid)
	}
	if r, ok := c.relations.get(oid); ok {
		c.dependencies.add(oid)
		return r, true
	}
	r, ok := c.virtual.relations[oid]
	return r, ok
}

// TableOfIndex finds an index and its table by the number of the index.
func (c *Catalog) TableOfIndex(index types.OID) (table *Relation, x *Index, ok bool) {
	entry, ok := c.ByOID(index)
	if !ok {
		return nil, nil, false
	}
	if table, ok = c.ByOID(entry.Parent); ok {
		x, ok = table.IndexByOID(index)
	}
	return table, x, ok
}

// SystemID tells this cluster from all others. It is "" until the cluster's first backup.
func (c *Catalog) SystemID() string { return c.systemID }

// NextOID returns the number that the next new object gets.
func (c *Catalog) NextOID() types.OID { return c.nextOID }

// Dropped tells whether a number was a relation's and is no more.
func (c *Catalog) Dropped(oid types.OID) bool {
	return !c.relations.has(oid) && c.Given(oid)
}

// Resolve finds the relation that a name means under a search path: 42P01 when there
// is none, 0A000 when the name belongs to another database. As in PostgreSQL
// pg_catalog is searched first unless the path names it; schemas of the path that do
// not exist are skipped. The session's temporary objects come before all, unless the path
// names pg_temp. Schema helios is searched last wherever it stands, because
// "$user" brings it into the path of a user of that name.
func (c *Catalog) Resolve(searchPath []string, name sql.Name) (*Relation, error) {
	schema, rel, err := c.splitName(name)
	if err != nil {
		return nil, err
	}
	if schema != "" {
		if r, ok := c.Relation(c.TempAlias(schema), rel); ok {
			return r, nil
		}
		return nil, types.Errorf("42P01", "relation %q does not exist", schema+"."+rel)
	}
	for _, s := range c.SearchOrder(searchPath) {
		if r, ok := c.Relation(s, rel); ok && s != ownSchema {
			return r, nil
		}
	}
	if slices.Contains(searchPath, ownSchema) {
		if r, ok := c.Relation(ownSchema, rel); ok {
			return r, nil
		}
	}
	return nil, types.Errorf("42P01", "relation %q does not exist", rel)
}

// ResolveVisible is Resolve for a name that a client gives. It refuses a hidden relation with 42501
// whatever the client's privileges, because its rows are part of another table, whose policies and
// constraints do not cover them.
func (c *Catalog) ResolveVisible(searchPath []string, name sql.Name) (*Relation, error) {
	r, err := c.Resolve(searchPath, name)
	if err == nil && r.Hidden {
		return nil, types.Errorf("42501", "permission denied: %q is an internal table", r.Name)
	}
	return r, err
}

// ownSchema holds the cluster's views and functions, and hidden tables.
const ownSchema = "helios"

// ResolveNew tells in which schema a new object of this name goes and its bare name:
// 3F000 when the schema does not exist or the path names none that does. Of the path
// system schemas are passed over.
func (c *Catalog) ResolveNew(searchPath []string, name sql.Name) (schema, bare string, err error) {
	schema, bare, err = c.splitName(name)
	if err != nil {
		return "", "", err
	}
	if schema != "" {
		schema = c.TempAlias(schema)
		if _, ok := c.schemas[schema]; !ok {
			return "", "", types.Errorf("3F000", "schema %q does not exist", schema)
		}
		return schema, bare, nil
	}
	for _, s := range searchPath {
		s = c.TempAlias(s)
		if found, ok := c.schemas[s]; ok && !found.System {
			return s, bare, nil
		}
	}
	return "", "", types.Errorf("3F000", "no schema has been selected to create in")
}

func (c *Catalog) splitName(name sql.Name) (schema, rel string, err error) {
	switch len(name) {
	case 1:
		return "", name[0], nil
	case 2:
		return name[0], name[1], nil
	case 3:
		if name[0] == c.Database().Name {
			return name[1], name[2], nil
		}
		return "", "", types.Errorf("0A000", "cross-database references are not implemented: %q", name.String())
	}
	return "", "", types.Errorf("42601", "improper qualified name (too many dotted names): %s", name)
}

// Relations gives the database's relations in order of their OID, virtual ones included; of
// a whole catalog those of all databases.
func (c *Catalog) Relations() iter.Seq[*Relation] {
	return func(yield func(*Relation) bool) {
		if c.reads != nil {
			c.reads.scan(c)
		}
		all := slices.Collect(maps.Values(c.virtual.relations))
		for _, r := range c.relations.all() {
			if c.whole || r.Database == c.number {
				all = append(all, r)
			}
		}
		slices.SortFunc(all, func(a, b *Relation) int { return cmp.Compare(a.OID, b.OID) })
		for _, r := range all {
			if !yield(r) {
				return
			}
		}
	}
}

// Schemas gives all schemas in order of their OID.
func (c *Catalog) Schemas() []*Schema {
	return sorted(c.schemas, func(s *Schema) types.OID { return s.OID })
}

// HasRelationOrType reports whether a stored relation or a type has a name, in any schema of the database.
func (c *Catalog) HasRelationOrType(name string) bool {
	for _, s := range c.schemas {
		if _, ok := c.names.get(qualified{s.Name, name}); ok {
			return true
		}
	}
	return types.LookupName(name) != nil || len(c.enums.named(c.number, name))+len(c.domains.named(c.number, name)) > 0
}

// Roles gives all roles in order of their OID.
func (c *Catalog) Roles() []*Role {
	return sorted(c.roles, func(r *Role) types.OID { return r.OID })
}

// Extensions gives the installed extensions in order of their OID.
func (c *Catalog) Extensions() []*Extension {
	return append([]*Extension{plpgsql}, sorted(c.extensions, func(e *Extension) types.OID { return e.OID })...)
}

// Enums gives the database's enumerated types in order of their OID.
func (c *Catalog) Enums() []*Enum { return c.enums.in(c.number) }

// EnumByOID finds an enumerated type by number, in whichever database it is.
func (c *Catalog) EnumByOID(oid types.OID) (*Enum, bool) { return c.enums.byOID.get(oid) }

// Enum finds the enumerated type that a name means under a search path.
func (c *Catalog) Enum(searchPath []string, name sql.Name) (*Enum, bool) {
	schema, bare, err := c.splitName(name)
	if err != nil {
		return nil, false
	}
	named := c.enums.named(c.number, bare)
	c.dependencies.found(len(named))
	find := func(schema string) *Enum {
		c.lookUp(schema, bare)
		for _, e := range named {
			if e.Schema == schema {
				return e
			}
		}
		return nil
	}
	if schema != "" {
		e := find(schema)
		return e, e != nil
	}
	for _, s := range searchPath {
		if e := find(s); e != nil {
			return e, true
		}
	}
	return nil, false
}

// Role finds a role by name.
func (c *Catalog) Role(name string) (*Role, bool) {
	r, ok := c.roles[name]
	return r, ok
}

// nobody is the number of a role that was dropped while it was logged in: it has what PUBLIC has.
const nobody types.OID = 1<<32 - 1

// RoleOID is the number of a role that is logged in.
func (c *Catalog) RoleOID(name string) types.OID {
	if r, ok := c.Role(name); ok {
		return r.OID
	}
	return nobody
}

// RoleByOID finds a role by number.
func (c *Catalog) RoleByOID(oid types.OID) (*Role, bool) {
	for _, r := range c.roles {
		if r.OID == oid {
			return r, true
		}
	}
	return nil, false
}

// Extension finds an installed extension by name.
func (c *Catalog) Extension(name string) (*Extension, bool) {
	if name == plpgsql.Name {
		return plpgsql, true
	}
	e, ok := c.extensions[name]
	return e, ok
}

// WithVirtual gives the same catalog with these relations provided by code: they are
// found like any other and no row stores them.
func (c *Catalog) WithVirtual(relations []*Relation) *Catalog {
	next := *c
	if next.within = (&withins{}); !slices.ContainsFunc(relations, func(r *Relation) bool { return c.virtual.relations[r.OID] != r }) {
		return &next
	}
	next.virtual = &virtual{
		relations: maps.Clone(c.virtual.relations),
		names:     maps.Clone(c.virtual.names),
	}
	for _, r := range relations {
		next.virtual.relations[r.OID] = r
		next.virtual.names[qualified{r.Schema, r.Name}] = r
	}
	return &next
}

func sorted[K comparable, T any](m map[K]*T, oid func(*T) types.OID) []*T {
	all := slices.Collect(maps.Values(m))
	slices.SortFunc(all, func(a, b *T) int { return cmp.Compare(oid(a), oid(b)) })
	return all
}
