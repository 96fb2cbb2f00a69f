package consensus

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// watchRetry is the pause before a broken watch is taken up again.
const watchRetry = 200 * time.Millisecond

// windowBytes is gRPC's window for the store's connections. Unless it is fixed, each side estimates the
// bandwidth by a ping for each message, which doubles the wake-ups of both.
const windowBytes = 4 << 20

// etcdStore is a Store over a client of etcd.
type etcdStore struct {
	client *clientv3.Client
	prefix string
	seen   *highWater // nil: any store is accepted
	done   func() error
}

// Dial returns a client of the etcd at endpoints (host:port). All keys live
// under /helios/<cluster>/, so an etcd may serve other masters, too. It does
// not wait for a connection. tls may be nil.
func Dial(endpoints []string, cluster string, tls *tls.Config) (Store, error) {
	return Credentials{TLS: tls}.Dial(endpoints, cluster)
}

// Clusters names the clusters of which the etcd at endpoints has any key.
func Clusters(ctx context.Context, endpoints []string, tls *tls.Config) (names []string, err error) {
	return Credentials{TLS: tls}.Clusters(ctx, endpoints)
}

// Alive asks the member of an etcd at endpoint (host:port) for a sign of life. It needs no leader for that.
func Alive(ctx context.Context, endpoint string, tls *tls.Config) error {
	return Credentials{TLS: tls}.Alive(ctx, endpoint)
}

// Dial is the function of that name with these credentials.
func (c Credentials) Dial(endpoints []string, cluster string) (Store, error) {
	if len(endpoints) > 1 {
		return dialMembers(c, endpoints, cluster)
	}
	one, err := c.dialOne(endpoints, cluster)
	if err != nil {
		return nil, err
	}
	return one, nil
}

func (c Credentials) dialOne(endpoints []string, cluster string) (*etcdStore, error) {
	client, err := c.client(endpoints)
	if err != nil {
		return nil, err
	}
	return &etcdStore{client: client, prefix: root(cluster), done: client.Close}, nil
}

func (c Credentials) client(endpoints []string) (*clientv3.Client, error) {
	options := []grpc.DialOption{grpc.WithNoProxy()} // HTTPS_PROXY is for the internet, not for a cluster
	options = append(options, grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes))
	retry := backoff.DefaultConfig
	retry.BaseDelay, retry.MaxDelay = 100*time.Millisecond, time.Second // gRPC's own limit is two minutes
	options = append(options, grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: 5 * time.Second}))
	if c.Dialer != nil {
		options = append(options, grpc.WithContextDialer(c.Dialer.Dial))
	}
	if c.Token != "" {
		options = append(options, grpc.WithPerRPCCredentials(token(c.Token)))
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            endpoints,
		TLS:                  c.TLS,
		DialTimeout:          2 * time.Second,
		DialKeepAliveTime:    10 * time.Second, // the least that gRPC allows
		DialKeepAliveTimeout: 2 * time.Second,
		DialOptions:          options,
		Logger:               zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("consensus: %w", err)
	}
	return client, nil
}

const roots = "/helios/"

func root(cluster string) string { return roots + cluster + "/" }

// Clusters is the function of that name with these credentials.
func (c Credentials) Clusters(ctx context.Context, endpoints []string) ([]string, error) {
	m, err := connectMembers(c, endpoints, "", nil)
	if err != nil {
		return nil, err
	}
	defer m.Close()
	return hedged(ctx, m, (*etcdStore).clusters)
}

func (s *etcdStore) clusters(ctx context.Context) (names []string, err error) {
	for from := roots; ; {
		resp, err := s.client.Get(clientv3.WithRequireLeader(ctx), from,
			clientv3.WithRange(clientv3.GetPrefixRangeEnd(roots)), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		if err != nil {
			return nil, fmt.Errorf("consensus: clusters: %w", err)
		}
		if len(resp.Kvs) == 0 {
			return names, nil
		}
		name, _, _ := strings.Cut(string(resp.Kvs[0].Key[len(roots):]), "/")
		names = append(names, name)
		from = clientv3.GetPrefixRangeEnd(root(name))
	}
}

// Alive is the function of that name with these credentials. It returns ErrRefused if the member does
// not accept the token.
func (c Credentials) Alive(ctx context.Context, endpoint string) error {
	client, err := c.client([]string{endpoint})
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err = client.Status(ctx, endpoint); status.Code(err) == codes.Unauthenticated {
		err = ErrRefused
	}
	if err != nil {
		return fmt.Errorf("consensus: member at %s: %w", endpoint, err)
	}
	return nil
}

func (s *etcdStore) Get(ctx context.Context, key string) (Item, error) {
	answer, _, err := s.do(ctx, clientv3.OpGet(s.prefix+key), false)
	if err != nil {
		return Item{}, fmt.Errorf("consensus: get %s: %w", key, err)
	}
	resp := answer.GetResponseRange()
	if len(resp.Kvs) == 0 {
		return Item{Key: key}, nil
	}
	return Item{Key: key, Value: present(resp.Kvs[0].Value), Rev: resp.Kvs[0].ModRevision}, nil
}

func (s *etcdStore) Swap(ctx context.Context, writes ...Write) (int64, error) {
	var compare []clientv3.Cmp
	var then []clientv3.Op
	for _, w := range writes {
		key := s.prefix + w.key
		if !w.unconditional {
			compare = append(compare, clientv3.Compare(clientv3.ModRevision(key), "=", w.rev))
		}
		switch w.kind {
		case put:
			then = append(then, clientv3.OpPut(key, string(w.value)))
		case remove:
			then = append(then, clientv3.OpDelete(key))
		}
	}
	resp, rev, err := s.do(ctx, clientv3.OpTxn(compare, then, nil), false)
	switch {
	case err != nil:
		return 0, fmt.Errorf("consensus: swap: %w", err)
	case !resp.GetResponseTxn().Succeeded:
		return 0, ErrConflict
	}
	return rev, nil
}

func (s *etcdStore) List(ctx context.Context, prefix string) ([]Item, error) {
	items, _, err := s.list(ctx, prefix)
	return items, err
}

func (s *etcdStore) list(ctx context.Context, prefix string) ([]Item, int64, error) {
	answer, rev, err := s.do(ctx, clientv3.OpGet(s.prefix+prefix, clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByKey, clientv3.SortAscend)), false)
	if err != nil {
		return nil, 0, fmt.Errorf("consensus: list %s: %w", prefix, err)
	}
	resp := answer.GetResponseRange()
	items := make([]Item, len(resp.Kvs))
	for i, kv := range resp.Kvs {
		items[i] = Item{Key: string(kv.Key[len(s.prefix):]), Value: present(kv.Value), Rev: kv.ModRevision}
	}
	return items, rev, nil
}

func (s *etcdStore) Watch(ctx context.Context, prefix string, fn func([]Item)) error {
	w := watcher{prefix: prefix, fn: fn, known: map[string]int64{}}
	return w.run(ctx, func() { w.round(ctx, s) })
}

// watcher is a watch of the keys under a prefix that outlives its streams.
type watcher struct {
	prefix string
	fn     func([]Item)
	known  map[string]int64 // revisions that fn was given
	listed bool             // fn was given the first list
}

// run repeats round until ctx ends.
func (w *watcher) run(ctx context.Context, round func()) error {
	for {
		round()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(watchRetry):
		}
	}
}

// round lists, then follows from the revision of the list until that breaks, as it does with a lost
// leader or a compaction.
func (w *watcher) round(ctx context.Context, s *etcdStore) {
	items, rev, err := s.list(ctx, w.prefix)
	if err != nil {
		return
	}
	if news := difference(w.known, items, rev); !w.listed || len(news) > 0 {
		w.listed = true
		w.fn(news)
	}
	s.follow(ctx, w.prefix, rev+1, w.known, w.fn)
}

// follow delivers changes from a revision on until the watch breaks.
func (s *etcdStore) follow(ctx context.Context, prefix string, from int64, known map[string]int64, fn func([]Item)) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	events := s.client.Watch(clientv3.WithRequireLeader(ctx), s.prefix+prefix, clientv3.WithPrefix(), clientv3.WithRev(from))
	for resp := range events {
		if resp.Err() != nil {
			return
		}
		var news []Item
		for _, ev := range resp.Events {
			item := Item{Key: string(ev.Kv.Key[len(s.prefix):]), Rev: ev.Kv.ModRevision}
			if ev.Type == clientv3.EventTypePut {
				item.Value = present(ev.Kv.Value)
				known[item.Key] = item.Rev
			} else {
				delete(known, item.Key)
			}
			news = append(news, item)
		}
		if len(news) > 0 {
			fn(news)
		}
	}
}

// difference returns what changed between the revisions known and the items
// listed at revision rev, and brings known up to date.
func difference(known map[string]int64, items []Item, rev int64) []Item {
	var news []Item
	gone := make(map[string]bool, len(known))
	for key := range known {
		gone[key] = true
	}
	for _, item := range items {
		delete(gone, item.Key)
		if known[item.Key] != item.Rev {
			known[item.Key] = item.Rev
			news = append(news, item)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(gone)) {
		delete(known, key)
		news = append(news, Item{Key: key, Rev: rev})
	}
	return news
}

func (s *etcdStore) Members(ctx context.Context) ([]Member, error) { return s.voters(ctx) }

func (s *etcdStore) voters(ctx context.Context, options ...clientv3.OpOption) ([]Member, error) {
	resp, err := s.client.MemberList(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("consensus: members: %w", err)
	}
	var members []Member
	for _, m := range resp.Members {
		if !m.IsLearner {
			members = append(members, Member{Name: m.Name, Peers: hosts(m.PeerURLs), Clients: hosts(m.ClientURLs)})
		}
	}
	return members, nil
}

func (s *etcdStore) Close() error {
	// A client that was cut off reports the end of its own context: no news.
	if err := s.done(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("consensus: close: %w", err)
	}
	return nil
}

// present keeps an empty value apart from no value.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

func hosts(urls []string) []string {
	var out []string
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			out = append(out, u.Host)
		}
	}
	return out
}
