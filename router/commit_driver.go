package router

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/staged"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// newDriver begins a commit over the transaction's links, and returns the effects that prepare them. The
// commit is parallel if gid lists members, and has two phases otherwise.
func (t *Tx) newDriver(ctx context.Context, gid twophase.GID) (*driver, []twophase.Effect) {
	t.r.stats.distributed.Add(1)
	if gid.Staged() {
		c, effects := staged.New(gid)
		return t.driverOf(ctx, c, gid, gid.Members.List()), effects
	}
	c, effects := twophase.New(gid, t.order[1:])
	return t.driverOf(ctx, c, gid, c.Participants), effects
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
		var loading sync.WaitGroup
		if t.ddl && d.pending > 0 { // the router reads the catalog at the coordinator shard
			loading.Go(func() { t.settle(d.ctx) })
		}
		d.finish() // the next statement needs the new catalog, or the loaded rows, on every shard
		loading.Wait()
	} else if d.pending > 0 {
		d.r.work.Go(d.finish)
	}
	return d.err
}

// takePrepared gives the coordinator the answers to PREPAREs that were pipelined with a statement, in
// place of its first effects, and returns the next ones. errOf returns the error of a link's requests.
func (d *driver) takePrepared(errOf func(*link) error) (effects []twophase.Effect) {
	for _, id := range d.participants {
		l := d.t.links[id]
		effects = append(effects, d.coordinator.Step(l.preparedWith(errOf(l)))...)
	}
	return effects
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
		text, err := d.r.ask(ctx, primaryOf(id), shardproto.Abandon, textParam(d.gid.String()))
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
