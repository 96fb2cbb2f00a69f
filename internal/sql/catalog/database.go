package catalog

import (
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Database is a namespace of schemas. All databases lie on the same shards and share roles
// and the numbers of objects.
type Database struct {
	OID       types.OID `json:"oid"`
	Name      string    `json:"name"`
	Owner     types.OID `json:"owner"`
	Comment   string    `json:"comment,omitempty"`
	ACL       []Grant   `json:"acl,omitempty"`
	Template  bool      `json:"template,omitempty"`  // whoever may create databases may copy it
	Closed    bool      `json:"closed,omitempty"`    // nobody may connect
	ConnLimit int       `json:"connLimit,omitempty"` // sessions at a time and more by one; 0: any number
	Settings  []Setting `json:"settings,omitempty"`  // of ALTER DATABASE … SET
	Importing string    `json:"importing,omitempty"` // ID of the unfinished restore that keeps it closed
	Branch    *Branch   `json:"branch,omitempty"`
	Region    *Region   `json:"region,omitempty"`

	Publications  []Publication        `json:"publications,omitempty"`
	Subscriptions []Subscription       `json:"subscriptions,omitempty"`
	TextSearch    *tsearch.Definitions `json:"textSearch,omitempty"`
	Collations    []Collation          `json:"collations,omitempty"`
	Locale        Locale               `json:"locale,omitzero"`
	Corrected     []string             `json:"corrected,omitempty"` // tags of predefined collations that have version 2: see PredefinedOrder
}

// Setting is what sessions begin with: those of a role in any database (0) or in one.
type Setting struct {
	Database types.OID `json:"database,omitempty"`
	Name     string    `json:"name"`
	Value    string    `json:"value"`
}

// space is what names mean in one database. The first database has the number 0 here and
// in its objects, the others their own.
type space struct {
	number     types.OID
	database   Database
	names      *tree[qualified, *Relation]
	schemas    map[string]*Schema
	extensions map[string]*Extension
}

func numberOf(database types.OID) types.OID {
	if database == DatabaseOID {
		return 0
	}
	return database
}

func newSpace(number types.OID) *space {
	return &space{
		number: number, names: newTree[qualified, *Relation](compareQualified), schemas: make(map[string]*Schema),
		extensions: make(map[string]*Extension),
	}
}

func (s *space) clone() *space {
	next := *s
	next.names, next.schemas, next.extensions = s.names.clone(), maps.Clone(s.schemas), maps.Clone(s.extensions)
	return &next
}

// described gives the database for its row.
func (s *space) described() *Database {
	if s == nil {
		return nil
	}
	return &s.database
}

// withins holds what In has given for a catalog, so that it gives the same again.
type withins struct {
	first atomic.Pointer[Catalog] // most sessions are in the first database
	sync.Mutex
	databases map[types.OID]*Catalog
}

// Database is the database whose names the catalog answers for.
func (c *Catalog) Database() Database { return c.database }

// Databases gives all databases in order of their OID.
func (c *Catalog) Databases() []*Database {
	all := make(map[types.OID]*Database, len(c.spaces))
	for number, s := range c.spaces {
		all[number] = &s.database
	}
	return sorted(all, func(d *Database) types.OID { return d.OID })
}

// DatabaseByOID finds a database by number.
func (c *Catalog) DatabaseByOID(oid types.OID) (*Database, bool) {
	s, ok := c.spaces[numberOf(oid)]
	return s.described(), ok
}

// FindDatabase finds a database by name or, for connections between nodes, which outlive a
// name, by its Address.
func (c *Catalog) FindDatabase(name string) (*Database, bool) {
	for _, s := range c.spaces {
		if s.database.Name == name {
			return &s.database, true
		}
	}
	if digits, ok := strings.CutPrefix(name, "#"); ok {
		if n, err := strconv.ParseUint(digits, 10, 32); err == nil {
			return c.DatabaseByOID(types.OID(n))
		}
	}
	return nil, false
}

// Address names a database by its number.
func Address(database types.OID) string { return "#" + strconv.FormatUint(uint64(database), 10) }

// In gives the same catalog as one database sees it: names, Relations, Schemas, Extensions
// and Enums are its own. A database that was dropped has only the system's.
func (c *Catalog) In(database types.OID) *Catalog {
	number := numberOf(database)
	if !c.whole && c.number == number {
		return c
	}
	if c.within == nil {
		return c.make(number)
	}
	if first := c.within.first.Load(); first != nil && number == 0 {
		return first
	}
	c.within.Lock()
	defer c.within.Unlock()
	if found := c.within.databases[number]; found != nil {
		return found
	}
	if c.within.databases == nil {
		c.within.databases = make(map[types.OID]*Catalog)
	}
	made := c.make(number)
	c.within.databases[number] = made
	if number == 0 {
		c.within.first.Store(made)
	}
	return made
}

func (c *Catalog) make(number types.OID) *Catalog {
	next := *c
	next.whole = false
	if next.space = c.spaces[number]; next.space == nil {
		next.space = newSpace(number)
		for name, s := range c.spaces[0].schemas {
			if s.System {
				next.schemas[name] = s
			}
		}
	}
	return &next
}

// spaceOf gives a database's names, made at first use.
func (c *Catalog) spaceOf(number types.OID) *space {
	s := c.spaces[number]
	if s == nil {
		s = newSpace(number)
		c.spaces[number] = s
	}
	return s
}

// shareSystemSchemas puts the system schemas, whose rows are the first database's, into the
// chosen databases; nil chooses all.
func (c *Catalog) shareSystemSchemas(chosen map[types.OID]bool) {
	for name, s := range c.spaces[0].schemas {
		if !s.System {
			continue
		}
		for number, d := range c.spaces {
			if number != 0 && (chosen == nil || chosen[number]) {
				d.schemas[name] = s
			}
		}
	}
}

func keyOfDatabase(number types.OID) string {
	if number == 0 {
		return databaseKey
	}
	return oidKey(databaseRow, number)
}

// open gives a database's names to be changed.
func (e *Edit) open(number types.OID) *space {
	if e.own[number] {
		return e.draft.spaces[number]
	}
	e.own[number] = true
	s := e.draft.spaceOf(number).clone()
	e.draft.spaces[number] = s
	if e.draft.number == number {
		e.draft.space = s
	}
	return s
}

// PutDatabase adds a database, or changes name, owner, comment, access list and attributes
// of the one with its number.
func (e *Edit) PutDatabase(d Database) {
	number := numberOf(d.OID)
	_, old := e.draft.spaces[number]
	e.open(number).database = d
	e.changed[keyOfDatabase(number)] = true
	if old {
		return
	}
	for name, s := range e.draft.spaces[0].schemas {
		if s.System {
			e.draft.spaces[number].schemas[name] = s
		}
	}
}

// DropDatabase removes a database with its schemas, extensions and types; its relations are
// the caller's matter.
func (e *Edit) DropDatabase(oid types.OID) {
	e.ClearDatabase(oid)
	delete(e.draft.spaces, numberOf(oid))
	e.changed[keyOfDatabase(numberOf(oid))] = true
}

// ClearDatabase removes a database's schemas, extensions, types and functions. The caller removes
// its relations.
func (e *Edit) ClearDatabase(oid types.OID) {
	e.Within(oid, func() {
		for name, s := range e.draft.schemas {
			if !s.System {
				e.DropSchema(name)
			}
		}
		for name := range e.draft.extensions {
			e.DropExtension(name)
		}
		for _, t := range e.draft.Enums() {
			e.DropEnum(t.OID)
		}
		for _, f := range e.draft.Functions() {
			e.DropFunction(f.OID)
		}
		for _, d := range e.draft.Domains() {
			e.DropDomain(d.OID)
		}
	})
}

// Within makes the edits of f in another database.
func (e *Edit) Within(database types.OID, f func()) {
	back := e.draft.number
	e.draft.space = e.open(numberOf(database))
	f()
	e.draft.space = e.draft.spaces[back]
}
