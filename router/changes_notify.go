package router

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// Notify stores a batch of notifications with the transaction, on its coordinator shard, so that they add no
// participant to the commit. It implements session.Notifier.
func (t *Tx) Notify(ctx context.Context, batch []byte) error {
	if m := t.r.o.Map(); m == nil || len(m.Shards) > 1 { // the commit must be above all acknowledged ones (T7)
		if err := (clusterHistory{t.r}).hearClocks(ctx); err != nil {
			return err
		}
	}
	if len(t.order) > 0 {
		m, err := t.r.clusterMap()
		if err != nil {
			return err
		}
		t.chooseCoordinator()
		return clientError(t.notifyOn(ctx, m, t.order[0], batch))
	}
	return clientError(clusterHistory{t.r}.repeat(ctx, func(m *cluster.Map) error {
		id := t.scope
		if id == cluster.None { // any shard will do, but one without slots may be about to leave
			id = m.Slots[t.o.Info.PID%uint32(len(m.Slots))].Shard
		}
		err := t.notifyOn(ctx, m, id, batch)
		if l := t.links[id]; err != nil && l != nil {
			t.unbind(ctx, l)
		}
		return err
	}))
}

// notifyOn sends the batch to a shard, which then commits above all that the router has heard of.
// Listeners thus receive notifications in commit order, whatever the shards' clocks say.
func (t *Tx) notifyOn(ctx context.Context, m *cluster.Map, id cluster.ShardID, batch []byte) error {
	w := (&statement{t: t, r: t.r, m: m, settings: t.settings()}).newBatch()
	params := []remote.Param{{Type: types.ByteaOID, Format: remote.Binary, Value: batch}, unsignedParam(t.r.Heard())}
	w.add(id, remote.Statement{SQL: shardproto.Notify, Params: params}, nil, nil)
	return w.run(ctx, true)
}

func unsignedParam[T ~uint64](n T) remote.Param {
	return bigintParam(strconv.FormatUint(uint64(n), 10))
}

// NewNotificationSource returns the notifications of the shards behind h, which comes from NewHistory.
func NewNotificationSource(h history.Source) notify.Source { return h.(clusterHistory).notifications }

func (h clusterHistory) notifications(ctx context.Context) (notify.Cursor, hlc.Timestamp, error) {
	now, err := h.Now(ctx)
	if err != nil {
		return nil, 0, err
	}
	c := &notificationCursor{history: h, after: now, shards: map[cluster.ShardID]bool{}, results: make(chan pollResult)}
	err = h.repeat(ctx, func(m *cluster.Map) error {
		_, err := c.read(ctx, m, now) // the empty window waits for the commits in flight
		return err
	})
	return c, now, err
}

// notificationRefresh is how often a cursor advances without notifications, to stay above the garbage horizon.
const notificationRefresh = 5 * time.Second

// notificationCursor implements notify.Cursor. It keeps a long poll on each shard, each in its own goroutine.
// When a poll reports notifications, the cursor gathers a timestamp and reads all shards up to that timestamp.
type notificationCursor struct {
	history   clusterHistory
	after     hlc.Timestamp
	ownership uint64 // the map's ownership version at the last read
	lastRead  time.Time

	// shards are those that may have commits above after; the value is true during a poll. A shard that leaves
	// the cluster stays here until it has reported that it will have no more notifications.
	shards  map[cluster.ShardID]bool
	results chan pollResult
	polls   sync.WaitGroup
	ctx     context.Context // of the polls
	cancel  context.CancelFunc
}

type pollResult struct {
	shard cluster.ShardID
	state shardproto.NotificationState
}

func (c *notificationCursor) Next(ctx context.Context) (notify.Window, error) {
	if c.ctx == nil {
		c.ctx, c.cancel = context.WithCancel(ctx)
	}
	for due := false; ; {
		m, err := c.history.r.clusterMap()
		if err == nil {
			err = c.startPolls(m)
		}
		if err != nil {
			return notify.Window{}, err
		}
		if due = due || m.Ownership != c.ownership || time.Since(c.lastRead) > notificationRefresh; !due {
			select {
			case result := <-c.results:
				due = c.note(result)
				continue
			case <-time.After(notificationRefresh):
				continue
			case <-ctx.Done():
				return notify.Window{}, cancelled(ctx)
			}
		}
		c.collect()
		w, err := c.readToNow(ctx, m)
		if err == nil {
			return w, nil
		}
		if c.hasLeaver() && classify(err) == final { // its poll will show whether anything is lost
			err = types.Errorf("57P03", "a shard is leaving: %w", err)
		}
		if err := c.history.Recover(ctx, err); err != nil {
			return notify.Window{}, err
		}
		c.collect()
	}
}

// startPolls starts a long poll on each shard that has none. It fails if a shard has left the cluster map
// before reporting its last notifications.
func (c *notificationCursor) startPolls(m *cluster.Map) error {
	for id, polling := range c.shards {
		if polling {
			continue
		}
		if _, ok := m.Shard(id); !ok {
			return types.Errorf("55000", "shard %d left the cluster before its last notifications were read", id)
		}
		c.shards[id] = true
		after := c.after
		c.polls.Go(func() { c.poll(id, after) })
	}
	return nil
}

func (c *notificationCursor) poll(id cluster.ShardID, after hlc.Timestamp) {
	text, err := c.history.r.queryValue(c.ctx, primaryOf(id), shardproto.AwaitNotifications, unsignedParam(after))
	result := pollResult{id, shardproto.NotificationState(text)}
	if err != nil && sleep(c.ctx, retryPause) == nil {
		result.state = shardproto.NotificationsPending // the read waits for the shard, or reports the error
	}
	select {
	case c.results <- result:
	case <-c.ctx.Done():
	}
}

// note records the end of a poll, and reports whether a read is due.
func (c *notificationCursor) note(result pollResult) bool {
	if c.shards[result.shard] = false; result.state == shardproto.NotificationsEnded {
		delete(c.shards, result.shard)
	}
	return result.state != shardproto.NoNotifications
}

// collect records the results of all polls that have ended, without waiting. It ignores whether they found
// notifications, so the caller must read the shards afterwards.
func (c *notificationCursor) collect() {
	for {
		select {
		case result := <-c.results:
			c.note(result)
		default:
			return
		}
	}
}

// hasLeaver reports whether a shard has left the newest cluster map before reporting that it has no more
// notifications.
func (c *notificationCursor) hasLeaver() bool {
	m := c.history.r.o.Map()
	for id := range c.shards {
		if _, ok := m.Shard(id); !ok {
			return true
		}
	}
	return false
}

func (c *notificationCursor) readToNow(ctx context.Context, m *cluster.Map) (notify.Window, error) {
	now, err := c.history.Now(ctx)
	if err != nil {
		return notify.Window{}, err
	}
	return c.read(ctx, m, now)
}

// read returns the notifications of all shards after the cursor's position, at most up to until, and advances
// the cursor.
func (c *notificationCursor) read(ctx context.Context, m *cluster.Map, until hlc.Timestamp) (notify.Window, error) {
	current := serving(m)
	ids := slices.AppendSeq(slices.Clone(current), maps.Keys(c.shards))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	windows := make([]notify.Window, len(ids))
	var g errgroup.Group
	for i, id := range ids {
		ownership := m.Ownership
		if !slices.Contains(current, id) {
			ownership = 0
		}
		g.Go(func() (err error) {
			windows[i], err = c.readShard(ctx, id, until, ownership)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return notify.Window{}, err
	}
	for _, id := range current {
		if _, known := c.shards[id]; !known {
			c.shards[id] = false
		}
	}
	w := notify.Merge(windows)
	c.after, c.ownership, c.lastRead = w.Until, m.Ownership, time.Now()
	if n := len(w.Commits); n > 0 { // a proxy's reads on standbys then show what the notifications announce
		raise(&c.history.r.acknowledged, w.Commits[n-1].Time)
	}
	return w, nil
}

func (c *notificationCursor) readShard(ctx context.Context, id cluster.ShardID, until hlc.Timestamp, ownership uint64) (w notify.Window, err error) {
	params := []remote.Param{unsignedParam(c.after), unsignedParam(until), unsignedParam(ownership)}
	err = c.history.r.o.Shards.Do(ctx, id, remote.Primary, func(conn *remote.Conn) error {
		rows, err := queryOn(ctx, conn, remote.Statement{SQL: shardproto.ReadNotifications, Params: params, Result: remote.Binary})
		if err == nil {
			w, err = notify.DecodeWindow(rows[0][0])
		}
		return err
	})
	return w, err
}

func (c *notificationCursor) Close() {
	if c.cancel != nil {
		c.cancel()
		c.polls.Wait()
	}
}
