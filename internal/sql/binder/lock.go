package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// locking binds FOR UPDATE and its like: for each locked table the primary key and
// slot become hidden targets.
func (k *block) locking(q *sql.Select, targets []target, grouped bool) ([]*ir.Lock, []target, error) {
	var locks []*ir.Lock
	for _, l := range q.Locking {
		what := "FOR " + strings.ToUpper(l.Strength)
		switch {
		case q.Distinct || len(q.DistinctOn) > 0:
			return nil, nil, types.Errorf("0A000", "%s is not allowed with DISTINCT clause", what)
		case grouped:
			return nil, nil, types.Errorf("0A000", "%s is not allowed with GROUP BY clause or aggregate functions", what)
		case len(k.windows) > 0:
			return nil, nil, types.Errorf("0A000", "%s is not allowed with window functions", what)
		case len(k.sets) > 0:
			return nil, nil, types.Errorf("0A000", "%s is not allowed with set-returning functions in the target list", what)
		}
		lock := &ir.Lock{Strength: l.Strength, Wait: l.Wait, Outer: l.Outer}
		tables, err := k.lockTables(l, what)
		if err != nil {
			return nil, nil, err
		}
		for _, t := range tables {
			var lt ir.LockTarget
			if lt, targets, err = lockTarget(t, partitionsOf(k.b, t.rel), targets); err != nil {
				return nil, nil, err
			}
			lock.Targets = append(lock.Targets, lt)
		}
		if len(lock.Targets) > 0 {
			locks = append(locks, lock)
		}
	}
	if q == k.b.keyed {
		return withTemporaryKeys(q, k.scope.tables, locks, targets)
	}
	return locks, targets, nil
}

// lockTables are the FROM items that a locking clause names, or all tables.
func (k *block) lockTables(l sql.Locking, what string) ([]*scopeTable, error) {
	var out []*scopeTable
	if len(l.Of) == 0 {
		for _, t := range k.scope.tables {
			lockable := t.rel != nil && len(t.system) > 0 && !t.rel.Local() && !t.locked
			if t.nullable && (lockable || t.locked) {
				return nil, errNullableLock(what)
			}
			if lockable {
				out = append(out, t)
			}
		}
		return out, nil
	}
	for _, name := range l.Of {
		t, err := k.scope.table(sql.Name{name})
		if err != nil {
			return nil, err
		}
		if t == nil {
			return nil, types.Errorf("42P01", "relation %q in %s clause not found in FROM clause", name, what)
		}
		if t.nullable {
			return nil, errNullableLock(what)
		}
		if t.locked {
			continue
		}
		if t.rel == nil || len(t.system) == 0 || t.rel.Virtual {
			return nil, types.Errorf("0A000", "%s cannot be applied to %q: it is not a table", what, name)
		}
		if !t.rel.Temp { // nobody else has it
			out = append(out, t)
		}
	}
	return out, nil
}

func lockTarget(t *scopeTable, partitions *ir.Partitions, targets []target) (ir.LockTarget, []target, error) {
	lt := ir.LockTarget{Rel: t.rel, Partitions: partitions}
	hide := func(c scopeCol) int {
		targets = append(targets, target{name: c.name, expr: c.expr, hidden: true})
		return len(targets) - 1
	}
	nums, ok := t.rel.PrimaryKey.Columns()
	if !ok {
		return lt, nil, types.Errorf("XX000", "primary key of %q has an expression", t.rel.Name)
	}
	if partitions != nil {
		nums = nil
		for _, attr := range partitions.IdentityAttrs() {
			nums = append(nums, int16(attr+1))
		}
	}
	first := t.system["helios_slot"].expr.(*ir.Column).Index - len(t.rel.Columns)
	for _, num := range nums {
		c := t.rel.Columns[num-1]
		lt.Key = append(lt.Key, hide(scopeCol{name: c.Name, expr: &ir.Column{Index: first + int(num) - 1, Typ: c.Type, Name: c.Name}}))
	}
	slot := t.system["helios_slot"]
	if slot.asks != nil {
		slot.asks.add("w")
	}
	lt.Slot = hide(slot)
	return lt, targets, nil
}

func errNullableLock(what string) error {
	return types.Errorf("0A000", "%s cannot be applied to the nullable side of an outer join", what)
}

// locksInside are the locking clauses of the block that reach into the subquery or view of
// that name.
func (k *block) locksInside(name string) []sql.Locking {
	var out []sql.Locking
	for _, l := range k.locks {
		if len(l.Of) == 0 || slices.Contains(l.Of, name) {
			out = append(out, sql.Locking{Strength: l.Strength, Wait: l.Wait, Outer: true})
		}
	}
	return out
}

// withLocks gives a query with more locking clauses.
func withLocks(q *sql.Select, locks []sql.Locking) *sql.Select {
	if len(locks) == 0 {
		return q
	}
	out := *q
	out.Locking = slices.Concat(q.Locking, locks)
	return &out
}
