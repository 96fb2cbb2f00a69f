package shard

import (
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/twophase"
)

// resolutions remembers what became of transactions that were prepared here. A scan that
// began before a RESOLVE was applied goes on to meet the intents, when the owner may have
// forgotten the transaction; and a statement that began while it was prepared may pass
// over a version whose client had been answered before. It is filled by the applier, on
// primaries and standbys alike.
type resolutions struct {
	of    map[preparation]resolved
	prune int                                // entries at which the old ones are looked for again
	since hlc.Timestamp                      // all that committed above it are there
	last  map[twophase.ShardID]hlc.Timestamp // the greatest commit timestamp of what each shard has decided
}

// preparation is one transaction that was prepared here. A client may use its name again,
// so the prepare timestamp belongs to it.
type preparation struct {
	gid string
	at  hlc.Timestamp
}

type resolved struct {
	outcome twophase.Outcome
	when    time.Time
}

const (
	resolvedKept     = time.Minute // at least, and as long as a snapshot is open that is older
	resolvedPruneMin = 4096
)

// note keeps an outcome. oldest is the oldest open snapshot, 0 for none.
func (r *resolutions) note(p preparation, o twophase.Outcome, now time.Time, oldest hlc.Timestamp) {
	if r.of == nil {
		r.of, r.prune, r.last = map[preparation]resolved{}, resolvedPruneMin, map[twophase.ShardID]hlc.Timestamp{}
	}
	r.of[p] = resolved{o, now}
	decider := deciderOf(p.gid)
	r.last[decider] = max(r.last[decider], o.Time)
	if len(r.of) < r.prune {
		return
	}
	for p, x := range r.of {
		needed := oldest != 0 && oldest.Millis() <= x.when.UnixMilli()+resolvedKept.Milliseconds()
		if now.Sub(x.when) > resolvedKept && !needed {
			delete(r.of, p)
			r.since = max(r.since, x.outcome.Time)
		}
	}
	r.prune = max(resolvedPruneMin, 2*len(r.of))
}

// noteResolution remembers what became of a transaction that is prepared here: committed at ts, or
// aborted if that is 0.
func (s *Shard) noteResolution(gid string, ts hlc.Timestamp) {
	o := twophase.Outcome{State: twophase.Aborted}
	if ts != 0 {
		o = twophase.Outcome{State: twophase.Committed, Time: ts}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	prepared := preparation{gid: gid}
	if p := s.mu.prepared[gid]; p != nil {
		prepared.at = p.time
	}
	s.mu.resolutions.note(prepared, o, time.Now(), s.oldestSnapshot())
}

// resolved returns the outcome of a transaction whose RESOLVE record the applier has reached. The
// store may still hold its intents.
func (s *Shard) resolved(p preparation) (twophase.Outcome, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, ok := s.mu.resolutions.of[p]
	return x.outcome, ok
}

// deciderOf gives the shard that decides a transaction, 0 for none.
func deciderOf(gid string) twophase.ShardID {
	g, _ := twophase.ParseGID(record.WholeGID(gid))
	return g.Owner
}

// decidedOver gives the greatest commit timestamp, up to a newest, of the transactions that were
// prepared here at or below a snapshot and committed above it by one of these shards. If some may be
// forgotten, it is the newest.
func (s *Shard) decidedOver(at, newest hlc.Timestamp, by []twophase.ShardID) (over hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.mu.resolutions
	if at < r.since {
		return newest
	}
	if !slices.ContainsFunc(by, func(id twophase.ShardID) bool { return r.last[id] > at }) {
		return 0 // they are silent still
	}
	for p, x := range r.of {
		if p.at <= at && at < x.outcome.Time && x.outcome.Time <= newest && slices.Contains(by, deciderOf(p.gid)) {
			over = max(over, x.outcome.Time)
		}
	}
	return over
}

// undecidedNow lists the transactions that are prepared here and decided elsewhere: of those
// that are decided here a statement sees what was answered before it began.
func (s *Shard) undecidedNow() []preparation {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []preparation
	for gid, p := range s.mu.prepared {
		if p.time != 0 && (record.WholeGID(gid) == gid || !isLocal(gid)) {
			out = append(out, preparation{gid, p.time})
		}
	}
	return out
}

// undecidedOwners lists the other shards that decide what is prepared here.
func (s *Shard) undecidedOwners() (owners []twophase.ShardID) {
	for _, p := range s.undecidedNow() {
		if id := deciderOf(p.gid); id != 0 && id != s.opts.ID && !slices.Contains(owners, id) {
			owners = append(owners, id)
		}
	}
	return owners
}

// Heard notes that every participant knows a decision. An aborted transaction is forgotten
// at the next occasion; a committed one only when no snapshot at or above its timestamp
// can meet an intent of it any more, anywhere (T13).
func (s *Shard) Heard(gids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, gid := range gids {
		if d, ok := s.mu.decided[gid]; ok {
			d.participants = nil
			s.mu.decided[gid] = d
		}
	}
}

// heard notes that one participant of a transaction knows what became of it.
func (s *Shard) heard(gid string, participant twophase.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d, ok := s.mu.decided[gid]; ok {
		d.participants = slices.DeleteFunc(slices.Clone(d.participants), func(p twophase.ShardID) bool { return p == participant })
		s.mu.decided[gid] = d
	}
}

// forgettable tells whether everybody who reads at or above a timestamp began after what
// happened then was resolved everywhere; mu is held.
func (s *Shard) forgettable(at hlc.Timestamp) bool {
	if at.Millis() > s.clock.Last().Millis()-horizonBehind {
		return false
	}
	for _, held := range s.mu.holds {
		if held.oldest <= at {
			return false
		}
	}
	return true
}

// dropDecisions forgets in memory the decisions whose rows a batch deletes; mu is held.
func (s *Shard) dropDecisions(b *storage.Batch) {
	for op := range b.Ops() {
		if op.Kind == storage.OpDeleteMeta && len(op.Key) > len(decisionMeta) && string(op.Key[:len(decisionMeta)]) == decisionMeta {
			delete(s.mu.decided, string(op.Key[len(decisionMeta):]))
		}
	}
}
