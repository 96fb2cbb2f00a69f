package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/spillmap"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// lockedRows filters the result of a locking query that is fetched in pieces. PostgreSQL locks a row when it is fetched,
// and skips it if the transaction has updated or deleted it since the query began. Here all rows are locked at the start,
// so lockedRows observes the session's writes to find those.
type lockedRows struct {
	keys    *ir.RowKeys
	keyOf   []func(types.Row) (string, error) // by target
	writers *exec.Writers
	limit   int64 // the value of keys.Count; negative for none

	changed *spillmap.Map // stamped with the number of the change
	files   spillmap.Files
	last    int        // number of the newest change that stands, or above
	undone  []undoSpan // ascending

	current [][]keyVersion // by target: the keys that the row fetched last has had, the present one last

	read    int64
	passed  int64 // the rows left out for keys.Skip
	skipped bool
}

// keyVersion is a row's key since the change with a number. The key is empty once the row is gone.
type keyVersion struct {
	key    string
	number int
}

// undoSpan is the numbers of changes that have been rolled back: those above mark, up to last.
type undoSpan struct{ mark, last int }

// changedKeysBytes is the memory at which the keys of changed rows move to a file.
var changedKeysBytes = threshold.Of[int64]("session.changedKeysBytes", 1<<20, 256, 4<<10)

// mayLockRows reports whether a planned statement is a query that may lock several rows.
func mayLockRows(st *prepared) bool {
	q, ok := st.parsed.Statement.(*sql.Select)
	if !ok || st.entry == nil || st.entry.query == nil {
		return false
	}
	planned := st.entry.query
	return !planned.Brief() && (len(q.Locking) > 0 || !planned.ReadOnly && planned.Target == nil)
}

// withRowKeys returns the statement whose plan also reads the keys of the rows that st locks.
func (st *prepared) withRowKeys() *prepared {
	out := *st
	out.rowKeys, out.fixed, out.entry = true, false, nil
	return &out
}

// observeLocked begins to observe the writes that follow the start of a query. It returns nil if q has no row keys.
func observeLocked(ctx context.Context, q *plan.Query, env *exec.Env, gate *admission.Gate) (*lockedRows, error) {
	keys := plan.RowKeysOf(q)
	if keys == nil {
		return nil, nil
	}
	l := &lockedRows{keys: keys, writers: env.Writers, limit: -1, changed: spillmap.New(exec.RowSize), files: spillmap.Files{Gate: gate}}
	if keys.Count != nil {
		count, err := exec.EvalConst(ctx, keys.Count, env)
		if err != nil {
			return nil, err
		}
		if !count.IsNull() {
			l.limit = count.AsInt()
		}
	}
	for _, t := range keys.Targets {
		l.keyOf = append(l.keyOf, exec.LockedKey(context.WithoutCancel(ctx), t, env))
	}
	l.current = make([][]keyVersion, len(keys.Targets))
	l.writers.Observe(l)
	return l, nil
}

// Targets implements exec.Observer.
func (l *lockedRows) Targets() []ir.LockTarget { return l.keys.Targets }

// Changed implements exec.Observer.
func (l *lockedRows) Changed(key, next string, number int) error {
	for i, versions := range l.current {
		if next != key && len(versions) > 0 && versions[len(versions)-1].key == key {
			l.current[i] = append(versions, keyVersion{next, number})
		}
	}
	if known, err := l.has(key); known || err != nil { // a rollback undoes the earlier change last
		return err
	}
	l.changed.Put(key, spillmap.Entry{Row: types.Row{}, Stamp: uint64(number)})
	if l.last = number; l.changed.Bytes() <= changedKeysBytes {
		return nil
	}
	return l.changed.Spill(&l.files)
}

// Undo implements exec.Observer.
func (l *lockedRows) Undo(mark int) {
	for i, versions := range l.current {
		l.current[i] = slices.DeleteFunc(versions, func(v keyVersion) bool { return v.number > mark })
	}
	if l.last <= mark {
		return
	}
	span := undoSpan{mark, l.last}
	for n := len(l.undone); n > 0 && l.undone[n-1].mark >= mark; n-- {
		span.last, l.undone = max(span.last, l.undone[n-1].last), l.undone[:n-1]
	}
	l.undone, l.last = append(l.undone, span), mark
}

// has reports whether a row has a change that stands.
func (l *lockedRows) has(key string) (bool, error) {
	e, found, err := l.changed.Get(key)
	if !found || err != nil {
		return false, err
	}
	number := int(e.Stamp)
	at, _ := slices.BinarySearchFunc(l.undone, number, func(s undoSpan, number int) int { return s.last - number })
	return at == len(l.undone) || number <= l.undone[at].mark, nil
}

// Fetch takes the query's next row, and returns the client's columns of it unless it is skipped.
func (l *lockedRows) Fetch(row types.Row) (_ types.Row, ok bool, err error) {
	if l.read++; l.read == 1 && l.keys.Offset && l.last > 0 {
		return nil, false, errShifted("OFFSET")
	}
	for i, keyOf := range l.keyOf {
		key, err := keyOf(row)
		if err != nil {
			return nil, false, err
		}
		l.current[i] = append(l.current[i][:0], keyVersion{key: key})
		if changed, err := l.has(key); changed || err != nil {
			l.skipped = true
			return nil, false, err
		}
	}
	if l.passed < l.keys.Skip {
		l.passed++
		return nil, false, nil
	}
	return row[:l.keys.Shown:l.keys.Shown], true, nil
}

// follow returns the present ctid of a table's row that was fetched last, which had id then. l may be nil.
func (l *lockedRows) follow(table types.OID, id types.Value) types.Value {
	for i := 0; l != nil && i < len(l.current); i++ {
		if versions := l.current[i]; l.keys.Targets[i].Rel.OID == table && len(versions) > 1 && types.Compare(exec.RowID(versions[0].key), id) == 0 {
			return exec.RowID(versions[len(versions)-1].key)
		}
	}
	return id
}

// End reports that the query has no more rows. It fails if PostgreSQL would have returned further rows in place of the skipped ones.
func (l *lockedRows) End() error {
	if l.Close(); l.skipped && l.limit >= 0 && l.read >= l.limit {
		return errShifted("LIMIT")
	}
	return nil
}

// Close ends the observation. l may be nil, or closed.
func (l *lockedRows) Close() {
	if l != nil {
		l.writers.Dismiss(l)
		l.files.Close()
	}
}

func errShifted(clause string) error {
	return types.Errorf("0A000", "changing rows that a locking query with %s has yet to return is not supported", clause).
		WithHint("Fetch the rows before you change them, or remove the %s.", clause)
}

// next returns the client's next row; ok is false at the end.
func (po *portal) next(ctx context.Context) (row types.Row, ok bool, err error) {
	for !ok {
		reader := po.rows
		if row, ok, err = reader.next(ctx); err == nil && !ok && po.locks != nil {
			err = po.locks.End()
		}
		if err != nil || !ok {
			return nil, false, err
		}
		if po.cursor != nil {
			reader.busy = true
			row, err = po.cursor.list.compute(ctx, row)
			reader.busy = false
		}
		if err == nil && po.locks != nil {
			row, ok, err = po.locks.Fetch(row)
		}
		if err != nil {
			return nil, false, err
		}
		if !ok && po.rows == nil { // the select list has closed the cursor
			return nil, false, nil
		}
	}
	return row, true, nil
}
