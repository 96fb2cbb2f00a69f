package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestWindowWaitsForItsOldestPiece holds that one slow piece bounds what an interrupted restore repeats.
func TestWindowWaitsForItsOldestPiece(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w window
		admit := func() (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return w.admit(ctx)
		}
		finishOldest, _ := admit()
		for range windowPieces - 1 {
			finish, err := admit()
			if err != nil {
				t.Fatal(err)
			}
			finish()
		}
		if _, err := admit(); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a piece has begun beyond the window: %v", err)
		}
		finishOldest()
		for range windowPieces {
			if _, err := admit(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
