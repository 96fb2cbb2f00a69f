package router

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// Commit makes the transaction durable. Written on one shard, it commits there by one
// record. On several, either all prepare at once (staged.go), or the participants prepare and the
// owner, the first written shard, decides by its commit record.
func (t *Tx) Commit(ctx context.Context) error {
	t.closeStreams()
	if t.serial != nil {
		if err := t.endReads(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	if t.concurrent && t.draft != nil {
		if err := t.seal(ctx); err != nil {
			return t.refusePrepare(ctx, err)
		}
	}
	defer t.end()
	var err error
	switch {
	case t.prepared:
		err = t.commitPrepared(ctx)
	case len(t.order) == 0:
		return nil
	case len(t.order) == 1:
		err = t.commitOne(ctx, t.links[t.order[0]])
	default:
		err = t.commitSeveral(ctx)
	}
	if err == nil && t.ddl {
		for _, seq := range t.made {
			t.r.sequences.keep(seq)
		}
		t.settle(ctx)
	}
	return err
}

// commitOne ends a transaction that wrote on one shard.
func (t *Tx) commitOne(ctx context.Context, l *link) error {
	if err := l.free(); err != nil {
		return err
	}
	t.r.stats.flights.Add(1)
	l.note()
	statements := make([]remote.Statement, 0, 2)
	if set, needed := setContext(nil, &shardproto.Context{Above: t.r.ahead()}, shardproto.Versions{}); needed && l.conn.TxStatus() == 'T' {
		statements = append(statements, set)
	}
	under := t.s.lasting(ctx)
	defer t.s.keep(under)
	tag, err := l.conn.Run(under.ctx, append(statements, remote.Statement{SQL: "COMMIT"})...)
	if err != nil {
		if l.lost(l.failed(err)) {
			return t.lostCommit(ctx, l, err)
		}
		if judge(err) == neverSent {
			return errLostSession(l.shard)
		}
		return public(err)
	}
	if tag != "COMMIT" { // its block had failed
		return errLostSession(l.shard)
	}
	t.committedAt(l.hear())
	return nil
}

// committedAt notes when the transaction has committed.
func (t *Tx) committedAt(ts hlc.Timestamp) {
	t.at = ts
	t.s.committed(ts)
}

// commitSeveral drives a staged or two-phase commit until the client can be answered; what remains
// to be told to participants goes on in the background.
func (t *Tx) commitSeveral(ctx context.Context) error {
	for _, id := range t.order {
		if err := t.links[id].free(); err != nil {
			if rollback := t.Rollback(ctx); rollback != nil {
				return rollback
			}
			return err
		}
	}
	if gid, ok := t.stagedGID(); ok {
		d, effects := t.newStagedDriver(ctx, gid)
		return d.run(effects)
	}
	d, effects := t.newDriver(ctx)
	return d.run(effects)
}

// newDriver begins a two-phase commit; the effects are the prepares.
func (t *Tx) newDriver(ctx context.Context) (*driver, []twophase.Effect) {
	t.r.stats.distributed.Add(1)
	c, effects := twophase.New(t.name(), t.order[1:])
	return t.driverOf(ctx, c, c.GID, c.Participants), effects
}

func (t *Tx) driverOf(ctx context.Context, c coordinator, gid twophase.GID, participants []cluster.ShardID) *driver {
	return &driver{t: t, r: t.r, ctx: ctx, coordinator: c, gid: gid, participants: participants, began: time.Now(), events: make(chan twophase.Event, len(t.order)+1)}
}

// coordinator is the step function of a two-phase or staged commit.
type coordinator interface {
	Step(twophase.Event) []twophase.Effect
}

// driver turns the effects of a coordinator into statements and their answers into
// events. Until the client is answered it is the session's; afterwards a goroutine of the
// router goes on with it.
type driver struct {
	t            *Tx
	r            *Router
	ctx          context.Context
	coordinator  coordinator
	gid          twophase.GID
	participants []cluster.ShardID // that prepare
	events       chan twophase.Event
	began        time.Time // before the first request that can commit the transaction

	answered bool
	aborted  bool                  // certainly
	err      error                 // for the client
	pending  int                   // effects whose event is still to come
	last     func() twophase.Event // one of them that does not run yet
}

// run goes on until the client's answer is known.
func (d *driver) run(effects []twophase.Effect) error {
	d.r.watched.add(d.t.gid(), nil)
	defer d.r.watched.remove(d.t.gid())
	began := time.Now()
	for {
		for _, e := range effects {
			d.do(e)
		}
		if d.answered {
			break
		}
		effects = d.coordinator.Step(d.await())
	}
	d.r.o.Metrics.Commit(began, d.err)
	if t := d.t; (t.ddl || t.loaded >= loadRowsMin) && d.err == nil {
		d.finish() // the next statement needs the new catalog, or the loaded rows, on every shard
	} else if d.pending > 0 {
		d.r.work.Go(d.finish)
	}
	return d.err
}

// finish delivers what is left.
func (d *driver) finish() {
	for d.pending > 0 {
		for _, effect := range d.coordinator.Step(d.await()) {
			d.do(effect)
		}
	}
}

// do starts an effect; those that are answered send an event.
func (d *driver) do(e twophase.Effect) {
	switch e.Kind {
	case twophase.Prepare:
		d.start(func() twophase.Event { return d.prepare(e.Shard) })
		if len(d.participants) == d.pending {
			d.r.stats.flights.Add(1) // all of them at the same time
		}
	case twophase.CommitOwner:
		d.r.stats.flights.Add(1)
		d.start(func() twophase.Event { return d.commitOwner(e) })
	case twophase.Rollback:
		d.detach()
		d.t.links[e.Shard].rollback(d.ctx)
	case twophase.Decide:
		d.start(func() twophase.Event {
			e := d.decide(e.Shard)
			if e.Kind == twophase.OutcomeIs && e.Outcome.State == twophase.Undecided { // it is prepared, for its client to end
				d.r.finished.keep(d.gid)
				return twophase.Event{Kind: twophase.NoOutcome, Shard: e.Shard, Err: unknownOutcome(nil)}
			}
			return e
		})
	case twophase.Resolve:
		d.start(func() twophase.Event { return d.resolve(e) })
	case twophase.Answer:
		d.answered = true
		if e.Err != nil {
			d.err, d.aborted = public(e.Err), e.Outcome.State == twophase.Aborted
			return
		}
		d.r.hear(e.Time)
		d.t.committedAt(e.Time)
	case twophase.Done:
		d.r.finished.forget(d.gid)
	}
}

// start has f carried out, at the latest when an event is awaited.
func (d *driver) start(f func() twophase.Event) {
	d.detach()
	d.pending++
	d.last = f
}

// detach lets the effect that was started last run beside the driver.
func (d *driver) detach() {
	if f := d.last; f != nil {
		d.last = nil
		d.r.work.Go(func() { d.events <- f() })
	}
}

// await gives the next event. An effect that is the only one under way needs no goroutine.
func (d *driver) await() twophase.Event {
	if d.pending--; d.pending == 0 && d.last != nil {
		f := d.last
		d.last = nil
		return f()
	}
	d.detach()
	return <-d.events
}

// prepare makes a participant's part durable.
func (d *driver) prepare(id cluster.ShardID) twophase.Event {
	l := d.t.links[id]
	return l.preparedWith(l.guarded(func() error {
		set, needed := setContext(nil, &shardproto.Context{Above: d.r.ahead()}, shardproto.Versions{})
		if !needed || !d.gid.Staged() {
			return l.exec(d.ctx, shardproto.Prepare(d.gid))
		}
		_, err := l.conn.Run(d.ctx, set, prepareOrder(d.gid)) // its timestamp may be the commit's (T1)
		l.hear()
		return l.failed(err)
	}))
}

// preparedWith tells what a flight that ended with PREPARE TRANSACTION, and with err, means.
func (l *link) preparedWith(err error) twophase.Event {
	id := l.shard
	switch {
	case err == nil && l.open && l.conn.TxStatus() == 'I':
		return twophase.Event{Kind: twophase.Prepared, Shard: id, Time: l.hear()}
	case err == nil:
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: errLostSession(id)}
	case !l.dead && l.conn.TxStatus() == 'E': // it did not come to the PREPARE
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: err}
	}
	switch judge(err) {
	case lostAnswer:
		return twophase.Event{Kind: twophase.PrepareUnknown, Shard: id, Err: serialization(err, "the connection to a shard was lost")}
	case neverSent:
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: errLostSession(id)}
	}
	if code := types.CodeOf(err); code == "40003" || code == "57014" || l.dead && !remote.NotSent(err) {
		// Logged, perhaps: the wait for it was cut short. A connection that is given up reports the
		// context's cause, such as a deadlock, as if the shard had refused.
		return twophase.Event{Kind: twophase.PrepareUnknown, Shard: id, Err: err}
	}
	return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: err}
}

// commitOwner has the owner append the commit point: one record with its rows, the
// decision and the participants.
func (d *driver) commitOwner(e twophase.Effect) twophase.Event {
	l := d.t.links[e.Shard]
	request := shardproto.CommitRequest{GID: d.gid.String(), Above: max(e.Time, d.r.Heard()), Participants: d.participants}
	tag := ""
	err := l.guarded(func() error {
		rows, err := l.conn.Query(d.ctx, request.Statement())
		if err != nil {
			return err
		}
		for rows.NextResult() {
			for rows.Next() {
			}
			tag = rows.Tag()
		}
		return l.finish(rows)
	})
	switch {
	case err == nil && tag == "COMMIT":
		return twophase.Event{Kind: twophase.OwnerCommitted, Time: l.hear()}
	case err == nil:
		return twophase.Event{Kind: twophase.OwnerRefused, Err: errLostSession(e.Shard)}
	}
	v, code := judge(err), types.CodeOf(err)
	if v == lostAnswer || code == "40003" || code == "57014" || panicked(err) {
		return twophase.Event{Kind: twophase.OwnerUnknown, Err: serialization(err, "the connection to the coordinator shard was lost")}
	}
	return twophase.Event{Kind: twophase.OwnerRefused, Err: err}
}

// decide asks the primary of the owner or of a member, whoever it is now, what became of the
// transaction; if nothing is logged there, it is aborted by that.
func (d *driver) decide(id cluster.ShardID) twophase.Event {
	ctx, cancel := context.WithTimeout(d.r.ctx, d.r.o.Limits.Decide)
	defer cancel()
	var o twophase.Outcome
	err := d.r.until(ctx, func() error {
		text, err := d.r.ask(ctx, id, shardproto.Abandon, textParam(d.gid.String()))
		if err == nil {
			o, err = twophase.ParseOutcome(text)
		}
		return err
	})
	if err == nil && o.State == twophase.Aborted && mayBeForgotten(d.began, time.Now()) {
		err = errors.New("the shard may have forgotten a commit")
	}
	if err != nil { // the participants ask it themselves: it must not forget
		d.r.log.Warn("the outcome of a commit is not known", "gid", d.gid, "err", err)
		d.r.finished.keep(d.gid)
		return twophase.Event{Kind: twophase.NoOutcome, Shard: id, Err: unknownOutcome(err)}
	}
	return twophase.Event{Kind: twophase.OutcomeIs, Shard: id, Outcome: o}
}

// mayBeForgotten reports whether a shard may by now have forgotten a commit that was requested after
// began (T13). It allows for clocks of different speed, and also reads the wall clock, since the
// monotonic one stands still while the machine is suspended.
func mayBeForgotten(began, now time.Time) bool {
	return max(now.Sub(began), now.Round(0).Sub(began.Round(0))) > shardproto.CommitKept*9/10
}

// resolve tells a participant the outcome, again and again until it has heard: its intents
// keep others waiting. A participant that is gone for longer asks the owner itself.
func (d *driver) resolve(e twophase.Effect) twophase.Event {
	if !d.r.tell(e.Shard, d.gid, e.Outcome) {
		d.r.finished.keep(d.gid)
	}
	return twophase.Event{Kind: twophase.Resolved, Shard: e.Shard}
}

// tell tells a participant the outcome; false when it could not be reached in time.
func (r *Router) tell(id cluster.ShardID, gid twophase.GID, o twophase.Outcome) bool {
	text := shardproto.Resolve(gid, o)
	ctx, cancel := context.WithTimeout(r.ctx, r.o.Limits.Decide)
	defer cancel()
	err := r.until(ctx, func() error {
		return r.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
			_, err := c.Run(ctx, remote.Statement{SQL: text, Once: true})
			if types.CodeOf(err) == "42704" { // it has heard already
				return nil
			}
			return err
		})
	})
	if err != nil {
		r.log.Warn("could not send the outcome to a participant; it will ask the coordinator shard", "gid", gid, "shard", id, "err", err)
	}
	return err == nil
}

// until calls f again while it fails for a reason that passes.
func (r *Router) until(ctx context.Context, f func() error) error {
	for backoff := retry.NewBackoff(10*time.Millisecond, time.Second); ; {
		err := types.Guarded(f)
		if err == nil || !passing(err) {
			return err
		}
		if m := r.o.Map(); m != nil {
			if err := r.refresh(ctx, m); err != nil {
				return err
			}
		}
		if sleep(ctx, backoff.Next()) != nil {
			return err
		}
	}
}

// ask sends a query of one value to a shard's primary.
func (r *Router) ask(ctx context.Context, id cluster.ShardID, query string, params ...remote.Param) (text string, err error) {
	return r.askIn(ctx, 0, id, query, params...)
}

// askIn is ask in one database.
func (r *Router) askIn(ctx context.Context, database types.OID, id cluster.ShardID, query string, params ...remote.Param) (text string, err error) {
	return r.askFrom(ctx, r.shardsIn(database), remote.Primary, id, query, params...)
}

// askSource is ask of a standby while the primary is away, if the router is a proxy.
func (r *Router) askSource(ctx context.Context, id cluster.ShardID, query string) (text string, err error) {
	shards, from := r.source()
	return r.askFrom(ctx, shards, from, id, query)
}

func (r *Router) askFrom(ctx context.Context, shards *remote.Shards, from remote.ReadFrom, id cluster.ShardID, query string, params ...remote.Param) (text string, err error) {
	err = shards.Do(ctx, id, from, func(c *remote.Conn) error {
		var rows [][][]byte
		rows, err = askOn(ctx, c, remote.Statement{SQL: query, Params: params})
		if ts, perr := shardproto.ParseTimestamp(c.Parameter(shardproto.TimestampParameter)); perr == nil {
			r.hear(ts)
		}
		if err == nil && len(rows) > 0 {
			text = string(rows[len(rows)-1][0])
		}
		return err
	})
	return text, err
}

// askOn runs statements that have nothing to do with who owns what, and gives all their
// rows. What the connection was told of the map before does not hold for them.
func askOn(ctx context.Context, c *remote.Conn, statements ...remote.Statement) (out [][][]byte, err error) {
	ahead := 0
	if t, ok := c.State.(*told); ok && t.Ownership != 0 {
		set, _ := setContext(nil, &shardproto.Context{}, shardproto.Versions{Ownership: t.Ownership})
		t.Ownership, ahead = 0, 1
		statements = append([]remote.Statement{set}, statements...)
	}
	rows, err := c.Exec(ctx, statements...)
	if err != nil {
		return nil, err
	}
	for i := 0; rows.NextResult(); i++ {
		for rows.Next() {
			if i < ahead {
				continue
			}
			row := make([][]byte, len(rows.Raw()))
			for i, b := range rows.Raw() {
				row[i] = bytes.Clone(b)
			}
			out = append(out, row)
		}
	}
	if err := rows.Close(); err != nil {
		if t, ok := c.State.(*told); ok {
			t.forget()
		}
		return out, err
	}
	return out, nil
}

// finisher has owners forget decisions that every participant has heard.
type finisher struct {
	wake chan struct{}
	mu   struct {
		syncutil.Mutex
		stopped bool
		gids    map[cluster.ShardID][]string
		kept    map[twophase.GID]bool // a participant has not heard: the owner must not forget
	}
}

func (f *finisher) init() {
	f.wake = make(chan struct{}, 1)
	f.mu.gids = map[cluster.ShardID][]string{}
	f.mu.kept = map[twophase.GID]bool{}
}

func (f *finisher) keep(gid twophase.GID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.kept[gid] = true
}

func (f *finisher) forget(gid twophase.GID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.kept[gid] {
		delete(f.mu.kept, gid)
		return
	}
	name := gid.String()
	for _, id := range gid.Deciders() {
		f.mu.gids[id] = append(f.mu.gids[id], name)
	}
}

func (f *finisher) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.mu.stopped {
		f.mu.stopped = true
		close(f.wake)
	}
}

// run tells owners once a second, many decisions at a time, and once more at the end.
func (f *finisher) run(r *Router) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			f.flush(r)
			r.follow()
			r.holdSnapshots()
		case <-f.wake:
			f.flush(r)
			return
		}
	}
}

// follow keeps the catalog near the newest one, for what a statement reads in pg_catalog.
func (r *Router) follow() {
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	if _, err := r.renew(ctx); err != nil {
		r.log.Debug("could not check for a newer catalog", "err", err)
	}
}

// forgetMax bounds the gids of one statement.
var forgetMax = threshold.Of("router.forgetMax", 1000, 2, 32)

func (f *finisher) flush(r *Router) {
	f.mu.Lock()
	gids := f.mu.gids
	f.mu.gids = map[cluster.ShardID][]string{}
	f.mu.Unlock()
	for owner, list := range gids {
		for part := range slices.Chunk(list, forgetMax) {
			ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
			_, err := r.ask(ctx, owner, shardproto.Forget, textParam(strings.Join(part, ",")))
			cancel()
			if err != nil { // the owner keeps them: nothing is lost but room
				r.log.Debug("forget", "shard", owner, "err", err)
			}
		}
	}
}
