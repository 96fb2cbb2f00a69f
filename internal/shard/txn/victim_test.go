package txn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/types"
)

// TestOneVictim has both waiters of a cycle look for it at the same moment. Only one may be aborted.
func TestOneVictim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := [2]string{"a", "b"}
		for range 2000 {
			l, codes := NewLocks(time.Second, nil), make(chan string)
			for i, key := range keys {
				if err := l.Acquire(t.Context(), ID(i+1), key, Update, Block, 0); err != nil {
					t.Fatal(err)
				}
			}
			for i := range keys {
				go func() {
					code := ""
					if err := l.Acquire(t.Context(), ID(i+1), keys[1-i], Update, Block, 0); err != nil {
						code = types.CodeOf(err)
					}
					time.Sleep(time.Millisecond) // until the client rolls back
					l.Release(ID(i + 1))
					codes <- code
				}()
			}
			if got := <-codes + <-codes; got != "40P01" {
				t.Fatalf("the two waiters got %q, want one 40P01", got)
			}
		}
	})
}
