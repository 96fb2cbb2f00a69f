package catalog

import (
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/types"
)

// A plan depends on the relations that its binding found, and on every name that it looked up: a new
// relation, type or function of that name may hide or overload what the name meant, even a built-in one.
// Both are listed as numbers, a relation by its OID and a name by its digest. Two equal numbers of different
// things can only make a valid plan look stale.

// anyObject is the dependency of a plan on all definitions of its database.
const anyObject types.OID = 0

// userDefined is among the dependencies of a plan that has looked up the name of a user's routine or type.
const userDefined types.OID = 1

// ReadsDefinitions reports whether a plan with these dependencies reads definitions other than those of its relations.
func ReadsDefinitions(dependencies []types.OID) bool {
	return len(dependencies) > 0 && dependencies[0] <= userDefined
}

// found records that a lookup of a name has found so many of the user's routines or types.
func (d *Dependencies) found(objects int) {
	if objects > 0 {
		d.add(userDefined)
	}
}

// nameDigest ignores the schema, because the search path decides which schema's object a name means.
func nameDigest(name string) types.OID { return types.OID(crc32.ChecksumIEEE([]byte(name))) }

// Dependencies collects what the binding of one statement looks up. A nil *Dependencies collects nothing.
type Dependencies struct {
	ended atomic.Bool // plans keep the catalog, and look up more while they run
	mu    struct {
		sync.Mutex
		list []types.OID
	}
}

// Recording returns the same catalog, which notes lookups in the result until End is called.
// c may be nil.
func (c *Catalog) Recording() (*Catalog, *Dependencies) {
	if c == nil {
		return nil, &Dependencies{}
	}
	both := &struct {
		cat  Catalog
		deps Dependencies
	}{cat: *c}
	both.cat.dependencies, both.cat.within = &both.deps, nil
	return &both.cat, &both.deps
}

// End returns the dependencies, for Spares.
func (d *Dependencies) End() []types.OID {
	d.ended.Store(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	slices.Sort(d.mu.list)
	return slices.Compact(d.mu.list)
}

func (d *Dependencies) add(number types.OID) {
	if d == nil || d.ended.Load() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.mu.list); n == 0 || d.mu.list[n-1] != number {
		d.mu.list = append(d.mu.list, number)
	}
}

// DependOnAll records that the statement being bound asks for objects in a way that Recording cannot
// follow, as to_regclass does. c may be nil.
func (c *Catalog) DependOnAll() {
	if c != nil {
		c.dependencies.add(anyObject)
	}
}

// lookUp records that a name is looked up among the relations or types of a schema.
func (c *Catalog) lookUp(schema, name string) {
	if c.reads != nil {
		c.reads.name(c.number, schema, name)
	}
	c.dependencies.addName(name)
}

func (d *Dependencies) addName(name string) {
	if d != nil {
		d.add(nameDigest(name))
	}
}
