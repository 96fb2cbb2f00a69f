package router

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/staged"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/remote"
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

// driver runs a commit protocol: it turns the coordinator's effects into requests to shards, and their
// replies into events. It runs on the session's goroutine until the client's result is known, and then on one
// of the router's.
type driver struct {
	t            *Tx
	r            *Router
	ctx          context.Context
	coordinator  coordinator
	gid          twophase.GID
	participants []cluster.ShardID // the shards that prepare
	events       chan twophase.Event
	began        time.Time // before the first request that can commit the transaction

	answered bool
	aborted  bool                  // the transaction is known to have aborted
	err      error                 // for the client
	pending  int                   // effects whose event is still to come
	last     func() twophase.Event // the latest of them, which has not been started yet
}

// run drives the protocol from the given effects until the client's result is known, and returns it. The rest
// runs in the background, except after DDL, ANALYZE or a bulk load.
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
	if t := d.t; (t.ddl || t.statistics || t.loaded >= loadRowsMin) && d.err == nil {
		var loading sync.WaitGroup
		if t.ddl && d.pending > 0 { // the router reads the catalog at the coordinator shard
			loading.Go(func() { t.adoptCommittedCatalog(d.ctx) })
		}
		d.finish() // the next statement needs the new catalog, statistics or rows on every shard
		loading.Wait()
	} else if d.pending > 0 {
		d.r.work.Go(d.finish)
	}
	return d.err
}

// takePrepared feeds the coordinator the replies to PREPAREs that were pipelined with a statement, in place
// of running its first effects, and returns the next effects. errOf returns the error of a link's requests.
func (d *driver) takePrepared(errOf func(*link) error) (effects []twophase.Effect) {
	for _, id := range d.participants {
		l := d.t.links[id]
		effects = append(effects, d.coordinator.Step(l.prepareEvent(errOf(l)))...)
	}
	return effects
}

// finish runs the protocol's remaining effects, such as telling participants the outcome, until none is
// pending.
func (d *driver) finish() {
	for d.pending > 0 {
		for _, effect := range d.coordinator.Step(d.await()) {
			d.do(effect)
		}
	}
}

// do performs or schedules one effect. An effect that expects a reply later yields an event for await.
func (d *driver) do(e twophase.Effect) {
	switch e.Kind {
	case twophase.Prepare:
		d.start(func() twophase.Event { return d.prepare(e.Shard) })
		if len(d.participants) == d.pending {
			d.r.stats.roundTrips.Add(1) // all of them at the same time
		}
	case twophase.CommitOwner:
		d.r.stats.roundTrips.Add(1)
		d.start(func() twophase.Event { return d.commitCoordinator(e) })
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
			d.err, d.aborted = clientError(e.Err), e.Outcome.State == twophase.Aborted
			return
		}
		d.r.observe(e.Time)
		d.t.committedAt(e.Time)
	case twophase.Done:
		d.r.finished.forget(d.gid)
	}
}

// start schedules f, which performs an effect and returns its event. f begins to run at the next call of start,
// detach or await, so that a lone effect needs no goroutine.
func (d *driver) start(f func() twophase.Event) {
	d.detach()
	d.pending++
	d.last = f
}

// detach starts the most recently scheduled effect in its own goroutine, unless it has started.
func (d *driver) detach() {
	if f := d.last; f != nil {
		d.last = nil
		d.r.work.Go(func() { d.events <- f() })
	}
}

// await returns the next event. If only one effect is pending, it runs that on the caller's goroutine.
func (d *driver) await() twophase.Event {
	if d.pending--; d.pending == 0 && d.last != nil {
		f := d.last
		d.last = nil
		return f()
	}
	d.detach()
	return <-d.events
}

// prepare sends PREPARE TRANSACTION to a participant, and returns the result as an event.
func (d *driver) prepare(id cluster.ShardID) twophase.Event {
	l := d.t.links[id]
	return l.prepareEvent(l.guarded(func() error {
		set, needed := setContext(nil, &shardproto.Context{Above: d.r.ahead()}, shardproto.Versions{})
		if !needed || !d.gid.Staged() {
			return l.exec(d.ctx, shardproto.Prepare(d.gid))
		}
		_, err := l.conn.Run(d.ctx, set, prepareRequest(d.gid)) // its timestamp may be the commit's (T1)
		l.observe()
		return l.noteError(err)
	}))
}

// prepareEvent classifies the result of a pipeline that ended with PREPARE TRANSACTION: prepared, certainly
// failed, or unknown. err is the pipeline's error.
func (l *link) prepareEvent(err error) twophase.Event {
	id := l.shard
	switch {
	case err == nil && l.open && l.conn.TxStatus() == 'I':
		return twophase.Event{Kind: twophase.Prepared, Shard: id, Time: l.observe()}
	case err == nil:
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: errLostSession(id)}
	case !l.dead && l.conn.TxStatus() == 'E': // it failed before the PREPARE
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: err}
	}
	switch classify(err) {
	case lostAnswer:
		return twophase.Event{Kind: twophase.PrepareUnknown, Shard: id, Err: serialization(err, "the connection to a shard was lost")}
	case neverSent:
		return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: errLostSession(id)}
	}
	if code := types.CodeOf(err); code == "40003" || code == "57014" || l.dead && !remote.NotSent(err) {
		// The PREPARE may be logged: only the wait for it was cut short. A connection that is given up
		// reports the context's cause, such as a deadlock, as if the shard had refused.
		return twophase.Event{Kind: twophase.PrepareUnknown, Shard: id, Err: err}
	}
	return twophase.Event{Kind: twophase.PrepareFailed, Shard: id, Err: err}
}

// commitCoordinator has the coordinator shard log the commit point: one record with its rows, the decision
// and the participants. It returns the result as an event.
func (d *driver) commitCoordinator(e twophase.Effect) twophase.Event {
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
		return twophase.Event{Kind: twophase.OwnerCommitted, Time: l.observe()}
	case err == nil:
		return twophase.Event{Kind: twophase.OwnerRefused, Err: errLostSession(e.Shard)}
	}
	v, code := classify(err), types.CodeOf(err)
	if v == lostAnswer || code == "40003" || code == "57014" || panicked(err) {
		return twophase.Event{Kind: twophase.OwnerUnknown, Err: serialization(err, "the connection to the coordinator shard was lost")}
	}
	return twophase.Event{Kind: twophase.OwnerRefused, Err: err}
}

// decide asks the current primary of the coordinator shard, or of a parallel commit's member, for the
// transaction's outcome. If the shard has logged nothing, the request aborts the transaction. decide retries
// for up to Limits.Decide.
func (d *driver) decide(id cluster.ShardID) twophase.Event {
	ctx, cancel := context.WithTimeout(d.r.ctx, d.r.o.Limits.Decide)
	defer cancel()
	var o twophase.Outcome
	err := d.r.retryTransient(ctx, func() error {
		text, err := d.r.queryValue(ctx, primaryOf(id), shardproto.Abandon, textParam(d.gid.String()))
		if err == nil {
			o, err = twophase.ParseOutcome(text)
		}
		return err
	})
	if err == nil && o.State == twophase.Aborted && mayBeForgotten(d.began, time.Now()) {
		err = errors.New("the shard may have forgotten a commit")
	}
	if err != nil { // the participants will ask the shard themselves, so it must keep the decision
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

// resolve delivers the outcome to a participant, whose intents keep others waiting. If the participant stays
// unreachable for Limits.Decide, the decision is kept, and the participant later asks the coordinator shard
// itself.
func (d *driver) resolve(e twophase.Effect) twophase.Event {
	if !d.r.sendOutcome(e.Shard, d.gid, e.Outcome) {
		d.r.finished.keep(d.gid)
	}
	return twophase.Event{Kind: twophase.Resolved, Shard: e.Shard}
}

// sendOutcome commits or rolls back a prepared transaction on a participant, retrying for up to
// Limits.Decide. It reports whether it has succeeded.
func (r *Router) sendOutcome(id cluster.ShardID, gid twophase.GID, o twophase.Outcome) bool {
	text := shardproto.Resolve(gid, o)
	ctx, cancel := context.WithTimeout(r.ctx, r.o.Limits.Decide)
	defer cancel()
	err := r.retryTransient(ctx, func() error {
		return r.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
			_, err := c.Run(ctx, remote.Statement{SQL: text, Once: true})
			if types.CodeOf(err) == "42704" { // already resolved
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
