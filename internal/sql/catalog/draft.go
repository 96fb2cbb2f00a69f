package catalog

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// A draft is a committed catalog, its base, with the changes of one open transaction. Transactions
// with disjoint footprints have drafts at the same time, so a draft can be rebased onto a newer
// catalog, and the numbers of objects do not commit in ascending order.

// OIDRange is the numbers from the first to before the second.
type OIDRange [2]types.OID

// Has reports whether a number is in the range.
func (r OIDRange) Has(oid types.OID) bool { return r[0] <= oid && oid < r[1] }

// OIDRanges is a set of numbers.
type OIDRanges []OIDRange

// Has reports whether a number is in the set.
func (s OIDRanges) Has(oid types.OID) bool {
	return slices.ContainsFunc(s, func(r OIDRange) bool { return r.Has(oid) })
}

// With returns the set with a further range. It leaves s as it is.
func (s OIDRanges) With(r OIDRange) OIDRanges {
	last := len(s) - 1
	switch {
	case r[0] == r[1]:
		return s
	case last >= 0 && s[last][1] == r[0]:
		return append(s[:last:last], OIDRange{s[last][0], r[1]})
	}
	return append(slices.Clip(s), r)
}

// ownChanges is what a transaction has done to its draft. It is immutable.
type ownChanges struct {
	origin uint64                  // the version of the first base
	keys   *tree[string, struct{}] // of the rows, except the counter
	drawn  OIDRanges
}

// Given reports whether a number is spent: no object that commits later can have it.
func (c *Catalog) Given(oid types.OID) bool { return oid < c.nextOID && !c.pending.Has(oid) }

// Drawing returns the catalog for an edit whose new objects get the numbers from first on, which
// the transaction has reserved.
func (c *Catalog) Drawing(first types.OID) *Catalog {
	next := *c
	next.cursor, next.pending, next.within = first, nil, nil
	return &next
}

// Drawn returns the numbers that the edit has drawn.
func (e *Edit) Drawn() OIDRange { return e.drawn }

// IsCounter reports whether a key is that of the row with the next number.
func IsCounter(key []byte) bool { return string(key) == counterKey }

// Draft returns the edited catalog as a draft. rows are those of Rows.
func (e *Edit) Draft(rows []Change) *Catalog {
	own := ownChanges{origin: e.base.version, keys: newTree[string, struct{}](strings.Compare)}
	if before := e.base.own; before != nil {
		own = ownChanges{before.origin, before.keys.clone(), before.drawn}
	}
	for _, row := range rows {
		if !IsCounter(row.Key) {
			own.keys.put(string(row.Key), struct{}{})
		}
	}
	own.drawn = own.drawn.With(e.drawn)
	next := *e.draft
	next.own, next.reads = &own, nil
	return &next
}

// Edited reports whether the catalog is a draft with changes.
func (c *Catalog) Edited() bool { return c.own != nil }

// Owns reports whether a draft's transaction has written the row with this key.
func (c *Catalog) Owns(key []byte) bool { return c.own != nil && c.own.keys.has(string(key)) }

// Rebase returns the draft on another base, which must be whole. It takes time in proportion to the
// draft's own rows.
func (c *Catalog) Rebase(base *Catalog) (*Catalog, error) {
	if c.own == nil {
		return base.In(c.database.OID), nil
	}
	var changes []Change
	for key := range c.own.keys.all() {
		value, err := c.encodeRow(key)
		if err != nil {
			return nil, err
		}
		changes = append(changes, Change{Key: []byte(key), Value: value})
	}
	e := NewEdit(base)
	if err := e.applyRows(changes); err != nil {
		return nil, err
	}
	next := e.draft.make(c.number)
	next.own, next.nextOID, next.pending, next.within = c.own, max(base.nextOID, c.nextOID), nil, &withins{}
	return next, nil
}

// Passed returns the numbers that others may have drawn, and that become spent when a draft commits
// on its base unless Seal lists them as pending.
func (c *Catalog) Passed(base *Catalog) iter.Seq[types.OID] {
	return func(yield func(types.OID) bool) {
		for _, r := range base.pending.With(OIDRange{base.nextOID, c.nextOID}) {
			for oid := r[0]; oid < r[1]; oid++ {
				if !c.own.drawn.Has(oid) && !yield(oid) {
					return
				}
			}
		}
	}
}

// Seal returns the rows that a draft must still write to commit on its base: the counter, and the
// tables whose colocation groups change. pending are the numbers that open transactions have.
func (c *Catalog) Seal(base *Catalog, pending OIDRanges) ([]Change, error) {
	e := NewEdit(c)
	if c.own.origin != base.version {
		if err := e.regroup(); err != nil {
			return nil, err
		}
	}
	rows, err := e.Rows()
	if err != nil {
		return nil, err
	}
	e.draft.pending = pending
	before, err := base.encodeRow(counterKey)
	if err != nil {
		return nil, err
	}
	after, err := e.draft.encodeRow(counterKey)
	if !bytes.Equal(before, after) {
		rows = append(rows, Change{Key: []byte(counterKey), Value: after})
	}
	return rows, err
}

// regroup settles the colocation groups that the draft has founded, since a concurrent transaction
// may have founded one for the same key types, or used the same number for others.
func (e *Edit) regroup() error {
	type group struct {
		database types.OID
		id       uint32
		class    string
	}
	settled := map[group]uint32{}
	for key := range e.base.own.keys.all() {
		r, ok := e.draft.relations.get(keyOID([]byte(key)))
		if !ok || key[0] != relationRow || r.Placement.Strategy != Hash {
			continue
		}
		g := group{r.Database, r.Placement.ColocationID, fmt.Sprint(r.KeyClass(), r.Placement.Alone)}
		if settled[g] == 0 {
			settled[g] = e.draft.make(r.Database).settledGroup(r)
		}
		if settled[g] != g.id {
			next := r.Clone()
			next.Placement.ColocationID = settled[g]
			if err := e.ReplaceRelation(next); err != nil {
				return err
			}
		}
	}
	return nil
}

// settledGroup returns the group in which a draft's own table commits.
func (c *Catalog) settledGroup(r *Relation) uint32 {
	class := r.KeyClass()
	member := c.firstCommitted(searchKey{property: inGroup, database: c.number, number: r.Placement.ColocationID})
	if member != nil && member.Placement.Alone == r.Placement.Alone && slices.Equal(member.KeyClass(), class) {
		return r.Placement.ColocationID
	}
	if other := c.firstCommitted(searchKey{property: inSharedGroup, database: c.number, text: fmt.Sprint(class)}); other != nil && !r.Placement.Alone {
		return other.Placement.ColocationID
	}
	if member == nil {
		return r.Placement.ColocationID
	}
	_, highest := c.ColocationGroups(r)
	return highest + 1
}

// firstCommitted returns the first relation with a search key that the draft has not written. Number
// 0 matches any.
func (c *Catalog) firstCommitted(key searchKey) *Relation {
	for k := range c.search.from(key) {
		if k.property != key.property || k.database != key.database || k.text != key.text || key.number != 0 && k.number != key.number {
			break
		}
		if r, ok := c.relations.get(k.relation); ok && !c.Owns(RelationKey(r.OID)) {
			return r
		}
	}
	return nil
}
