package txntable

import (
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/staged"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/types"
)

// rules are those of the staged commit and of retention. Each one's test must fail without it.
var rules = map[string]func(*testing.T){
	"T13 only a serving primary says not prepared":        restartedParticipant,
	"T13 an abort waits for its router":                   pausedRouter,
	"T13 a reader looks for the resolution again":         slowReader,
	"T29 a commit needs every PREPARE":                    simulate,
	"T29 the commit is at the greatest prepare timestamp": simulate,
	"T29 a vote waits for a PREPARE in flight":            simulate,
	"T8 undecided is a promise":                           simulate,
	"T29 an absent member logs an abort":                  simulate,
	"T29 an abort in flight refuses a PREPARE":            simulate,
	"T29 the router aborts only by recovery":              simulate,
	"T29 a member keeps the commit":                       simulate,
	"T29 a standby asks the primaries":                    simulate,
}

func TestRules(t *testing.T) {
	for name, hold := range rules {
		t.Run(name, hold)
	}
}

// simulate runs staged commits over three shards under a simulated clock. Messages are late or lost,
// logs stall, routers die, and members read and recover while the router is still at work.
func simulate(t *testing.T) {
	seed := uint64(crc32.ChecksumIEEE([]byte(t.Name())))
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{t: t, shards: nodes{}, random: rand.New(rand.NewPCG(seed, 0))}
		for id := twophase.ShardID(1); id <= 3; id++ {
			s.shards[id] = s.shards.start(t, id)
		}
		s.standby = s.shards.start(t, 1) // which has applied nothing
		s.standby.Locked(func() { s.standby.Pipeline.StepDownLocked() })
		states := map[twophase.State]int{}
		for seq := uint64(1); seq <= 400 && !t.Failed(); seq++ {
			states[s.transaction(seq)]++
		}
		if !t.Failed() && min(states[twophase.Committed], states[twophase.Aborted]) < 50 {
			t.Errorf("outcomes: %v", states)
		}
		for _, n := range s.shards { // the routers return, and learn of the aborts that were logged without them
			n.Delivered(n.aborts())
		}
		for range 3 {
			time.Sleep(AbortKept + time.Second)
			for _, n := range s.shards {
				n.check(n.Pipeline.RaiseCeiling(t.Context()))
				n.Recover(t.Context())
			}
		}
		for id, n := range s.shards {
			if left := n.Decisions(); left > 0 && !t.Failed() {
				t.Errorf("shard %d keeps %d decisions for ever", id, left)
			}
		}
	})
}

type simulation struct {
	t       *testing.T
	shards  nodes
	standby *node
	actors  sync.WaitGroup

	mu     sync.Mutex
	random *rand.Rand
	history
}

// history is what the actors have seen of one transaction.
type history struct {
	gid          twophase.GID
	prepared     map[twophase.ShardID]hlc.Timestamp
	outcomes     []twophase.Outcome // that anybody has acted on
	above        hlc.Timestamp      // readers were promised a commit above it
	acknowledged bool
}

func (s *simulation) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *simulation) draw(n int) (x int) {
	s.locked(func() { x = s.random.IntN(n) })
	return x
}

func (s *simulation) delay() { time.Sleep(time.Duration(s.draw(10_000)) * time.Microsecond) }

// transaction runs one commit to its end, and checks its history.
func (s *simulation) transaction(seq uint64) twophase.State {
	members, _ := twophase.MembersOf([]twophase.ShardID{1, 2, 3}[:2+s.draw(2)])
	gid := twophase.GID{Incarnation: 7, Seq: seq, Owner: 1, Members: members}
	s.history = history{gid: gid, prepared: map[twophase.ShardID]hlc.Timestamp{}}
	s.actors.Go(s.router)
	s.actors.Go(func() { s.read(s.standby) })
	for _, id := range members.List() {
		n := s.shards[id]
		s.actors.Go(func() { s.read(n); s.read(n) })
		s.actors.Go(func() { s.delay(); n.Pause(); s.delay(); n.Resume() })
		if s.draw(3) == 0 {
			s.actors.Go(func() { s.delay(); s.delay(); s.recover(n) })
		}
	}
	s.actors.Wait()
	for _, id := range members.List() {
		s.shards[id].restart() // only what is stored counts from here on
	}
	for _, id := range members.List() {
		s.recover(s.shards[id])
	}
	return s.check()
}

func (s *simulation) check() twophase.State {
	final := twophase.Outcome{State: twophase.Aborted}
	for id, at := range s.prepared {
		o, ok := s.shards[id].Resolved(Preparation{s.gid.String(), at})
		if !ok {
			s.t.Errorf("%s stays prepared on shard %d", s.gid, id)
		}
		final, s.outcomes = o, append(s.outcomes, o)
	}
	for _, o := range s.outcomes {
		if o != final {
			s.t.Errorf("%s has the outcomes %v and %v", s.gid, o, final)
		}
	}
	if final.State != twophase.Committed {
		return final.State
	}
	for _, id := range s.gid.Members.List() {
		if at, ok := s.prepared[id]; !ok || at > final.Time {
			s.t.Errorf("%s is %v, and shard %d has prepared it at %d", s.gid, final, id, at)
		}
	}
	if final.Time <= s.above {
		s.t.Errorf("%s is %v, under a reader at %d", s.gid, final, s.above)
	}
	return final.State
}

// router drives the commit. It may die after any event; what it has sent still arrives.
func (s *simulation) router() {
	c, effects := staged.New(s.gid)
	events := make(chan twophase.Event, 3*len(s.gid.Members))
	for s.draw(20) > 0 {
		for _, e := range effects {
			switch e.Kind {
			case twophase.Done:
				return
			case twophase.Answer:
				s.answer(e)
			default:
				s.actors.Go(func() { s.send(e, events) })
			}
		}
		effects = c.Step(<-events)
	}
}

var errLost = errors.New("lost")

func (s *simulation) answer(e twophase.Effect) {
	s.locked(func() {
		if s.acknowledged = e.Err == nil; e.Outcome.State != 0 {
			s.outcomes = append(s.outcomes, e.Outcome)
		}
	})
}

// send carries out an effect on its shard.
func (s *simulation) send(e twophase.Effect, events chan<- twophase.Event) {
	n, name, ctx := s.shards[e.Shard], s.gid.String(), s.t.Context()
	reply := func(kind twophase.Kind, at hlc.Timestamp, o twophase.Outcome) {
		events <- twophase.Event{Kind: kind, Shard: e.Shard, Time: at, Outcome: o, Err: errLost}
	}
	broken := s.draw(5) == 0
	if broken { // the router gives up, and the message may arrive all the same
		reply(map[twophase.Kind]twophase.Kind{
			twophase.Prepare: twophase.PrepareUnknown, twophase.Decide: twophase.NoOutcome, twophase.Resolve: twophase.Resolved,
		}[e.Kind], 0, twophase.Outcome{})
		if s.draw(3) == 0 {
			return
		}
		reply = func(twophase.Kind, hlc.Timestamp, twophase.Outcome) {}
	}
	switch s.delay(); e.Kind {
	case twophase.Prepare:
		p, err := n.tryPrepare(name)
		if err != nil {
			wantCode(s.t, err, "40001")
			reply(twophase.PrepareFailed, 0, twophase.Outcome{})
			return
		}
		s.locked(func() { s.prepared[e.Shard] = p.At })
		reply(twophase.Prepared, p.At, twophase.Outcome{})
	case twophase.Decide:
		o, err := n.Abandon(ctx, name)
		n.check(err)
		reply(twophase.OutcomeIs, 0, o)
	case twophase.Resolve:
		s.ignoreAbsent(n.Resolve(ctx, name, e.Outcome))
		reply(twophase.Resolved, 0, twophase.Outcome{})
	}
}

func (s *simulation) ignoreAbsent(err error) {
	if err != nil && types.CodeOf(err) != "42704" {
		s.t.Error(err)
	}
}

// read asks for the outcome at a snapshot that may be ahead of all clocks.
func (s *simulation) read(n *node) {
	s.delay()
	at := hlc.At(time.Now().UnixMilli()+int64(s.draw(20)), 0)
	var acknowledged bool
	s.locked(func() { acknowledged = s.acknowledged })
	o, err := n.Lookup(s.t.Context(), Preparation{GID: s.gid.String()}, at)
	n.check(err)
	if acknowledged && o.State != twophase.Committed {
		s.t.Errorf("%s was acknowledged, and a later reader finds it %v", s.gid, o)
	}
	s.locked(func() {
		if o.State == twophase.Undecided {
			s.above = max(s.above, at)
		} else {
			s.outcomes = append(s.outcomes, o)
		}
	})
}

// recover has a member that holds intents finish the transaction.
func (s *simulation) recover(n *node) {
	if n.InDoubt().Len() > 0 {
		s.ignoreAbsent(n.ResolveByCoordinator(s.t.Context(), s.gid.String()))
	}
}
