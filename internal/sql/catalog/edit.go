package catalog

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Edit is the next catalog in the making. It is for one goroutine. Numbers it draws
// depend on the catalog and the order of calls alone, so the same edit of the same
// catalog gives the same rows on every shard.
//
// What is handed to an Edit belongs to the catalog and must not be changed any more.
type Edit struct {
	base    *Catalog
	draft   *Catalog
	changed map[string]bool    // keys of rows that may differ
	own     map[types.OID]bool // databases whose objects are the draft's own copy
	drawn   OIDRange
	// compared keeps what Rows has found for a relation, because each layer of a definition asks for the rows.
	compared map[*Relation]comparedRow
}

// comparedRow is the value of a row in an edit, and whether its base has another.
type comparedRow struct {
	value   []byte
	differs bool
}

// Change is one catalog row to write; Value nil deletes it.
type Change struct {
	Key, Value []byte
}

// NewEdit starts an edit of a catalog, which stays as it is.
func NewEdit(c *Catalog) *Edit {
	draft := *c
	draft.within, draft.history, draft.cursor = nil, nil, 0
	draft.relations, draft.search = c.relations.clone(), c.search.clone()
	draft.roles = maps.Clone(c.roles)
	draft.enums = c.enums.clone()
	draft.domains = c.domains.clone()
	draft.functions = c.functions.clone()
	draft.statistics = c.statistics.clone()
	draft.spaces = maps.Clone(c.spaces)
	e := &Edit{base: c, draft: &draft, changed: make(map[string]bool), own: make(map[types.OID]bool)}
	e.open(c.number)
	return e
}

// Catalog is the catalog as edited so far; later calls change what it shows.
func (e *Edit) Catalog() *Catalog { return e.draft }

// Finish gives the edited catalog under its version. The edit must not go on afterwards;
// Rows may still be asked.
func (e *Edit) Finish(version uint64) *Catalog {
	next := *e.draft
	next.version, next.within, next.own, next.reads = version, &withins{}, nil, nil
	for key := range e.changed {
		next.registerType(key)
	}
	if next.loaded && version > e.base.version { // the registry may still have the types of the lost version
		next.registerEnums()
		next.registerComposites()
		next.loaded = false
	}
	return &next
}

// oidLimit is the first of the OIDs that package types reserves for user-defined types.
const oidLimit = 1 << 28

// NextOID draws the number of a new object. Rows refuses an edit that has drawn oidLimit.
func (e *Edit) NextOID() types.OID {
	oid := cmp.Or(e.drawn[1], e.base.cursor, e.draft.nextOID)
	e.drawn = OIDRange{cmp.Or(e.drawn[0], oid), oid + 1}
	e.draft.nextOID = max(e.draft.nextOID, oid+1)
	e.changed[counterKey] = true
	return oid
}

// SetOneShard says whether one shard has all rows.
func (e *Edit) SetOneShard(one bool) {
	e.draft.oneShard = one
	e.changed[counterKey] = true
}

// SetSystemID stores the cluster's identity.
func (e *Edit) SetSystemID(id string) {
	e.draft.systemID = id
	e.changed[counterKey] = true
}

// AddRelation adds a relation: 42P07 if its name or that of one of its indexes is
// taken, XX001 if one of its SQL texts does not parse.
func (e *Edit) AddRelation(r *Relation) error {
	if _, ok := e.draft.ByOID(r.OID); ok {
		return types.Errorf("XX000", "relation number %d is taken", r.OID)
	}
	r.Database = e.draft.number
	if err := e.draft.put(r); err != nil {
		return err
	}
	e.changed[oidKey(relationRow, r.OID)] = true
	return nil
}

// ReplaceRelation puts a changed relation in the place of the one with its number, with
// the errors of AddRelation.
func (e *Edit) ReplaceRelation(r *Relation) error {
	old, ok := e.draft.relations.get(r.OID)
	if !ok {
		return types.Errorf("XX000", "relation number %d does not exist", r.OID)
	}
	e.open(old.Database)
	r.Database = old.Database
	e.draft.remove(old)
	if err := e.draft.put(r); err != nil {
		if restore := e.draft.enter(old); restore != nil { // not parsed again: sessions read it
			return restore
		}
		return err
	}
	e.changed[oidKey(relationRow, r.OID)] = true
	return nil
}

// DropRelation removes a relation with its indexes. What depends on it is the caller's matter.
func (e *Edit) DropRelation(oid types.OID) {
	if r, ok := e.draft.relations.get(oid); ok {
		e.open(r.Database)
		e.draft.remove(r)
		e.changed[oidKey(relationRow, oid)] = true
		e.DropStatistics(oid)
	}
}

// PutSchema adds a schema, or replaces the one with its number or name. A system schema is
// that of all databases.
func (e *Edit) PutSchema(s *Schema) {
	if s.System {
		for number := range e.draft.spaces {
			e.open(number).schemas[s.Name] = s
		}
		e.changed[oidKey(schemaRow, s.OID)] = true
		return
	}
	for name, old := range e.draft.schemas {
		if old.OID == s.OID || name == s.Name {
			e.DropSchema(name)
		}
	}
	s.Database = e.draft.number
	e.draft.schemas[s.Name] = s
	e.changed[oidKey(schemaRow, s.OID)] = true
}

// DropSchema removes a schema; its relations are the caller's matter.
func (e *Edit) DropSchema(name string) {
	if s, ok := e.draft.schemas[name]; ok {
		delete(e.draft.schemas, name)
		e.changed[oidKey(schemaRow, s.OID)] = true
	}
}

// PutRole adds a role, or replaces the one with its number or name.
func (e *Edit) PutRole(r *Role) {
	for name, old := range e.draft.roles {
		if old.OID == r.OID || name == r.Name {
			e.DropRole(name)
		}
	}
	e.draft.roles[r.Name] = r
	e.changed[oidKey(roleRow, r.OID)] = true
}

// DropRole removes a role; what it owns is the caller's matter.
func (e *Edit) DropRole(name string) {
	if r, ok := e.draft.roles[name]; ok {
		delete(e.draft.roles, name)
		e.changed[oidKey(roleRow, r.OID)] = true
	}
}

// PutExtension adds an extension or replaces the one of its name.
func (e *Edit) PutExtension(x *Extension) {
	e.DropExtension(x.Name)
	x.Database = e.draft.number
	e.draft.extensions[x.Name] = x
	e.changed[oidKey(extensionRow, x.OID)] = true
}

// DropExtension removes an extension.
func (e *Edit) DropExtension(name string) {
	if x, ok := e.draft.extensions[name]; ok {
		delete(e.draft.extensions, name)
		e.changed[oidKey(extensionRow, x.OID)] = true
	}
}

// PutEnum adds an enumerated type, or replaces the one with its number. A new one is
// registered at once, a changed one when its catalog is finished or loaded; see types.Labels.
func (e *Edit) PutEnum(t *Enum) {
	if !e.draft.enums.byOID.has(t.OID) {
		t.Database = e.draft.number
		types.RegisterEnum(&t.Enum, 0)
	}
	e.draft.enums.put(t)
	e.changed[oidKey(enumRow, t.OID)] = true
}

// DropEnum removes an enumerated type; what uses it is the caller's matter.
func (e *Edit) DropEnum(oid types.OID) {
	e.draft.enums.remove(oid)
	e.changed[oidKey(enumRow, oid)] = true
}

// Relations returns the relations that the edit has added or replaced, in order of OID. Indexes
// are not listed apart from their tables.
func (e *Edit) Relations() []*Relation {
	var out []*Relation
	for _, key := range slices.Sorted(maps.Keys(e.changed)) {
		if r, ok := e.draft.relations.get(keyOID([]byte(key))); ok && key[0] == relationRow {
			out = append(out, r)
		}
	}
	return out
}

// Rows gives exactly the rows that differ from the catalog the edit began with, in
// order of their keys.
func (e *Edit) Rows() ([]Change, error) {
	if e.drawn[1] > oidLimit {
		return nil, types.Errorf("54000", "the cluster has used up its OIDs").WithHint("Restore a backup into a new cluster.")
	}
	var out []Change
	for _, key := range slices.Sorted(maps.Keys(e.changed)) {
		row, err := e.compare(key)
		if err != nil {
			return nil, err
		}
		if row.differs {
			out = append(out, Change{Key: []byte(key), Value: row.value})
		}
	}
	return out, nil
}

func (e *Edit) compare(key string) (comparedRow, error) {
	now, _ := e.draft.row(key)
	if known, ok := e.compared[now.Relation]; ok {
		return known, nil
	}
	before, err := e.base.encodeRow(key)
	if err != nil {
		return comparedRow{}, err
	}
	after, err := e.draft.encodeRow(key)
	row := comparedRow{after, !bytes.Equal(before, after)}
	if err == nil && now.Relation != nil {
		if e.compared == nil {
			e.compared = map[*Relation]comparedRow{}
		}
		e.compared[now.Relation] = row
	}
	return row, err
}
