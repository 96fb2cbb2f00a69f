package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

// Lock lets one process at a time do some work, such as driving reshard jobs.
// It is a document whose renewals the others watch: a lock not renewed for its
// time to live, by the watcher's own clock, may be taken. It gives liveness
// only; what the work writes must be compare-and-set by itself.
type Lock struct {
	doc    Doc[lockDoc]
	holder string
	ttl    time.Duration
}

type lockDoc struct {
	Holder  string `json:"holder"`
	Renewal uint64 `json:"renewal"`
	TTLms   int64  `json:"ttl_ms"`
}

// NewLock returns the lock of a name for holder, which must be unique among
// the processes that want it.
func NewLock(store Store, name, holder string, ttl time.Duration) *Lock {
	return &Lock{At[lockDoc](store, lockPrefix+name), holder, ttl}
}

// Run waits for the lock, then runs work with a context that ends when the lock
// may be lost, and gives the lock back. It returns the error of work, or of ctx
// if that ends before the lock is there; ErrLockLost if work has failed without it.
func (l *Lock) Run(ctx context.Context, work func(ctx context.Context) error) error {
	last, until, err := l.acquire(ctx)
	if err != nil {
		return err
	}
	held, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	end := time.AfterFunc(time.Until(until), func() { lose(ErrLockLost) })
	defer end.Stop()
	done := make(chan error, 1)
	go func() { done <- work(held) }()
	for {
		select {
		case err := <-done:
			if err != nil && errors.Is(context.Cause(held), ErrLockLost) {
				err = ErrLockLost
			}
			l.release(ctx)
			return err
		case <-time.After(retry.UntilTick(l.ttl / 4)): // the renewals of all locks then share a sync
			sent := time.Now()
			if next, ok := l.renew(held, last); ok {
				last = next
				end.Reset(time.Until(sent.Add(l.ttl)))
			}
		}
	}
}

// ErrLockLost says that work was cut short, since its lock was not renewed in time.
var ErrLockLost = errors.New("consensus: lock lost")

// acquire polls, because it must read the clock anyway when nothing changes.
func (l *Lock) acquire(ctx context.Context) (last lockVersion, until time.Time, err error) {
	var seen int64
	var since time.Time
	for {
		sent := time.Now()
		doc, at, err := l.doc.Load(ctx)
		if err == nil {
			if at != seen {
				seen, since = at, sent
			}
			patience := max(l.ttl, time.Duration(doc.TTLms)*time.Millisecond)
			free := at == 0 || doc.Holder == "" || doc.Holder == l.holder || sent.Sub(since) > patience
			if free {
				sent = time.Now()
				rev, swapped, err := l.doc.Swap(ctx, l.next(doc.Renewal), at)
				if swapped {
					return lockVersion{rev, doc.Renewal + 1}, sent.Add(l.ttl), nil
				} else if err == nil {
					continue
				}
			}
		}
		if retry.Sleep(ctx, l.ttl/4) != nil {
			return lockVersion{}, time.Time{}, ctx.Err()
		}
	}
}

func (l *Lock) next(renewal uint64) lockDoc {
	return lockDoc{Holder: l.holder, Renewal: renewal + 1, TTLms: l.ttl.Milliseconds()}
}

// lockVersion is a state of the lock's document that the holder has written.
type lockVersion struct {
	rev     int64
	renewal uint64
}

// renew writes the next renewal. After an unknown outcome it finds its own
// write at a later revision and goes on from there.
func (l *Lock) renew(ctx context.Context, last lockVersion) (next lockVersion, ok bool) {
	ctx, stop := context.WithTimeout(ctx, l.ttl/2)
	defer stop()
	if next, ok = l.replace(ctx, last); ok {
		return next, true
	}
	doc, at, err := l.doc.Load(ctx)
	if err != nil || doc.Holder != l.holder || at < last.rev {
		return lockVersion{}, false
	}
	return l.replace(ctx, lockVersion{at, doc.Renewal})
}

// replace writes the renewal that follows last, if that is still stored.
func (l *Lock) replace(ctx context.Context, last lockVersion) (next lockVersion, ok bool) {
	rev, ok, err := l.doc.Swap(ctx, l.next(last.renewal), last.rev)
	return lockVersion{rev, last.renewal + 1}, ok && err == nil
}

// release gives the lock back if it can: else it runs out.
func (l *Lock) release(ctx context.Context) {
	free, stop := context.WithTimeout(context.WithoutCancel(ctx), l.ttl/2)
	defer stop()
	if doc, at, err := l.doc.Load(free); err == nil && doc.Holder == l.holder {
		l.doc.Swap(free, lockDoc{Renewal: doc.Renewal}, at) //nolint:errcheck // the work is done all the same
	}
}
