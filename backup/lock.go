package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

// A backup reuses chunks that a prune would delete, so the two exclude each other. Each writes its
// marker before it looks for the other's, so at least one of them sees the other.
const (
	backupLock = "backup"
	pruneLock  = "prune"

	lockRenewal = 30 * time.Second
	lockLapse   = 2 * time.Minute // the holder gives up after so long without a renewal
	lockExpiry  = 5 * time.Minute // others ignore a marker of this age
)

// lock is a marker object that its holder rewrites until release.
//
// Goroutines: one renews the marker; release waits for it.
type lock struct {
	r       *Repository
	name    string
	stop    context.CancelFunc
	renewer sync.WaitGroup
	mu      struct {
		sync.Mutex
		renewed time.Time // by the wall clock, which runs on while the machine is suspended
	}
}

func (r *Repository) acquire(ctx context.Context, kind string) (*lock, error) {
	l := &lock{r: r, name: lockFolder + "/" + kind + "-" + randomID(8)}
	l.mu.renewed = time.Now().Round(0)
	if err := l.renew(ctx); err != nil {
		return nil, fmt.Errorf("cannot write to %s: %w", r.location, err)
	}
	ctx, l.stop = context.WithCancel(ctx)
	l.renewer.Go(func() {
		for retry.Sleep(ctx, lockRenewal) == nil {
			l.renew(ctx) //nolint:errcheck // held reports it, if it lasts
		}
	})
	return l, nil
}

func (l *lock) renew(ctx context.Context) error {
	began := time.Now().Round(0)
	if err := l.r.store.Put(ctx, l.name, []byte{'\n'}); err != nil {
		return err
	}
	if err := l.held(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.renewed = began
	return nil
}

// held returns an error if others may have ignored the marker at any time.
func (l *lock) held() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.mu.renewed) > lockLapse {
		return errors.New("the lock in the repository could not be renewed for two minutes")
	}
	return nil
}

// others reports whether a live marker of a kind exists, and returns the expired markers of all
// kinds. It compares the store's times with each other only, so the clients' clocks do not matter.
func (l *lock) others(ctx context.Context, kind string) (live bool, expired []string, err error) {
	markers, err := l.r.list(ctx, lockFolder)
	var now time.Time
	for _, m := range markers {
		if m.Name == l.name {
			now = m.Modified
		}
	}
	for _, m := range markers {
		if now.Sub(m.Modified) > lockExpiry {
			expired = append(expired, m.Name)
		} else if strings.HasPrefix(m.Name, lockFolder+"/"+kind) {
			live = true
		}
	}
	return live, expired, err
}

func (l *lock) release(ctx context.Context) {
	l.stop()
	l.renewer.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	l.r.store.Delete(ctx, l.name) //nolint:errcheck // it expires
}
