package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// Lock is a lock that somebody holds or waits for: a row of pg_locks.
type Lock struct {
	Relation    types.OID    // of a table's lock, else 0
	Advisory    *AdvisoryKey // of an advisory lock
	Transaction uint64       // of a row's lock: whose transaction it is; a waiter waits for its end
	Owner       uint64       // the transaction that holds or waits
	PID         uint32       // 0: not known here
	Mode        string
	Granted     bool
	Since       time.Time // of a wait
}

// TurnMode is the Mode of an entry that is no lock: a shard reports with it that a statement waits for its tenant's turn.
const TurnMode = "Turn"

// awaited reports whether the entry is a wait for a lock.
func (l *Lock) awaited() bool { return !l.Granted && l.Mode != TurnMode }

// LockLister is an Engine that tells the locks of each of its shards.
type LockLister interface {
	Locks(ctx context.Context) ([][]Lock, error)
}

// Text is the form in which a shard tells a router of a lock; name is how the router knows the
// one who holds it or waits.
func (l *Lock) Text(name string) string {
	key, since := "-", int64(0)
	if l.Advisory != nil {
		key = l.Advisory.String()
	}
	if !l.Since.IsZero() {
		since = l.Since.UnixMilli()
	}
	return fmt.Sprintf("%s %d %s %d %d %s %t %d %d\n", name, l.Relation, key, l.Transaction, l.Owner, l.Mode, l.Granted, since, l.PID)
}

// ParseLock reads what Text gives.
func ParseLock(line string) (name string, l Lock, err error) {
	var key string
	var since int64
	if _, err := fmt.Sscan(line, &name, &l.Relation, &key, &l.Transaction, &l.Owner, &l.Mode, &l.Granted, &since, &l.PID); err != nil {
		return "", l, types.Errorf("XX000", "a shard gave %q as a lock: %w", line, err)
	}
	if key != "-" {
		k, err := ParseAdvisoryKey(key)
		if err != nil {
			return "", l, err
		}
		l.Advisory = &k
	}
	if since != 0 {
		l.Since = time.UnixMilli(since)
	}
	return name, l, nil
}

// kind is the lock's type in pg_locks.
func (l *Lock) kind() string {
	switch {
	case l.Relation != 0:
		return "relation"
	case l.Advisory != nil:
		return "advisory"
	}
	return "transactionid"
}

// blocks tells whether a lock keeps a waiter from its own, on the same shard. For a table that is also
// one that is ahead in the queue.
func (l *Lock) blocks(waiter *Lock) bool {
	ahead := waiter.Relation != 0 && l.Since.Before(waiter.Since)
	if !l.Granted && !ahead || waiter.Granted || l.Owner == waiter.Owner {
		return false
	}
	switch {
	case waiter.Relation != 0:
		held, _ := tablelock.Parse(l.Mode)
		wanted, _ := tablelock.Parse(waiter.Mode)
		return l.Relation == waiter.Relation && held.Conflicts().Has(wanted)
	case waiter.Advisory != nil:
		return l.Advisory != nil && *l.Advisory == *waiter.Advisory && (l.Mode != "ShareLock" || waiter.Mode != "ShareLock")
	}
	return l.Transaction != 0 && l.Transaction == waiter.Transaction
}

// blocking gives the processes that hold what a process waits for, 0 for one that nobody here
// knows, such as a prepared transaction.
func (s *Session) blocking(ctx context.Context, pid uint32) (types.Value, error) {
	lister, ok := s.engine.(LockLister)
	if !ok {
		return types.Null, types.Errorf("0A000", "pg_blocking_pids is not supported here")
	}
	shards, err := lister.Locks(ctx)
	if err != nil {
		return types.Null, err
	}
	var out []types.Value
	for _, holder := range blockersOf(append(shards, s.info.TableLocks(ctx)), pid) {
		out = append(out, types.Int(int64(holder)))
	}
	return types.NewArray(types.Int4OID, out), nil
}

// blockersOf returns the processes that a process waits for, each once.
func blockersOf(shards [][]Lock, pid uint32) (pids []uint32) {
	for _, locks := range shards {
		for i := range locks {
			if locks[i].PID != pid || locks[i].Granted {
				continue
			}
			for _, holder := range holders(locks, &locks[i]) {
				if !slices.Contains(pids, holder) {
					pids = append(pids, holder)
				}
			}
		}
	}
	return pids
}

// distinctLocks keeps one row for each lock of a process on a table, which is granted only once it is
// on all shards, and one for a wait for several transactions.
func distinctLocks(shards [][]Lock) (out []Lock) {
	type identity struct {
		pid      uint32
		relation types.OID
		mode     string
	}
	places := map[identity]int{}
	for _, l := range slices.Concat(shards...) {
		id := identity{l.PID, l.Relation, l.Mode}
		switch i, seen := places[id]; {
		case l.Mode == TurnMode:
		case l.PID == 0 || l.Advisory != nil || l.Relation == 0 && l.Granted:
			out = append(out, l)
		case !seen:
			places[id], out = len(out), append(out, l)
		case !l.Granted && out[i].Granted:
			out[i] = l
		}
	}
	return out
}

// LockRows are the rows of pg_locks.
func LockRows(database types.OID, shards [][]Lock) []types.Row {
	var out []types.Row
	for _, l := range distinctLocks(shards) {
		row := make(types.Row, 16)
		row[0] = types.Text(l.kind())
		switch {
		case l.Relation != 0:
			row[1], row[2] = types.Int(int64(database)), types.Int(int64(l.Relation))
		case l.Advisory != nil:
			n := int64(1)
			if l.Advisory.Two {
				n = 2
			}
			row[1] = types.Int(int64(l.Advisory.Database))
			row[7], row[8], row[9] = types.Int(int64(l.Advisory.Class)), types.Int(int64(l.Advisory.Object)), types.Int(n)
		default:
			row[6] = types.Int(int64(uint32(l.Transaction)))
		}
		row[10] = types.Text(fmt.Sprintf("0/%d", l.Owner))
		if l.PID != 0 {
			row[11] = types.Int(int64(l.PID))
		}
		row[12], row[13], row[14] = types.Text(l.Mode), types.Bool(l.Granted), types.Bool(false)
		row[15] = timestamp(l.Since)
		out = append(out, row)
	}
	return out
}
