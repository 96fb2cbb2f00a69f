package catalog

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Apply returns the catalog that results from changed rows, under a version. It equals what Load
// makes of all rows, at a cost that depends on the changes alone: the two catalogs share all other
// relations. When an existing type or function changes, the tables that may be compiled with it get a new
// address, because callers cache what they compile from a relation by its address. c must be whole, not one that In
// returned. XX001 reports a damaged row.
func (c *Catalog) Apply(version uint64, changes []Change) (*Catalog, error) {
	e := NewEdit(c)
	if err := e.applyRows(changes); err != nil {
		return nil, err
	}
	keys := make([]string, len(changes))
	var retyped, replaced bool
	for i, change := range changes {
		keys[i] = string(change.Key)
		e.changed[keys[i]] = true
		oid := keyOID(change.Key)
		switch kind := change.Key[0]; {
		case change.Value == nil: // whatever depended on it has changed too
		case kind == enumRow && c.enums.byOID.has(oid), kind == domainRow && c.domains.byOID.has(oid):
			retyped = true
		case kind == functionRow && c.functions.byOID.has(oid):
			replaced = true
		}
	}
	if retyped {
		e.copyCompiled(compiledWithTypes)
	} else if replaced {
		e.copyCompiled(compiledWithFunctions)
	}
	next := e.Finish(version)
	if version < c.version { // a history leads only forward
		next.history = newHistory()
		return next, nil
	}
	next.history = c.history.after(keys)
	next.history.before = c.version
	for _, key := range keys {
		next.history.effects = append(next.history.effects, effectOf(key, c, next))
	}
	return next, nil
}

// applyRows puts changed rows into the edit's catalog.
func (e *Edit) applyRows(changes []Change) error {
	for _, change := range changes { // all removals first: a name may pass from one row to another
		if err := e.forgetRow(change.Key); err != nil {
			return err
		}
	}
	for _, change := range changes {
		if err := e.applyRow(change); err != nil {
			return err
		}
	}
	for _, change := range changes {
		if oid := keyOID(change.Key); change.Key[0] == databaseRow && change.Value == nil && oid != 0 {
			delete(e.draft.spaces, oid)
		}
	}
	if len(e.own) > 1 {
		e.draft.shareSystemSchemas(e.own)
	}
	return nil
}

// keyOID returns the number in the key of a row, 0 if it has none.
func keyOID(key []byte) types.OID {
	if len(key) != 5 {
		return 0
	}
	return types.OID(binary.BigEndian.Uint32(key[1:]))
}

// forgetRow removes the object that a row describes, if there is one.
func (e *Edit) forgetRow(key []byte) error {
	if len(key) == 0 {
		return types.Errorf("XX001", "a catalog row has no key")
	}
	c, oid := e.draft, keyOID(key)
	switch key[0] {
	case relationRow:
		if r, ok := c.relations.get(oid); ok {
			e.open(r.Database)
			c.remove(r)
		}
	case statisticsRow:
		c.setStatistics(oid, nil)
	case roleRow:
		maps.DeleteFunc(c.roles, func(_ string, r *Role) bool { return r.OID == oid })
	case enumRow:
		c.enums.remove(oid)
	case functionRow:
		c.functions.remove(oid)
	case domainRow:
		c.domains.remove(oid)
	case schemaRow, extensionRow, databaseRow:
		for number := range c.spaces { // a system schema is in all of them
			s := e.open(number)
			maps.DeleteFunc(s.schemas, func(_ string, x *Schema) bool { return key[0] == schemaRow && x.OID == oid })
			maps.DeleteFunc(s.extensions, func(_ string, x *Extension) bool { return key[0] == extensionRow && x.OID == oid })
		}
	}
	return nil
}

// applyRow adds the object of a row after forgetRow has seen its key.
func (e *Edit) applyRow(change Change) error {
	if change.Value == nil {
		return nil
	}
	r, err := parseRow(change.Key, change.Value)
	switch {
	case err != nil:
		return err
	case r.Relation != nil:
		e.open(r.Relation.Database)
	case r.Database != nil:
		e.open(numberOf(r.Database.OID))
	}
	return e.draft.addRow(change.Key, r)
}

// copyCompiled gives a new address to the tables whose keys or stored values depend on more than their own rows.
// Their indexes and search keys stay as they are.
func (e *Edit) copyCompiled(with property) {
	for _, r := range e.draft.find(searchKey{property: with}) {
		same := *r
		e.draft.relations.put(r.OID, &same)
		e.open(r.Database).names.put(qualified{r.Schema, r.Name}, &same)
	}
}

func (r *Relation) dependsOnCode() bool {
	for i := range r.Columns {
		if c := &r.Columns[i]; c.Missing != "" || c.Type.OID >= types.FirstUserOID {
			return true
		}
	}
	return slices.ContainsFunc(r.Indexes, func(x *Index) bool {
		return x.Where != "" || slices.ContainsFunc(x.Keys, func(k IndexKey) bool { return k.Expr != "" })
	})
}

// Revision identifies the state of a catalog in one process, statistics included. It is drawn at
// random, so that no other process has the same.
type Revision uint64

// history holds the revisions that led to a catalog through Apply, the oldest first. A catalog that
// was made in another way has only its own; a draft has none.
type history struct {
	revision Revision
	previous *history
	keys     []string // of the rows that differ from previous
	depth    int      // of the list from here
	before   uint64   // the version of previous
	effects  []effect // of the rows
}

// historyKept is the number of revisions that Changes reaches back at least.
const historyKept = 512

func newHistory() *history { return (*history)(nil).after(nil) }

// after returns the history with one more revision. It cuts the list to half when that has grown to
// twice historyKept.
func (h *history) after(keys []string) *history {
	next := &history{revision: Revision(1 + rand.Uint64N(1<<63)), previous: h, keys: keys, depth: 1}
	if h == nil {
		return next
	}
	if h.depth >= 2*historyKept {
		next.previous = h.newest(historyKept)
	}
	next.depth = next.previous.depth + 1
	return next
}

// newest copies the first n revisions of the list.
func (h *history) newest(n int) *history {
	if n == 0 {
		return nil
	}
	c := *h
	c.previous, c.depth = h.previous.newest(n-1), n
	return &c
}

// Delta leads from one revision of a catalog to a later one, on its way from a shard to a router.
type Delta struct {
	From Revision // 0: none of the router's revisions is known, so it has to read all rows
	To   Revision
	Stored
}

// deltaBytesMax bounds the rows of a Delta, which travels as one value.
const deltaBytesMax = 16 << 20

// Changes returns the rows that changed since the newest of the known revisions, for Apply.
func (c *Catalog) Changes(known []Revision) (Delta, error) {
	if c.history == nil {
		return Delta{}, nil
	}
	none := Delta{To: c.history.revision, Stored: Stored{Version: c.version}}
	var keys []string
	h := c.history
	for ; h != nil && !slices.Contains(known, h.revision); h = h.previous {
		keys = append(keys, h.keys...)
	}
	if h == nil {
		return none, nil
	}
	delta, size := none, 0
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		value, err := c.encodeRow(key)
		if size += len(value); err != nil || size > deltaBytesMax {
			return none, err
		}
		delta.Rows = append(delta.Rows, Change{Key: []byte(key), Value: value})
	}
	delta.From = h.revision
	return delta, nil
}
