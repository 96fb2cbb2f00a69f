package vecindex

// A search with a selective condition reads many rows only to reject them. A sequential scan evaluates the
// condition some fifty times more cheaply per row. So once the searches with one condition have wasted as much as a
// scan of a part of the table costs, one of them sweeps: it scans that part and records the results in their memo.
// If the condition is never used again, sweeping has at most doubled its cost.

const (
	// sweptPerRead is how many rows a scan gets through in the time of one scattered read.
	sweptPerRead = 50
	// sweepParts limits the sweeps that cover a table: each scans at least 1/sweepParts of the rows, because
	// storing its results takes a loop over all rows in memory.
	sweepParts = 8
)

// Sweeper evaluates a condition for up to rows rows in key order, starting at from, at the snapshot of a
// search. It returns the key to resume from, or "" at the end, and a function that looks up its results.
type Sweeper func(from string, rows int) (next string, verdict func(key string) (known, holds bool), err error)

// Sweep charges to a memo the rows that a search at the snapshot at has read and its condition rejected; wasted is
// their number. Once enough reads are wasted, it calls sweep for the next part of the table and stores the results
// in the memo. m must be nil or a memo of this view.
func (v *View) Sweep(m *Memo, at uint64, wasted int, sweep Sweeper) error {
	if m == nil || wasted == 0 || 2*v.evicted > v.lists.len() { // a memo knows only rows in memory
		return nil
	}
	if m.credit.Add(int64(wasted)*sweptPerRead) < int64(v.rows/sweepParts) || !m.sweep.TryLock() {
		return nil
	}
	defer m.sweep.Unlock()
	next, verdict, err := sweep(m.sweep.from, int(m.credit.Swap(0)))
	if err != nil {
		return err
	}
	m.sweep.from = next
	v.remember(m, at, verdict)
	return nil
}

// remember stores in the memo what verdict returns for each row in memory that is visible at a snapshot.
func (v *View) remember(m *Memo, at uint64, verdict func(key string) (known, holds bool)) {
	for _, l := range v.lists.from(0) {
		for i, r := range l.rows {
			if known, _ := m.get(l.ids[i]); known || !r.visible(at) {
				continue
			}
			if known, holds := verdict(r.key); known {
				m.set(l.ids[i], holds)
			}
		}
	}
}
