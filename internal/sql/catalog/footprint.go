package catalog

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Footprint names what a definition reads and writes in the catalog. Definitions whose footprints
// do not conflict give the same rows in either order.
type Footprint struct {
	// All conflicts with every other definition.
	All bool `json:"all,omitempty"`
	// Locks maps the keys of databases, names and rows to whether they are held exclusively. Those of
	// databases sort first.
	Locks map[string]bool `json:"locks,omitempty"`
	// OIDs counts the numbers that it draws.
	OIDs int `json:"oids,omitempty"`
}

func databaseLock(number types.OID) string { return fmt.Sprint("database ", number) }

// IsDatabaseLock reports whether a key of a Footprint stands for a whole database.
func IsDatabaseLock(key string) bool { return strings.HasPrefix(key, "database ") }

// nameLock is for relations and types, which share their names. name is qualified.
func nameLock(database types.OID, name string) string {
	return fmt.Sprint("name ", database, " ", name)
}

func functionLock(database types.OID, name string) string {
	return fmt.Sprint("function ", database, " ", name)
}

func rowLock(key string) string { return fmt.Sprintf("row %x", key) }

func (f *Footprint) add(key string, exclusive bool) { f.Locks[key] = f.Locks[key] || exclusive }

// Reads collects what an edit looks up: relations and functions by name or number, whether or not
// they exist, the enumerated types and domains that it finds by name, and the databases whose relations
// it scans. Other objects are protected by their database's lock. A nil *Reads collects nothing.
type Reads struct {
	mu      sync.Mutex
	locks   map[string]bool // nil after Footprint
	scanned []types.OID     // databases
}

// Traced returns the same catalog, which notes lookups in the result until Footprint is called.
func (c *Catalog) Traced() (*Catalog, *Reads) {
	next := *c
	next.within, next.reads = nil, &Reads{locks: map[string]bool{databaseLock(c.number): false}}
	return &next, next.reads
}

func (r *Reads) add(key string, exclusive bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.locks != nil {
		r.locks[key] = r.locks[key] || exclusive
	}
}

func (r *Reads) name(database types.OID, schema, name string) {
	r.add(nameLock(database, sql.Name{schema, name}.String()), false)
}

func (r *Reads) relation(c *Catalog, oid types.OID) {
	if rel, ok := c.relations.get(oid); ok {
		if rel.Kind == KindIndex {
			oid = rel.Parent
		}
		r.add(rowLock(oidKey(relationRow, oid)), false)
	}
}

// scan makes a definition that depends on all relations of a database its only one.
func (r *Reads) scan(c *Catalog) {
	for number := range c.spaces {
		if c.whole || number == c.number {
			r.mu.Lock()
			if r.locks != nil && !slices.Contains(r.scanned, number) {
				r.scanned = append(r.scanned, number)
			}
			r.mu.Unlock()
		}
	}
}

// Footprint ends the trace, and returns what an edit of the traced catalog has read and written.
// rows are those of Rows; filled are the relations whose data the definition works on.
//
// narrow says that the definition concerns others only if they name what it changes, as a DROP does.
// It then needs no database to itself, which two open transactions could not both get.
func (r *Reads) Footprint(e *Edit, rows []Change, filled []types.OID, narrow bool) Footprint {
	r.mu.Lock()
	f := Footprint{Locks: r.locks, OIDs: int(e.drawn[1] - e.drawn[0])}
	r.locks = nil
	for _, number := range r.scanned {
		f.add(databaseLock(number), !narrow)
	}
	r.mu.Unlock()
	base := e.base
	f.All = base.oneShard != e.draft.oneShard || base.systemID != e.draft.systemID
	// Branches and regions replay a database's definitions from one list.
	f.add(databaseLock(base.number), base.database.Branch != nil || base.database.Region != nil)
	for _, oid := range filled {
		f.add(rowLock(oidKey(relationRow, oid)), true)
	}
	for _, change := range rows {
		if key := string(change.Key); key != counterKey && key[0] != statisticsRow {
			f.add(rowLock(key), true)
			before, existed := base.row(key)
			after, exists := e.draft.row(key)
			if existed {
				f.object(before, (!narrow || before.Role != nil) && (!base.Owns(change.Key) || !base.own.made(before)))
			}
			if exists {
				f.object(after, false)
			}
			f.attachment(before.Relation, after.Relation)
		}
	}
	return f
}

// made reports whether a draft's transaction has created a role, schema or domain, which no
// other can be using then.
func (own *ownChanges) made(r row) bool {
	switch {
	case r.Role != nil:
		return own.drawn.Has(r.Role.OID)
	case r.Schema != nil:
		return own.drawn.Has(r.Schema.OID)
	case r.Domain != nil:
		return own.drawn.Has(r.Domain.OID)
	}
	return false
}

// object adds the names of a written row. inUse says that other definitions may be reading the
// object. Only relations and functions are traced, so for any other that takes a wider lock.
func (f *Footprint) object(r row, inUse bool) {
	named := func(database types.OID, name ...string) { f.add(nameLock(database, sql.Name(name).String()), true) }
	within := func(database types.OID, schema string) { f.add(nameLock(database, sql.Name{schema}.String()), false) }
	switch {
	case r.Relation != nil:
		f.relation(r.Relation)
		within(r.Relation.Database, r.Relation.Schema)
	case r.Function != nil:
		f.add(databaseLock(r.Function.Database), false)
		f.add(functionLock(r.Function.Database, r.Function.Name), true)
		within(r.Function.Database, r.Function.Schema)
	case r.Enum != nil:
		f.add(databaseLock(r.Enum.Database), inUse)
		named(r.Enum.Database, r.Enum.Schema, r.Enum.Name)
		within(r.Enum.Database, r.Enum.Schema)
	case r.Domain != nil:
		f.add(databaseLock(r.Domain.Database), inUse)
		named(r.Domain.Database, r.Domain.Schema, r.Domain.Name)
		within(r.Domain.Database, r.Domain.Schema)
	case r.Schema != nil && !r.Schema.System:
		f.add(databaseLock(r.Schema.Database), inUse)
		named(r.Schema.Database, r.Schema.Name)
	case r.Extension != nil:
		f.add(databaseLock(r.Extension.Database), true)
	case r.Database != nil:
		f.add(databaseLock(numberOf(r.Database.OID)), true)
		f.add("global database "+r.Database.Name, true)
	case r.Role != nil && !inUse:
		f.add("global role "+r.Role.Name, true)
	default:
		f.All = true
	}
}

func (f *Footprint) relation(r *Relation) {
	f.add(databaseLock(r.Database), false)
	f.add(nameLock(r.Database, sql.Name{r.Schema, r.Name}.String()), true)
	for _, x := range r.AllIndexes() {
		f.add(nameLock(r.Database, sql.Name{r.Schema, x.Name}.String()), true)
	}
	r.mentioned(func(name string) { f.add(nameLock(r.Database, name), false) }, func(string) {})
	if r.Partition != nil {
		f.add(rowLock(oidKey(relationRow, r.Partition.Parent)), false)
	}
}

// attachment locks the parent of a table that becomes a partition or stops being one, because the
// bounds of all its partitions are checked together. Either state of the table may be nil.
func (f *Footprint) attachment(before, after *Relation) {
	attached := func(r *Relation) bool { return r != nil && r.Partition != nil }
	for _, r := range []*Relation{before, after} {
		if attached(r) && attached(before) != attached(after) {
			f.add(rowLock(oidKey(relationRow, r.Partition.Parent)), true)
		}
	}
}
