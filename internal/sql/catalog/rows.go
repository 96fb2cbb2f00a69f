package catalog

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"iter"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Format is the number written into every row; rows of another number are refused.
// docs/format/catalog.md draws the rows.
const Format = 1

// The first byte of a row's key tells its kind; a number (OID, big endian) follows
// where there can be several.
const (
	counterKey    = "c"
	databaseKey   = "d" // the first database; the others have their number behind it
	databaseRow   = 'd'
	domainRow     = 'm'
	extensionRow  = 'e'
	functionRow   = 'f'
	enumRow       = 'n'
	relationRow   = 'r'
	schemaRow     = 's'
	statisticsRow = 't'
	roleRow       = 'u'
)

// row is the value of a catalog row: exactly one of its pointers is set.
type row struct {
	Format    int        `json:"format"`
	NextOID   *types.OID `json:"nextOID,omitempty"`
	Pending   OIDRanges  `json:"pending,omitempty"`  // beside NextOID
	OneShard  bool       `json:"oneShard,omitempty"` // beside NextOID
	SystemID  string     `json:"systemID,omitempty"` // beside NextOID
	Database  *Database  `json:"database,omitempty"`
	Extension *Extension `json:"extension,omitempty"`
	Enum      *Enum      `json:"enum,omitempty"`
	Domain    *Domain    `json:"domain,omitempty"`
	Function  *Function  `json:"function,omitempty"`
	Relation  *Relation  `json:"relation,omitempty"`
	Schema    *Schema    `json:"schema,omitempty"`
	Role      *Role      `json:"role,omitempty"`

	Statistics *Statistics `json:"statistics,omitempty"`
}

func oidKey(kind byte, oid types.OID) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind}, uint32(oid)))
}

// RelationKey is the key of a relation's row.
func RelationKey(oid types.OID) []byte { return []byte(oidKey(relationRow, oid)) }

// FunctionKey is the key of a function's row.
func FunctionKey(oid types.OID) []byte { return []byte(oidKey(functionRow, oid)) }

// UserTypeKey is the key of the row of an enumerated or composite type.
func (c *Catalog) UserTypeKey(oid types.OID) []byte {
	if r, ok := c.CompositeByOID(oid); ok {
		return RelationKey(r.OID)
	}
	return []byte(oidKey(enumRow, oid))
}

// IsRelation tells whether a key is that of a relation's row.
func IsRelation(key []byte) bool { return len(key) == 5 && key[0] == relationRow }

// encodeRow gives the value of the row with this key, nil if there is none.
func (c *Catalog) encodeRow(key string) ([]byte, error) {
	r, ok := c.row(key)
	if !ok {
		return nil, nil
	}
	r.Format = Format
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(r); err != nil {
		return nil, types.Errorf("XX000", "catalog row %q: %w", key, err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

func (c *Catalog) row(key string) (row, bool) {
	switch key {
	case counterKey:
		return row{NextOID: &c.nextOID, Pending: c.pending, OneShard: c.oneShard, SystemID: c.systemID}, c.nextOID != 0
	case databaseKey:
		d, ok := c.spaces[0]
		return row{Database: d.described()}, ok && d.database.Name != ""
	}
	oid := types.OID(binary.BigEndian.Uint32([]byte(key[1:])))
	switch key[0] {
	case relationRow:
		r, ok := c.relations.get(oid)
		return row{Relation: r}, ok
	case databaseRow:
		d, ok := c.spaces[oid]
		return row{Database: d.described()}, ok
	case schemaRow:
		s, ok := inSpaces(c, func(d *space) map[string]*Schema { return d.schemas }, func(s *Schema) bool { return s.OID == oid })
		return row{Schema: s}, ok
	case roleRow:
		r, ok := byOID(c.roles, func(r *Role) bool { return r.OID == oid })
		return row{Role: r}, ok
	case enumRow:
		t, ok := c.enums.byOID.get(oid)
		return row{Enum: t}, ok
	case functionRow:
		f, ok := c.functions.byOID.get(oid)
		return row{Function: f}, ok
	case domainRow:
		d, ok := c.domains.byOID.get(oid)
		return row{Domain: d}, ok
	case statisticsRow:
		s, ok := c.statistics.get(oid)
		return row{Statistics: s}, ok
	case extensionRow:
		x, ok := inSpaces(c, func(d *space) map[string]*Extension { return d.extensions }, func(x *Extension) bool { return x.OID == oid })
		return row{Extension: x}, ok
	}
	return row{}, false
}

func byOID[T any](m map[string]*T, is func(*T) bool) (*T, bool) {
	for _, v := range m {
		if is(v) {
			return v, true
		}
	}
	return nil, false
}

// inSpaces looks through the objects of one kind in all databases.
func inSpaces[T any](c *Catalog, of func(*space) map[string]*T, is func(*T) bool) (*T, bool) {
	for _, d := range c.spaces {
		if v, ok := byOID(of(d), is); ok {
			return v, true
		}
	}
	return nil, false
}

// Rows gives all rows of the catalog in order of their keys.
func (c *Catalog) Rows() ([]Change, error) {
	e := NewEdit(empty())
	e.draft = c
	e.changed[counterKey] = true
	for oid, r := range c.relations.all() {
		if r.Kind != KindIndex {
			e.changed[oidKey(relationRow, oid)] = true
		}
	}
	for number, d := range c.spaces {
		e.changed[keyOfDatabase(number)] = true
		for _, s := range d.schemas {
			e.changed[oidKey(schemaRow, s.OID)] = true
		}
		for _, x := range d.extensions {
			e.changed[oidKey(extensionRow, x.OID)] = true
		}
	}
	for _, r := range c.roles {
		e.changed[oidKey(roleRow, r.OID)] = true
	}
	for oid := range c.enums.byOID.all() {
		e.changed[oidKey(enumRow, oid)] = true
	}
	for oid := range c.functions.byOID.all() {
		e.changed[oidKey(functionRow, oid)] = true
	}
	for oid := range c.domains.byOID.all() {
		e.changed[oidKey(domainRow, oid)] = true
	}
	for oid := range c.statistics.all() {
		e.changed[oidKey(statisticsRow, oid)] = true
	}
	return e.Rows()
}

// Load makes the catalog of some version from all its rows, in any order. XX001 tells
// that a row is damaged or of another format.
func Load(version uint64, rows iter.Seq2[[]byte, []byte]) (*Catalog, error) {
	return empty().LoadBeside(version, rows)
}

// LoadBeside is Load of another version of a catalog. A relation whose row comes without a value is
// the same in both, and they share what is in it: the centroids of a table may take megabytes.
func (c *Catalog) LoadBeside(version uint64, rows iter.Seq2[[]byte, []byte]) (*Catalog, error) {
	known := c.relations
	c = empty()
	c.version = version
	for key, value := range rows {
		if value == nil && IsRelation(key) {
			r, ok := known.get(keyOID(key))
			if !ok {
				return nil, types.Errorf("XX001", "catalog row %q has no value", key)
			}
			same := *r
			if err := c.enter(&same); err != nil {
				return nil, err
			}
			continue
		}
		if err := c.loadRow(key, value); err != nil {
			return nil, err
		}
	}
	if c.nextOID == 0 || c.database.Name == "" {
		return nil, types.Errorf("XX001", "catalog rows are incomplete")
	}
	c.shareSystemSchemas(nil)
	c.registerEnums()
	c.registerComposites()
	c.history, c.loaded = newHistory(), true
	return c, nil
}

// registerEnums makes the enumerated types known to the process.
func (c *Catalog) registerEnums() {
	for _, e := range c.enums.byOID.all() {
		types.RegisterEnum(&e.Enum, c.version)
	}
}

// registerType makes the type of a row known to the process, if the row has one.
func (c *Catalog) registerType(key string) {
	switch r, ok := c.row(key); {
	case !ok:
	case r.Enum != nil:
		types.RegisterEnum(&r.Enum.Enum, c.version)
	case r.Relation != nil && types.IsComposite(r.Relation.RowType):
		types.RegisterComposite(r.Relation.Composite(), c.version)
	}
}

func parseRow(key, value []byte) (r row, err error) {
	dec := json.NewDecoder(bytes.NewReader(value))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&r); err != nil {
		return r, types.Errorf("XX001", "catalog row %q is damaged: %w", key, err)
	}
	if r.Format != Format {
		return r, types.Errorf("XX001", "catalog row %q has format %d, this version reads format %d", key, r.Format, Format)
	}
	return r, nil
}

// ParseRelation gives the relation that a single row describes, nil if the row is about
// something else.
func ParseRelation(key, value []byte) (*Relation, error) {
	if len(key) == 0 || key[0] != relationRow {
		return nil, nil
	}
	r, err := parseRow(key, value)
	if err != nil || r.Relation == nil {
		return nil, err
	}
	return r.Relation, r.Relation.parse()
}

func (c *Catalog) loadRow(key, value []byte) error {
	r, err := parseRow(key, value)
	if err != nil {
		return err
	}
	return c.addRow(key, r)
}

func (c *Catalog) addRow(key []byte, r row) error {
	switch {
	case r.NextOID != nil:
		c.nextOID, c.pending, c.oneShard, c.systemID = *r.NextOID, r.Pending, r.OneShard, r.SystemID
	case r.Database != nil:
		c.spaceOf(numberOf(r.Database.OID)).database = *r.Database
	case r.Extension != nil:
		c.spaceOf(r.Extension.Database).extensions[r.Extension.Name] = r.Extension
	case r.Enum != nil:
		c.enums.put(r.Enum)
	case r.Function != nil:
		c.functions.put(r.Function)
	case r.Domain != nil:
		c.domains.put(r.Domain)
	case r.Schema != nil:
		c.spaceOf(r.Schema.Database).schemas[r.Schema.Name] = r.Schema
	case r.Role != nil:
		c.roles[r.Role.Name] = r.Role
	case r.Statistics != nil:
		c.setStatistics(r.Statistics.Table, r.Statistics)
	case r.Relation != nil:
		return c.put(r.Relation)
	default:
		return types.Errorf("XX001", "catalog row %q says nothing", key)
	}
	return nil
}

func empty() *Catalog {
	first := newSpace(0)
	return &Catalog{
		relations:  newOIDTree[*Relation](),
		search:     newTree[searchKey, struct{}](compareSearchKeys),
		roles:      make(map[string]*Role),
		enums:      newObjects[*Enum](),
		domains:    newObjects[*Domain](),
		functions:  newObjects[*Function](),
		statistics: newOIDTree[*Statistics](),
		spaces:     map[types.OID]*space{0: first},
		space:      first,
		whole:      true,
		within:     &withins{},
		virtual:    &virtual{relations: make(map[types.OID]*Relation), names: make(map[qualified]*Relation)},
	}
}

// put adds a relation and, under their own names, its indexes.
func (c *Catalog) put(r *Relation) error {
	if err := r.parse(); err != nil {
		return err
	}
	if types.IsComposite(r.RowType) && types.CompositeOf(r.RowType) == nil { // a new type can be used at once
		types.RegisterComposite(r.Composite(), 0)
	}
	return c.enter(r)
}

// enter is put of a relation that is parsed.
func (c *Catalog) enter(r *Relation) error {
	in := c.spaceOf(r.Database)
	all := []*Relation{r}
	for _, x := range r.AllIndexes() {
		all = append(all, x.relation(r))
	}
	for i, each := range all {
		name := qualified{each.Schema, each.Name}
		if in.names.has(name) || c.virtual.names[name] != nil {
			for _, undo := range all[:i] {
				c.relations.delete(undo.OID)
				in.names.delete(qualified{undo.Schema, undo.Name})
			}
			return types.Errorf("42P07", "relation %q already exists", each.Name)
		}
		c.relations.put(each.OID, each)
		in.names.put(name, each)
	}
	c.index(r)
	return nil
}

func (c *Catalog) remove(r *Relation) {
	in := c.spaceOf(r.Database)
	c.relations.delete(r.OID)
	in.names.delete(qualified{r.Schema, r.Name})
	for _, x := range r.AllIndexes() {
		c.relations.delete(x.OID)
		in.names.delete(qualified{r.Schema, x.Name})
	}
	for _, key := range r.searchKeys() {
		c.search.delete(key)
	}
}

// relation is the index as a relation of its own, as pg_class shows it.
func (x *Index) relation(table *Relation) *Relation {
	return &Relation{
		OID: x.OID, Database: table.Database, Schema: table.Schema, Name: x.Name, Kind: KindIndex, Owner: table.Owner,
		Parent: table.OID, Options: x.Options, Hidden: x.Hidden || table.Hidden, Comment: x.Comment,
		Temp: table.Temp, Storage: x.Storage,
	}
}

// parse fills the parsed form of every SQL text the relation holds.
func (r *Relation) parse() (err error) {
	for _, t := range r.textFields() {
		var e sql.Expr
		switch text := *t.SQL; {
		case text == "":
		case t.Kind == QueryText:
			r.viewQuery, err = parseView(r)
		default:
			if e, err = parsedExprs.get(text, sql.ParseExpr); err != nil {
				err = types.Errorf("XX001", "relation %q holds an expression that does not parse: %s: %w", r.Name, text, err)
			}
		}
		if err != nil {
			return err
		}
		if t.parsed != nil {
			*t.parsed = e
		}
	}
	return nil
}

func parseView(r *Relation) (*sql.Select, error) {
	return parsedViews.get(fmt.Sprint(r.Known, r.View), func(string) (*sql.Select, error) { return parseViewAnew(r) })
}

func parseViewAnew(r *Relation) (*sql.Select, error) {
	parsed, err := sql.Parse(r.View)
	if err != nil {
		return nil, types.Errorf("XX001", "view %q does not parse: %w", r.Name, err)
	}
	if len(parsed) == 1 {
		if q, ok := parsed[0].Statement.(*sql.Select); ok {
			for i, t := range tablesOf(q) {
				if i < len(r.Known) {
					t.Known = r.Known[i]
				}
			}
			return q, nil
		}
	}
	return nil, types.Errorf("XX001", "view %q is not a query", r.Name)
}

// KnowColumns notes the columns that the tables of a new view's text have now: those that come
// later are not in it.
func (c *Catalog) KnowColumns(v *Relation) error {
	q, err := parseView(v)
	if err != nil {
		return err
	}
	v.Known = nil
	for _, t := range tablesOf(q) {
		var known []int16
		if len(t.Name) == 2 {
			if r, ok := c.Relation(t.Name[0], t.Name[1]); ok {
				for _, column := range r.Visible() {
					known = append(known, column.Num)
				}
			}
		}
		v.Known = append(v.Known, known)
	}
	return nil
}

func tablesOf(q *sql.Select) []*sql.Table {
	var out []*sql.Table
	sql.Inspect(q, func(n any) bool {
		if t, ok := n.(*sql.Table); ok {
			out = append(out, t)
		}
		return true
	})
	return out
}
