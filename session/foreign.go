package session

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Foreign keys are looked after when a statement has ended, by statements of the same
// transaction (foreignsql.go has their texts). So they do the same on a shard and on a
// router, which leaves those to the shards that each of them can look after alone.
//
// What a statement has changed comes in its exec.KeyLog. Actions change rows, too: their
// logs go to the end of the queue, as PostgreSQL queues the triggers of its statements. A
// check asks what is so now, not what has happened, so that one too many does no harm.

// keyWork is the changes of one foreign key's side that are still to be looked after.
type keyWork struct {
	key     *ir.ForeignKey
	side    ir.Side
	changes []exec.KeyChange
}

// workOf gives a log's work: on the parent's side rows that are gone apart from those with
// another key now, since they have actions of their own.
func workOf(log *exec.KeyLog) (out []keyWork) {
	for _, e := range log.Entries {
		if e.Side == ir.ChildSide {
			if len(e.Changes) > 0 {
				out = append(out, keyWork{e.ForeignKey, e.Side, e.Changes})
			}
			continue
		}
		for _, gone := range []bool{true, false} {
			var changes []exec.KeyChange
			for _, c := range e.Changes {
				if (c.New == nil) == gone {
					changes = append(changes, c)
				}
			}
			if len(changes) > 0 {
				out = append(out, keyWork{e.ForeignKey, e.Side, changes})
			}
		}
	}
	return out
}

// watchKeys looks after the foreign keys that a statement concerns, when it has run.
func (s *Session) watchKeys(ctx context.Context, log *exec.KeyLog) error {
	if log == nil || len(log.Entries) == 0 || log.Checked {
		return nil
	}
	if tx, ok := s.tx.tx.(keyEnforcer); ok && s.routines.writers.Tables() == nil { // it would change rows unobserved
		if done, err := tx.EnforceKeys(ctx, log.Entries); done || err != nil {
			return err
		}
	}
	return s.lookAfter(ctx, workOf(log))
}

// keyEnforcer is a Tx for which each statement costs a round trip. It first tries all checks and actions
// together. Unless it is done or fails, that has had no effect.
type keyEnforcer interface {
	EnforceKeys(ctx context.Context, entries []*exec.KeyEntry) (done bool, err error)
}

// lookAfter takes the actions and makes the checks of some work and of what comes of it.
func (s *Session) lookAfter(ctx context.Context, queue []keyWork) error {
	for len(queue) > 0 {
		w := queue[0]
		queue = queue[1:]
		action := w.action()
		switch {
		case action == "" && s.deferred.modes.deferred(w.key.Constraint):
			s.deferred.keys = append(s.deferred.keys, w)
		case action == "" || action == "restrict":
			if err := s.verifyKeys(ctx, w); err != nil {
				return err
			}
		default:
			more, err := s.act(ctx, w, action)
			if err != nil {
				return err
			}
			queue = append(queue, more...)
		}
	}
	return nil
}

// action is what a change of the parent's side leads to; "" for a check alone.
func (w *keyWork) action() string {
	action := w.key.OnUpdate
	switch {
	case w.side == ir.ChildSide:
		return ""
	case w.changes[0].New == nil:
		action = w.key.OnDelete
	}
	if action == "no action" {
		return ""
	}
	return action
}

// keys are those that a check is about: the child's new ones, or those that are gone.
func (w *keyWork) keys() []types.Row {
	out := make([]types.Row, len(w.changes))
	for i, c := range w.changes {
		if out[i] = c.Old; w.side == ir.ChildSide {
			out[i] = c.New
		}
	}
	return out
}

// verifyKeys gives 23503 when a row points to one that is not there. The rows that are
// pointed to stay locked, FOR KEY SHARE.
func (s *Session) verifyKeys(ctx context.Context, w keyWork) error {
	keys := w.keys()
	if w.key.Kind == 'x' {
		return excluder{s}.verify(ctx, w.key, keys)
	}
	if w.key.Unique() {
		return eachGroup(ctx, w.key, keys, func(g keyGroup) error { return s.verifyUnique(ctx, w.key, g, exec.DuplicateKey) })
	}
	if w.side == ir.ParentSide {
		found, err := s.pointing(ctx, w.key, keys)
		if err != nil || found == nil {
			return err
		}
		if w.action() == "restrict" {
			return s.violation(w.key, ir.ParentSide, found)
		}
	}
	missing, err := s.missing(ctx, w.key, keys, exec.FollowsSame)
	if err != nil || len(missing) == 0 {
		return err
	}
	for _, key := range missing {
		found, err := s.pointing(ctx, w.key, []types.Row{key})
		if err != nil {
			return err
		}
		if found != nil {
			return s.violation(w.key, w.side, key)
		}
	}
	return nil
}

// violation is 23503 as PostgreSQL words it, with the key for those who may read it.
func (s *Session) violation(k *ir.ForeignKey, side ir.Side, key types.Row) error {
	what := func(rel *catalog.Relation, columns []int16) string {
		if !s.mayRead(s.catalog(), rel, columns) {
			return "Key"
		}
		return "Key " + keyText(rel, columns, k.Types, key)
	}
	e := types.Errorf("23503", "insert or update on table %q violates foreign key constraint %q", k.Child.Name, k.Name).
		WithDetail("%s is not present in table %q.", what(k.Child, k.Columns), k.Parent.Name)
	if side == ir.ParentSide {
		e = types.Errorf("23503", "update or delete on table %q violates foreign key constraint %q on table %q", k.Parent.Name, k.Name, k.Child.Name).
			WithDetail("%s is still referenced from table %q.", what(k.Parent, k.RefColumns), k.Child.Name)
	}
	e.Schema, e.Table, e.Constraint = k.Child.Schema, k.Child.Name, k.Name
	return e
}

// keyText writes a key as error messages do: (a, b)=(1, 2).
func keyText(rel *catalog.Relation, columns []int16, typs []types.Type, key types.Row) string {
	names, values := []byte("("), []byte("(")
	for i, num := range columns {
		if i > 0 {
			names, values = append(names, ", "...), append(values, ", "...)
		}
		names = append(names, rel.Columns[num-1].Name...)
		values = types.AppendText(values, typs[i], key[i], nil)
	}
	return string(append(append(names, ")="...), append(values, ')')...))
}

// act takes an action: it changes the rows that point to keys which are gone, and gives the
// work that comes of it.
func (s *Session) act(ctx context.Context, w keyWork, action string) ([]keyWork, error) {
	if deletes := action == "cascade" && w.changes[0].New == nil; !deletes || len(w.key.Child.Triggers) > 0 || s.catalog().PartitionsRunCode(w.key.Child) {
		// The checks, defaults and BEFORE triggers of an action run as the table's owner.
		leave, err := actAsOwner(ctx, s, w.key.Child)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	var more []keyWork
	change := func(g keyGroup) error {
		log := &exec.KeyLog{}
		text := actionText(w.key, g, action, w.changes[0].New == nil)
		if g.exchange {
			text = followText(w.key)
		}
		_, err := s.keyStatement(ctx, text, g.of(w.key), exec.FollowsSame, log)
		more = append(more, workOf(log)...)
		return err
	}
	if action == "cascade" && w.changes[0].New != nil {
		if err := change(followGroup(w.key, w.changes)); err != nil {
			return nil, err
		}
	} else if err := eachGroup(ctx, w.key, w.keys(), change); err != nil {
		return nil, err
	}
	if action == "set default" { // which may be the key that is gone
		if err := s.verifyKeys(ctx, w); err != nil {
			return nil, err
		}
	}
	return more, s.nothingUnseen(ctx, w)
}

// nothingUnseen gives 40001 when rows that a REPEATABLE READ transaction does not see point
// to keys that it has removed: they are not its own to change.
func (s *Session) nothingUnseen(ctx context.Context, w keyWork) error {
	if !s.tx.tx.Repeats() {
		return nil
	}
	found, err := s.pointing(ctx, w.key, w.keys())
	if err != nil || found == nil {
		return err
	}
	missing, err := s.missing(ctx, w.key, []types.Row{found}, exec.FollowsNewest)
	if err == nil && len(missing) > 0 {
		err = types.Errorf("40001", "could not serialize access due to concurrent update")
	}
	return err
}

// missing gives those of the keys that no row of the parent has, in their order.
func (s *Session) missing(ctx context.Context, k *ir.ForeignKey, keys []types.Row, follows exec.Follows) ([]types.Row, error) {
	there := make(map[string]struct{}, len(keys))
	err := eachGroup(ctx, k, keys, func(g keyGroup) error {
		rows, err := s.keyStatement(ctx, presentText(k, g), g.of(k), follows, nil)
		for _, row := range rows {
			there[string(exec.KeyID(row))] = struct{}{}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	var out []types.Row
	for _, key := range keys {
		if _, ok := there[string(exec.KeyID(key))]; !ok && key != nil {
			out = append(out, key)
		}
	}
	return out, nil
}

// pointing gives the first of the keys that a row of the child has, nil if none does. It
// sees the newest rows: whoever has written them has had the parent's row locked.
func (s *Session) pointing(ctx context.Context, k *ir.ForeignKey, keys []types.Row) (found types.Row, err error) {
	err = eachGroup(ctx, k, keys, func(g keyGroup) error {
		if found != nil {
			return nil
		}
		rows, err := s.keyStatement(ctx, pointingText(k, g), g.of(k), exec.FollowsNewest, nil)
		if len(rows) > 0 {
			found = rows[0]
		}
		return err
	})
	return found, err
}

// renewKey takes a key as the transaction's definitions have left it since the rows were written;
// false when it is gone.
func (s *Session) renewKey(w *keyWork) (there bool) {
	w.key, there = binder.NewForeignKey(s.catalog(), catalog.ForeignRef{Table: w.key.Child.OID, Constraint: w.key.OID})
	return there
}

// validateKeys holds keys that ALTER TABLE has made, made valid or converted against the rows there
// are, also those that a REPEATABLE READ transaction does not see. Nothing is left to check of a
// unique key then: what waits for the end may have values of a type that its columns no longer are.
func (s *Session) validateKeys(ctx context.Context, refs []catalog.ForeignRef) error {
	for _, ref := range refs {
		k, ok := binder.NewForeignKey(s.catalog(), ref)
		if !ok {
			continue // dropped by the same statement
		}
		if k.OwnsIndex() {
			var err error
			if k.Unique() {
				err = s.verifyUnique(ctx, k, keyGroup{}, exec.DuplicatedKey)
			} else {
				err = excluder{s}.validate(ctx, k)
			}
			if err != nil {
				return err
			}
			s.deferred.dropKeys(func(w keyWork) bool { return w.key.OID == k.OID })
			continue
		}
		if k.Match == "full" {
			rows, err := s.keyStatement(ctx, mixedText(k), keyGroup{}, exec.FollowsNewest, nil)
			if err != nil {
				return err
			}
			if len(rows) > 0 {
				return exec.MixedNulls(k)
			}
		}
		missing, err := s.keyStatement(ctx, orphanText(k), keyGroup{}, exec.FollowsNewest, nil)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return s.violation(k, ir.ChildSide, missing[0])
		}
	}
	return nil
}
