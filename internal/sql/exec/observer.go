package exec

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Observer is told of the rows of some tables that a session updates or deletes.
type Observer interface {
	// Targets returns the tables.
	Targets() []ir.LockTarget
	// Changed takes a row's key, as LockedKey returns it, and the number of the change. Numbers increase. next is the
	// key afterwards, or empty if the row has been deleted or has left its partition.
	Changed(key, next string, number int) error
	// Undo reports that the changes with a number above mark have been rolled back.
	Undo(mark int)
}

// Observe adds an observer.
func (ws *Writers) Observe(o Observer) { ws.observers = append(ws.observers, o) }

// Dismiss removes an observer, if it is there.
func (ws *Writers) Dismiss(o Observer) {
	ws.observers = slices.DeleteFunc(ws.observers, func(other Observer) bool { return other == o })
}

// DismissAll removes all observers.
func (ws *Writers) DismissAll() { ws.observers = nil }

// notify reports a row that w has changed to the observers of its table.
func (ws *Writers) notify(w *writer, old, fresh types.Row) error {
	for _, o := range ws.observers {
		if !slices.ContainsFunc(o.Targets(), func(t ir.LockTarget) bool { return mayShareRows(t.Rel, w.table) }) {
			continue
		}
		key, err := w.keyOf(old)
		if err != nil {
			return err
		}
		var next string
		if fresh != nil {
			if next, err = w.keyOf(fresh); err != nil {
				return err
			}
		}
		if !strings.HasPrefix(next, key[:tableKeyBytes]) {
			next = ""
		}
		ws.changes++
		if err := o.Changed(key, next, ws.changes); err != nil {
			return err
		}
	}
	return nil
}

// LockedKey returns the function that gives, for a row of a query, the key of the row that it has locked in one table.
func LockedKey(ctx context.Context, t ir.LockTarget, env *Env) func(types.Row) (string, error) {
	attrs, sparse := ir.KeyPositions(t.Rel), make(types.Row, len(t.Rel.Columns))
	var router *tupleRouter
	if t.Partitions != nil {
		attrs, router = t.Partitions.IdentityAttrs(), &tupleRouter{env.start(ctx), t.Partitions, map[*ir.Expr][]evaluator{}}
	}
	return func(row types.Row) (string, error) {
		for i, attr := range attrs {
			sparse[attr] = row[t.Key[i]]
		}
		if router == nil {
			return storedKey(t.Rel, sparse), nil
		}
		leaf, err := router.route(sparse)
		if err != nil {
			return "", err
		}
		return storedKey(leaf.Rel, toLeaf(leaf, sparse)), nil
	}
}

// tableKeyBytes is the length of the table's OID, with which a row's key begins.
const tableKeyBytes = 4

// RowID returns the ctid of the row with a key, and NULL for the empty key.
func RowID(key string) types.Value {
	if key == "" {
		return types.Null
	}
	return types.Bytes([]byte(key[tableKeyBytes:]))
}
