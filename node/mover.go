package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/copystatus"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// mover carries out the effects of moves: calls on shards by SQL, and the control store.
// It is reshard.Calls.
type mover struct {
	f      *front
	stored storedJob     // the job as it was stored last
	agreed comparison    // of the move at hand
	took   time.Duration // by its last comparison
}

var _ reshard.Calls = (*mover)(nil)

// Save stores a job, and tells whether its end was asked for. One that was aborted leaves no shard
// behind that has not joined.
func (v *mover) Save(ctx context.Context, job *reshard.Job) (bool, error) {
	if job.State == reshard.Aborted {
		if err := v.dismiss(ctx, job); err != nil {
			return false, err
		}
	}
	return v.stored.save(ctx, v.f.o.store, job)
}

func unitsOfMove(m *reshard.Move) []placement.Unit {
	units := make([]placement.Unit, len(m.Units))
	for i, u := range m.Units {
		units[i] = placement.Unit{Space: u.Space, N: u.N}
	}
	return units
}

// Do carries out one effect.
func (v *mover) Do(ctx context.Context, job *reshard.Job, m *reshard.Move, e reshard.Effect) reshard.Event {
	ev, err := v.do(ctx, job, m, e)
	if err != nil {
		v.f.log.Debug("move", "job", job.ID, "move", m.ID, "effect", e.Kind, "err", err)
		return reshard.Event{Kind: reshard.Failed, Text: err.Error()}
	}
	return ev
}

func (v *mover) do(ctx context.Context, job *reshard.Job, m *reshard.Move, e reshard.Effect) (reshard.Event, error) {
	limit := effectLimit[e.Kind]
	if e.Kind == reshard.Drain {
		limit = v.patience()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	units := shard.FormatUnits(unitsOfMove(m))
	switch e.Kind {
	case reshard.Copy:
		return event(reshard.Copied), v.copy(ctx, job, m, units)
	case reshard.Compare:
		return v.verify(ctx, job, m, units)
	case reshard.Seal:
		if len(m.Epochs) != len(m.Units) {
			return reshard.Event{}, errors.New("the epochs of the units are not known")
		}
		m.Sealed = time.Now().UTC()
		_, err := v.one(ctx, m.From, "SELECT helios.seal($1, $2, $3)", units, shard.FormatEpochs(unitsOfMove(m), m.Epochs), millis(v.patience()))
		return event(reshard.IsSealed), err
	case reshard.Drain:
		return v.drain(ctx, job, m, units)
	case reshard.StopRead:
		ts, err := v.timestamp(ctx, m.From, "SELECT helios.reads_off($1, $2)", units, millis(v.patience()))
		if err != nil {
			return event(reshard.Lost), nil //nolint:nilerr // a seal that is gone is an event of its own
		}
		return reshard.Event{Kind: reshard.ReadsOff, Time: ts}, nil
	case reshard.Flip:
		return v.flip(ctx, m, e.Time)
	case reshard.Unseal:
		return reshard.Event{}, undoMove(ctx, v.f.o.store, m.From, unitsOfMove(m), m.Epochs)
	case reshard.Await:
		return event(reshard.Serving), v.await(ctx, m, units)
	case reshard.Clean:
		if _, err := v.one(ctx, m.To, "SELECT helios.copy_stop($1)", copyKey(job, m)); err != nil {
			return reshard.Event{}, err
		}
		_, err := v.one(ctx, m.From, "SELECT helios.drop_units($1)", units)
		return event(reshard.Cleaned), err
	case reshard.Discard:
		return event(reshard.Cleaned), v.discard(ctx, job, m, units)
	}
	return reshard.Event{}, fmt.Errorf("unknown effect %q", e.Kind)
}

// effectLimit bounds each effect; what takes longer has failed and is tried again.
var effectLimit = map[reshard.Kind]time.Duration{
	reshard.Copy: 10 * time.Minute, reshard.Compare: 10 * time.Minute, reshard.Seal: 5 * time.Second,
	reshard.StopRead: 2 * time.Second, reshard.Flip: 5 * time.Second,
	reshard.Unseal: 5 * time.Second, reshard.Await: 5 * time.Second, reshard.Clean: time.Minute, reshard.Discard: time.Minute,
}

func event(k reshard.Kind) reshard.Event { return reshard.Event{Kind: k} }

func copyKey(job *reshard.Job, m *reshard.Move) string { return fmt.Sprintf("%d.%d", job.ID, m.ID) }

func (v *mover) one(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error) {
	return v.f.peers.one(ctx, id, text, args...)
}

// copy has the target copy and follow, and returns when it is close behind the source.
func (v *mover) copy(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) error {
	v.agreed = comparison{}
	began := time.Now()
	_, err := v.one(ctx, m.To, "SELECT helios.copy_start($1, $2, $3::int, $4::int)",
		copyKey(job, m), units, strconv.Itoa(int(m.From)), strconv.Itoa(job.Streams))
	if err != nil {
		return err
	}
	for looked := began; ; {
		s, err := v.status(ctx, job, m)
		if err != nil {
			return err
		}
		if s.State == copystatus.Following {
			m.CopyMS = max(1, time.Since(began).Milliseconds())
			return nil
		}
		if time.Since(looked) > time.Second {
			looked = time.Now()
			if err := v.wanted(ctx, job); err != nil {
				return err
			}
		}
		if err := sleep(ctx, min(2*time.Millisecond+time.Since(began)/32, 20*time.Millisecond)); err != nil {
			return err
		}
	}
}

// wanted looks whether a job is to go on, for effects that may take minutes.
func (v *mover) wanted(ctx context.Context, job *reshard.Job) error {
	if now, _, err := jobDoc(v.f.o.store, job.ID).Load(ctx); err == nil && now.Abort && !job.Abort {
		return errors.New("the job is to be aborted")
	}
	return nil
}

func (v *mover) status(ctx context.Context, job *reshard.Job, m *reshard.Move) (copystatus.Status, error) {
	text, err := v.one(ctx, m.To, "SELECT helios.copy_status($1)", copyKey(job, m))
	if err != nil {
		return copystatus.Status{}, err
	}
	return noted(m, text)
}

// noted reads the status of a copy, and notes in the move how far it has come.
func noted(m *reshard.Move, text string) (copystatus.Status, error) {
	s, err := copystatus.Parse(text)
	if err == nil {
		m.Rows, m.Bytes = s.Rows, s.Bytes
		if !s.Running() {
			err = errNoSuchCopy
		}
	}
	return s, err
}

// drain waits until nothing of the units is undecided, the target has everything, how far their
// sequences have come, too, and the digests of what has changed since the last comparison agree.
func (v *mover) drain(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) (reshard.Event, error) {
	source, err := v.standing(ctx, m, "SELECT helios.drain($1, $2::int)", units)
	if err != nil {
		return event(reshard.Lost), nil //nolint:nilerr // as above
	}
	return v.compared(ctx, job, m, units, source, reshard.IsDrained)
}

// standing asks the source what the target is to have.
func (v *mover) standing(ctx context.Context, m *reshard.Move, query, units string) (shard.Standing, error) {
	text, err := v.one(ctx, m.From, query, units, strconv.Itoa(v.f.current.Load().SlotCount()))
	if err != nil {
		return shard.Standing{}, err
	}
	return shard.ParseStanding(text)
}

// flip is the commit point of a move: one compare-and-set makes the target the owner.
func (v *mover) flip(ctx context.Context, m *reshard.Move, floor hlc.Timestamp) (reshard.Event, error) {
	kind := reshard.FlipDone
	_, err := consensus.ClusterMap(v.f.o.store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		units := unitsOfMove(m)
		kind = reshard.FlipDone
		if o := ownerOf(now, units[0]); o.Shard == m.To && o.Epoch > m.Epochs[0] {
			return now, nil // done before
		}
		for i, u := range units {
			if o := ownerOf(now, u); o.Shard != m.From || o.Epoch != m.Epochs[i] {
				kind = reshard.FlipLost
				return now, nil
			}
		}
		return now.Edit(func(next *cluster.Map) error {
			next.Floor = max(next.Floor, uint64(floor))
			for i, u := range units {
				setOwner(next, u, cluster.Owner{Shard: m.To, Epoch: m.Epochs[i] + 2})
			}
			return nil
		})
	})
	if err == nil && kind == reshard.FlipDone {
		m.PauseMS = max(1, time.Since(m.Sealed).Milliseconds())
	}
	return event(kind), err
}

// await waits a little for the target to hear of the flip: that it has not at once is no failure.
func (v *mover) await(ctx context.Context, m *reshard.Move, units string) error {
	for pause := time.Millisecond; pause < 100*time.Millisecond; pause *= 2 {
		if text, err := v.one(ctx, m.To, "SELECT helios.owns($1)", units); err != nil || text == "t" {
			return err
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
	return errors.New("the target has not taken over yet")
}

// discard undoes a move: the units go back if they were sealed, the copy is dropped.
func (v *mover) discard(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) error {
	if err := undoMove(ctx, v.f.o.store, m.From, unitsOfMove(m), m.Epochs); err != nil {
		return err
	}
	if _, err := v.one(ctx, m.To, "SELECT helios.copy_stop($1)", copyKey(job, m)); err != nil {
		return err
	}
	_, err := v.one(ctx, m.To, "SELECT helios.drop_units($1)", units)
	return err
}

// undoMove makes the source the owner again with the next epoch, which ends seal and
// reads-off there; nothing if the flip or another undoing came first. epochs are those
// at the seal, nil if there was none.
func undoMove(ctx context.Context, store consensus.Store, from cluster.ShardID, units []placement.Unit, epochs []uint32) error {
	if len(epochs) != len(units) {
		return nil
	}
	_, err := consensus.ClusterMap(store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		for i, u := range units {
			if o := ownerOf(now, u); o.Shard != from || o.Epoch != epochs[i] {
				return now, nil
			}
		}
		return now.Edit(func(next *cluster.Map) error {
			for i, u := range units {
				setOwner(next, u, cluster.Owner{Shard: from, Epoch: epochs[i] + 1})
			}
			return nil
		})
	})
	return err
}

func ownerOf(m *cluster.Map, u placement.Unit) cluster.Owner {
	if u.Space == 0 {
		return m.Slots[u.N]
	}
	o, _ := m.Cell(u.Space, u.N)
	return o
}

func setOwner(m *cluster.Map, u placement.Unit, o cluster.Owner) {
	if u.Space == 0 {
		m.Slots[u.N] = o
		return
	}
	cells := m.CellSets[u.Space].Cells
	i := slices.IndexFunc(cells, func(c cluster.CellOwner) bool { return c.Cell == u.N })
	if i >= 0 {
		cells[i].Owner = o
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Prepare lets new shards join and plans the moves.
func (v *mover) Prepare(ctx context.Context, job *reshard.Job) error {
	if len(job.Shards) > 1 {
		if err := v.f.router.SpreadKeys(ctx); types.CodeOf(err) == "0A000" {
			return fmt.Errorf("%w: %w", reshard.ErrRefused, err)
		} else if err != nil {
			return err
		}
	}
	m := v.f.current.Load()
	for _, id := range job.Shards {
		if s, ok := m.Shard(id); !ok || s.State == cluster.Joining {
			if err := v.join(ctx, job, id); err != nil {
				return fmt.Errorf("shard %d: %w", id, err)
			}
		}
	}
	if len(job.Moves) > 0 {
		return nil
	}
	now, _, err := consensus.ClusterMap(v.f.o.store).Load(ctx)
	if err != nil {
		return err
	}
	var shards []hashring.Shard
	for _, s := range now.Shards {
		shards = append(shards, hashring.Shard{ID: s.ID, Weight: s.Weight})
	}
	weights, err := v.weights(ctx)
	if err != nil {
		return err
	}
	moves, err := reshard.Plan(now, shards, weights, v.zones(now))
	if err != nil {
		return fmt.Errorf("%w: %w", reshard.ErrRefused, err)
	}
	bytes, err := v.f.unitBytes(ctx)
	if err != nil {
		return err
	}
	job.Moves = reshard.Cut(moves, bytes)
	return nil
}

// weights counts the rows of the units of tables with units of their own.
func (v *mover) weights(ctx context.Context) (reshard.Weights, error) {
	out := reshard.Weights{}
	for rel := range v.f.router.Catalog().Relations() {
		p := rel.Placement.Strategy
		if rel.Virtual || rel.Kind != catalog.KindTable || p != catalog.Vector && p != catalog.Range && p != catalog.Geo {
			continue
		}
		text := fmt.Sprintf("SELECT helios_slot, count(*) FROM %s GROUP BY helios_slot", sql.Name{rel.Schema, rel.Name})
		for _, s := range v.f.current.Load().Shards {
			n, ok := s.PrimaryNode()
			if !ok {
				return nil, types.Errorf("57P03", "shard %d has no primary", s.ID)
			}
			rows, err := v.f.askIn(ctx, n.SQL, rel.Database, text)
			if err != nil {
				return nil, err
			}
			for _, r := range rows {
				out[reshard.Unit{Space: uint32(rel.OID), N: uint32(r[0].AsInt())}] += r[1].AsInt()
			}
		}
	}
	return out, nil
}

// zones tells of the units of geo-placed tables which zone they belong to.
func (v *mover) zones(m *cluster.Map) reshard.Zones {
	out := reshard.Zones{}
	for rel := range v.f.router.Catalog().Relations() {
		if rel.Placement.Strategy != catalog.Geo {
			continue
		}
		for _, c := range m.CellSets[uint32(rel.OID)].Cells {
			if zone := placement.ZoneOf(c.Cell); zone < len(rel.Placement.Zones) {
				out[reshard.Unit{Space: uint32(rel.OID), N: c.Cell}] = rel.Placement.Zones[zone].Name
			}
		}
	}
	return out
}
