package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/heliosdb/helios/internal/base/retry"
)

const (
	// hedgeAfter is how long a read waits for one member before it asks the next one, too.
	hedgeAfter = 100 * time.Millisecond
	// probeEvery is how often the member in use is checked, and touchEvery how often the others are
	// called to keep their connections ready.
	probeEvery = 250 * time.Millisecond
	touchEvery = time.Second
	// soleEvery replaces both while there is one member, and its connection holds.
	soleEvery = 5 * time.Second
)

// members is a Store over several members of an etcd that avoids those which do not answer. etcd's
// own client takes its endpoints in turn, and needs 12 s to notice a frozen one.
//
// Reads are hedged, and the member that answers first becomes the current one. Watches follow the
// current member. A write is sent once, to a member that has just answered: a repeated
// compare-and-set could report a conflict with itself.
//
// A sole member leaves no choice, and cannot be replaced without breaking its connection. While that
// holds, writes need no probe, and the periodic ones are rare.
//
// Threads: one that probes the current member, and one for each member that calls it now and then.
// Close waits for them.
type members struct {
	seen    *highWater
	log     *slog.Logger
	stop    context.CancelFunc
	threads sync.WaitGroup
	alone   context.Context // ends when a second member is added
	joined  context.CancelFunc

	mu struct {
		sync.Mutex
		all     []*etcdStore // only appended to
		current int
		tenure  context.Context // ends when another member becomes the current one, or none answers
		depose  context.CancelFunc
	}
}

// connectMembers makes a client of each endpoint.
func connectMembers(c Credentials, endpoints []string, cluster string, seen *highWater) (*members, error) {
	if len(endpoints) == 0 {
		return nil, errors.New("consensus: no endpoints")
	}
	m := &members{seen: seen, stop: func() {}}
	m.alone, m.joined = context.WithCancel(context.Background())
	m.mu.tenure, m.mu.depose = context.WithCancel(context.Background())
	for _, endpoint := range endpoints {
		one, err := c.dialOne([]string{endpoint}, cluster)
		if err != nil {
			return nil, errors.Join(err, m.Close())
		}
		m.add(one)
	}
	return m, nil
}

func (m *members) add(one *etcdStore) {
	one.seen = m.seen
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.all = append(m.mu.all, one)
	if len(m.mu.all) > 1 {
		m.joined()
	}
}

// sole returns the only member if it is connected, and otherwise nil.
func (m *members) sole() *etcdStore {
	if all := m.all(); len(all) == 1 && all[0].client.ActiveConnection().GetState() == connectivity.Ready {
		return all[0]
	}
	return nil
}

func (m *members) all() []*etcdStore {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.all
}

func dialMembers(c Credentials, endpoints []string, cluster string) (Store, error) {
	m, err := connectMembers(c, endpoints, cluster, nil)
	if err != nil {
		return nil, err
	}
	m.start()
	return m, nil
}

// start starts the threads, and returns the context that Close ends.
func (m *members) start() (ctx context.Context) {
	ctx, m.stop = context.WithCancel(context.Background())
	m.threads.Go(func() { m.keepProbing(ctx, probeEvery, m.check) })
	for _, one := range m.all() {
		m.threads.Go(func() { m.touch(ctx, one) })
	}
	return ctx
}

// check restarts the watches if no member answers. etcd's client would resume them at their last
// revision, which a store that was replaced meanwhile may not reach for days.
func (m *members) check(ctx context.Context) error {
	_, err := m.responsive(ctx)
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.depose()
		m.mu.tenure, m.mu.depose = context.WithCancel(context.Background())
	}
	return err
}

// keepProbing calls probe once in each period until ctx ends, and rests after a success. Each call has touchEvery at most.
func (m *members) keepProbing(ctx context.Context, period time.Duration, probe func(context.Context) error) {
	for retry.Tick(ctx, period) == nil {
		limited, cancel := context.WithTimeout(ctx, touchEvery)
		err := probe(limited)
		cancel()
		if err == nil {
			m.rest(ctx)
		}
	}
}

// rest waits for up to soleEvery while there is a sole member.
func (m *members) rest(ctx context.Context) {
	one := m.sole()
	if one == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retry.UntilTick(soleEvery))
	defer cancel()
	defer context.AfterFunc(m.alone, cancel)()
	one.client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready)
}

// probe returns s if its member answers, has a leader and is not stale. The member asks no other for that.
func (s *etcdStore) probe(ctx context.Context) (*etcdStore, error) {
	_, _, err := s.do(ctx, clientv3.OpGet(s.prefix, clientv3.WithSerializable(), clientv3.WithCountOnly()), true)
	return s, err
}

func (m *members) responsive(ctx context.Context) (*etcdStore, error) {
	return hedged(ctx, m, (*etcdStore).probe)
}

func (m *members) current() (int, context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.current, m.mu.tenure
}

// prefer makes a member the current one, unless that has changed since it was was.
func (m *members) prefer(member, was int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if member != was && m.mu.current == was {
		m.mu.depose()
		m.mu.current = member
		m.mu.tenure, m.mu.depose = context.WithCancel(context.Background())
	}
}

// hedged runs a read on the current member, and on one more after each error or hedgeAfter of
// silence. It returns the first success, or the last error when all have failed. Until then it
// repeats the read on those that failed, because a member that was removed stays silent forever.
func hedged[T any](ctx context.Context, m *members, read func(*etcdStore, context.Context) (T, error)) (T, error) {
	type answer struct {
		member int
		value  T
		err    error
	}
	ctx, cancel := context.WithCancel(ctx)
	var tries sync.WaitGroup
	defer tries.Wait()
	defer cancel()
	first, _ := m.current()
	all := m.all()
	answers := make(chan answer, 2*len(all)) // each member's first error, and its success
	for asked, failed := 0, 0; ; {
		var next <-chan time.Time
		if asked < len(all) {
			member := (first + asked) % len(all)
			tries.Go(func() {
				value, err := read(all[member], ctx)
				answers <- answer{member, value, err}
				for err != nil && retry.Sleep(ctx, hedgeAfter) == nil {
					if value, err = read(all[member], ctx); err == nil {
						answers <- answer{member, value, nil}
					}
				}
			})
			asked, next = asked+1, time.After(hedgeAfter)
		}
		select {
		case <-next:
		case a := <-answers:
			if a.err == nil {
				m.prefer(a.member, first)
				return a.value, nil
			}
			if failed++; failed == len(all) {
				return a.value, a.err
			}
		}
	}
}

func (m *members) Get(ctx context.Context, key string) (Item, error) {
	return hedged(ctx, m, func(s *etcdStore, ctx context.Context) (Item, error) { return s.Get(ctx, key) })
}

func (m *members) List(ctx context.Context, prefix string) ([]Item, error) {
	return hedged(ctx, m, func(s *etcdStore, ctx context.Context) ([]Item, error) { return s.List(ctx, prefix) })
}

func (m *members) Members(ctx context.Context) ([]Member, error) {
	return hedged(ctx, m, (*etcdStore).Members)
}

func (m *members) Swap(ctx context.Context, writes ...Write) (int64, error) {
	s := m.sole()
	if s == nil {
		var err error
		if s, err = m.responsive(ctx); err != nil {
			return 0, fmt.Errorf("consensus: swap: %w", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, writeLimit)
	defer cancel()
	return s.Swap(ctx, writes...)
}

// writeLimit bounds a write to a member that is gone since it last answered: its client would wait for
// it to come back. etcd itself gives up on a write after 7 s.
const writeLimit = 8 * time.Second

func (m *members) Watch(ctx context.Context, prefix string, fn func([]Item)) error {
	w := watcher{prefix: prefix, fn: fn, known: map[string]int64{}}
	return w.run(ctx, func() {
		member, tenure := m.current()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(tenure, cancel)()
		w.round(ctx, m.all()[member])
	})
}

func (m *members) Close() error {
	m.stop()
	m.joined()
	m.threads.Wait()
	var errs []error
	for _, one := range m.all() {
		errs = append(errs, one.Close())
	}
	return errors.Join(errs...)
}
