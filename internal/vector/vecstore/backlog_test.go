package vecstore

import (
	"testing"
	"time"
)

func TestBacklogSlowsWriters(t *testing.T) {
	for rows, want := range map[int64]time.Duration{
		0: 0, backlogFree: 0, backlogFree * 3 / 2: 500 * rowDelayMax, 2 * backlogFree: 1000 * rowDelayMax, 100 * backlogFree: 1000 * rowDelayMax,
	} {
		var b backlog
		var waited time.Duration
		b.rows.Store(rows)
		for range 1000 {
			waited += b.delay()
		}
		if waited > want || waited < want-2*delayMin {
			t.Errorf("behind %d rows, a thousand more wait %v, want %v", rows, waited, want)
		}
	}
}
