package exec

import (
	"bytes"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// KeyLog collects what a statement's changes have to do with foreign keys, for whoever
// looks after them when it has ended.
type KeyLog struct {
	// Routed counts the rows that went to the leaves of partitioned tables.
	Routed  map[LeafWrite]int64
	Entries []*KeyEntry
	// Checked says that the source has found and locked the parents of all entries, together with its write.
	Checked bool
	// Keep says that the statement runs in several parts, as COPY does.
	Keep bool
	// Added are foreign keys that a definition has made, which the rows there are must keep.
	Added []ir.ForeignRef
	// Online are indexes that a definition leaves to be filled once it is committed, while
	// others write.
	Online []types.OID

	// Events are the AFTER ROW triggers to fire, in order.
	Events      []RowEvent
	transitions []*Transition
	byWatch     map[watchKey]*KeyEntry
}

// KeyEntry is what happened to the keys of one foreign key.
type KeyEntry struct {
	*ir.ForeignKey
	Side    ir.Side
	Changes []KeyChange

	seen map[string]struct{}
}

// KeyChange is a key, in the foreign key's types. On the parent's side Old is gone, and New
// has come in its place unless the row was deleted; on the child's side New has come.
type KeyChange struct{ Old, New types.Row }

type watchKey struct {
	constraint types.OID
	side       ir.Side
}

// reset forgets what a run that is repeated has done.
func (l *KeyLog) reset() {
	if l != nil && !l.Keep {
		l.Routed, l.Entries, l.byWatch, l.Events, l.transitions, l.Checked = nil, nil, nil, nil, nil, false
	}
}

// entry finds the collection of a foreign key's side, in the order in which they are asked for.
func (l *KeyLog) entry(w *ir.Watch) *KeyEntry {
	key := watchKey{w.OID, w.Side}
	e := l.byWatch[key]
	if e == nil {
		e = &KeyEntry{ForeignKey: w.ForeignKey, Side: w.Side, seen: make(map[string]struct{})}
		if l.byWatch == nil {
			l.byWatch = make(map[watchKey]*KeyEntry)
		}
		l.byWatch[key] = e
		l.Entries = append(l.Entries, e)
	}
	return e
}

// watcher notes changes of rows in the statement's log.
type watcher struct {
	env      *Env
	keys     []watchedKey
	triggers *rowTriggers
}

type watchedKey struct {
	*ir.Watch
	entry *KeyEntry
	exprs []evaluator
}

// watcher makes the notes for a writing node; nil when there is nothing to note, or nobody
// who reads it.
func (env *Env) watcher(list []*ir.Watch, triggers *rowTriggers) (*watcher, error) {
	if env.Log == nil || len(list) == 0 && triggers == nil {
		return nil, nil
	}
	w := &watcher{env: env, triggers: triggers}
	for _, watch := range list {
		k := watchedKey{Watch: watch, entry: env.Log.entry(watch)}
		var err error
		if k.exprs, err = env.compileAll(watch.Key); err != nil {
			return nil, err
		}
		w.keys = append(w.keys, k)
	}
	return w, nil
}

// NewKeys returns the entries that some rows of an INSERT will add to the log.
func (env *Env) NewKeys(n *ir.Insert, rows []types.Row) ([]*KeyEntry, error) {
	ahead := *env
	ahead.Log = &KeyLog{}
	w, err := ahead.watcher(n.Watches, nil)
	for i := 0; i < len(rows) && err == nil; i++ {
		err = w.changed(nil, rows[i])
	}
	return ahead.Log.Entries, err
}

// MissingParent is the error of a source that checks a foreign key together with its write. The session
// words it, because only the session knows whether the user may see the key.
type MissingParent struct {
	*ir.ForeignKey
	Key types.Row
}

func (m *MissingParent) Error() string { return m.Unwrap().Error() }

func (m *MissingParent) Unwrap() error {
	return types.Errorf("23503", "insert or update on table %q violates foreign key constraint %q", m.Child.Name, m.Name)
}

// changed notes that old has become fresh; nil for a row that was not there, or is not any
// more. 23503 for a key that MATCH FULL does not allow.
func (w *watcher) changed(old, fresh types.Row) error {
	if w == nil {
		return nil
	}
	for i := range w.keys {
		if err := w.keys[i].changed(w.env, old, fresh); err != nil {
			return err
		}
	}
	return w.triggers.after(old, fresh)
}

func (k *watchedKey) changed(env *Env, old, fresh types.Row) error {
	before, err := k.key(env, old)
	if err != nil {
		return err
	}
	after, err := k.key(env, fresh)
	if err != nil || before != nil && after != nil && k.stays(before, after) {
		return err
	}
	c := KeyChange{Old: before, New: after}
	gone := before
	if k.Side == ir.ChildSide {
		if gone = after; gone == nil {
			return nil
		}
		if counts, err := k.counts(after); err != nil || !counts {
			return err
		}
		c.Old = nil
	} else if gone == nil || hasNull(gone) { // nothing points to it
		return nil
	}
	id := string(KeyID(gone))
	if _, twice := k.entry.seen[id]; twice && k.Side == ir.ChildSide {
		return nil
	}
	k.entry.seen[id] = struct{}{}
	k.entry.Changes = append(k.entry.Changes, c)
	return env.grow(rowSize(gone) + int64(len(id)))
}

// stays reports whether an update leaves a key as it is. As in PostgreSQL, a parent's action also follows a change to an
// equal value that prints differently, such as 1.0 to 1.00.
func (k *watchedKey) stays(before, after types.Row) bool {
	if !sameKey(before, after) {
		return false
	}
	acts := k.Side == ir.ParentSide && k.OnUpdate != "" && k.OnUpdate != "no action"
	return !acts || bytes.Equal(types.AppendRow(nil, k.Types, before), types.AppendRow(nil, k.Types, after))
}

func (k *watchedKey) key(env *Env, row types.Row) (types.Row, error) {
	if row == nil {
		return nil, nil
	}
	return evalRow(env, k.exprs, row)
}

// counts tells whether a key must point to a row: not when part of it is NULL.
func (k *watchedKey) counts(key types.Row) (bool, error) {
	nulls := 0
	for _, v := range key {
		if v.IsNull() {
			nulls++
		}
	}
	if nulls == 0 || nulls == len(key) || k.Match != "full" {
		return nulls == 0 || k.NullsEqual, nil
	}
	return false, MixedNulls(k.ForeignKey)
}

// MixedNulls is 23503 for a key that is NULL in part, which MATCH FULL does not allow.
func MixedNulls(k *ir.ForeignKey) error {
	e := types.Errorf("23503", "insert or update on table %q violates foreign key constraint %q", k.Child.Name, k.Name).
		WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
	e.Schema, e.Table, e.Constraint = k.Child.Schema, k.Child.Name, k.Name
	return e
}

// KeyID is equal for equal keys, and for no others.
func KeyID(key types.Row) []byte {
	var id []byte
	for _, v := range key {
		id = types.AppendKey(id, v, false, false)
	}
	return id
}

func sameKey(a, b types.Row) bool { return string(KeyID(a)) == string(KeyID(b)) }
