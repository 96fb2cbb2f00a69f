package vecstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The queue names each key that has an unresolved note, or says that it cannot tell. It holds a bounded number of hashes.
func TestNotedKeys(t *testing.T) {
	defer func(before int) { hashedNotesMax = before }(hashedNotesMax)
	hashedNotesMax = 200
	var keys []string
	for i := range 1000 {
		keys = append(keys, fmt.Sprint("row", i))
	}
	random, q, told := rand.New(rand.NewPCG(1, 2)), new(noteQueue), map[bool]int{}
	for step := range 600 {
		for n := random.IntN(10 + 50*(step/50%2)); n > 0; n-- {
			q.add(keys[random.IntN(len(keys))], 1)
		}
		taken := q.take(random.IntN(50))
		unresolved := slices.Concat(q.mu.notes, taken)
		noted, ok := q.noted(keys)
		for _, n := range unresolved {
			if ok && !slices.Contains(noted, n.key) {
				t.Fatalf("step %d: %s has a note, but is not named", step, n.key)
			}
		}
		if told[ok]++; len(q.mu.hashes) > hashedNotesMax || ok && len(noted) > int(q.mu.seq-q.mu.resolved) {
			t.Fatalf("step %d: %d hashes, and %d keys named", step, len(q.mu.hashes), len(noted))
		}
		if q.done(taken, taken[:len(taken)/20]); step%3 == 0 {
			q.firstUnresolved()
		}
	}
	if told[true] < 100 || told[false] < 100 {
		t.Errorf("the queue could tell %d times, and could not %d times", told[true], told[false])
	}
}

func TestAwaitNotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := new(noteQueue)
		for i := range 10 {
			q.add(fmt.Sprint("row", i), 1)
		}
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		_, many := q.await(t.Context(), 9)
		if _, ended := q.await(cancelled, 10); many || ended || time.Since(began) > 0 {
			t.Errorf("with too many notes %t, after its context %t, in %v", many, ended, time.Since(began))
		}
		for range 3 {
			if _, stalled := q.await(t.Context(), 10); stalled || time.Since(began) > 2*orderStall {
				t.Errorf("without progress %t, in %v", stalled, time.Since(began))
			}
		}
		first := q.take(1)
		q.done(first, first) // the store lacks its version
		go func() {
			for range 9 {
				time.Sleep(orderStall / 2)
				q.add("later", 2)
				q.done(q.take(1), nil)
			}
			q.done(q.take(len(q.mu.notes)), first)
		}()
		if _, slow := q.await(t.Context(), 10); slow {
			t.Error("a search has waited far longer than a scan of ten rows takes")
		}
		if left, ok := q.await(t.Context(), 1_000_000); !ok || !slices.Equal(left, []string{"row0"}) {
			t.Errorf("%v remain, %t", left, ok)
		}
	})
}
