//go:build lockpause

package syncutil

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// pause yields the processor once in 16 calls, and sleeps for up to a millisecond once in 256. It
// sleeps in the kernel, because time in a synctest bubble stands still while a goroutine waits for
// a mutex that the sleeper may hold.
func pause() {
	switch n := rand.N(256); {
	case n == 0:
		length := syscall.NsecToTimeval(int64(rand.N(time.Millisecond)))
		_, _ = syscall.Select(0, nil, nil, nil, &length) // an interrupted pause is only shorter
	case n < 16:
		runtime.Gosched()
	}
}

// Mutex is a sync.Mutex with random pauses.
type Mutex struct{ mu sync.Mutex }

// Lock may pause, and then locks m.
func (m *Mutex) Lock() { pause(); m.mu.Lock() }

// TryLock may pause, and then locks m if it is free.
func (m *Mutex) TryLock() bool { pause(); return m.mu.TryLock() }

// Unlock unlocks m, and then may pause.
func (m *Mutex) Unlock() { m.mu.Unlock(); pause() }

// RWMutex is a sync.RWMutex with random pauses.
type RWMutex struct{ mu sync.RWMutex }

// Lock may pause, and then locks m for writing.
func (m *RWMutex) Lock() { pause(); m.mu.Lock() }

// TryLock may pause, and then locks m for writing if it is free.
func (m *RWMutex) TryLock() bool { pause(); return m.mu.TryLock() }

// Unlock ends a write lock, and then may pause.
func (m *RWMutex) Unlock() { m.mu.Unlock(); pause() }

// RLock may pause, and then locks m for reading.
func (m *RWMutex) RLock() { pause(); m.mu.RLock() }

// TryRLock may pause, and then locks m for reading if no writer holds it.
func (m *RWMutex) TryRLock() bool { pause(); return m.mu.TryRLock() }

// RUnlock ends a read lock, and then may pause.
func (m *RWMutex) RUnlock() { m.mu.RUnlock(); pause() }
