package syncutil

import (
	"sync"
	"testing"
)

func TestMutualExclusion(t *testing.T) {
	for name, lock := range map[string]sync.Locker{"Mutex": new(Mutex), "RWMutex": new(RWMutex)} {
		count := 0
		var workers sync.WaitGroup
		for range 4 {
			workers.Go(func() {
				for range 1000 {
					lock.Lock()
					count++
					lock.Unlock()
				}
			})
		}
		workers.Wait()
		if count != 4000 {
			t.Errorf("%s: counted %d, want 4000", name, count)
		}
	}
}
