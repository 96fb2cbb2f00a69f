package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// SealDeadline is how long writes to moving units may be blocked. After it, the source unseals the units
// itself, unless it has already turned their reads off; then the control store decides. A driver that is far
// from the shards asks for more, up to SealDeadlineMax.
const (
	SealDeadline    = 500 * time.Millisecond
	SealDeadlineMax = 2 * time.Second
)

// ownedPerRecord bounds the units of one OWN record.
var ownedPerRecord = threshold.Of("shard.ownedPerRecord", 4096, 128, 512)

// Adopt brings the shard's ownership in line with a cluster map. A primary logs the changes; a standby only
// notes the map, and gets the changes through the log.
func (s *Shard) Adopt(ctx context.Context, m *cluster.Map) error {
	s.mu.Lock()
	if !s.pipeline.LeadingLocked() {
		s.noteMap(m)
		s.mu.Unlock()
		return nil
	}
	own, lost := s.mu.units.diff(m, s.opts.ID)
	s.mu.Unlock()
	if len(own.Units) > 0 && !seeded("T20 a new owner begins above the old one's reads") {
		s.clock.Observe(own.Floor)
	}
	for _, o := range []record.Ownership{own, lost} {
		if len(o.Units) == 0 {
			continue
		}
		for chunk := range slices.Chunk(o.Units, ownedPerRecord) {
			if _, err := s.pipeline.Log(ctx, wal.TypeOwn, func(hlc.Timestamp) ([]byte, error) {
				o.Units = slices.DeleteFunc(slices.Clone(chunk), s.mu.units.hasEpoch) // an earlier attempt may have been logged although its reply was lost
				return o.Encode(), nil
			}); err != nil {
				return fmt.Errorf("adopt map version %d: %w", m.Version, err)
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteMap(m)
	s.pipeline.AnnounceLocked()
	return nil
}

// noteMap stores the parts of a cluster map that are not logged: its versions and its set of shards. mu must
// be held.
func (s *Shard) noteMap(m *cluster.Map) {
	s.mu.adopted, s.mu.members = max(s.mu.adopted, m.Ownership), max(s.mu.members, m.Members)
	s.mu.roster = roster{m}
	s.notified.Broadcast() // a shard that leaves reports its end before it is gone
}

// OwnAll makes a shard that is the whole cluster the owner of every slot, and of the given units of tables.
// It must be called before the first statement, and again as tables are created. If Options.Slots is 0, a new
// store gets one slot, which suffices where nothing moves and keeps rows in primary key order; an existing
// store keeps its number of slots.
func (s *Shard) OwnAll(ctx context.Context, tables []placement.Unit) error {
	o := record.Ownership{Version: 1}
	s.mu.Lock()
	if s.opts.Slots == 0 {
		s.opts.Slots = max(1, len(s.mu.units.of(0).list))
	}
	want := tables
	for slot := range s.opts.Slots {
		want = append(want, placement.Unit{N: uint32(slot)})
	}
	for _, u := range want {
		if s.mu.units.state[u].Epoch == 0 {
			o.Units = append(o.Units, record.OwnedUnit{Unit: u, Epoch: 1, State: record.UnitOwned})
		}
	}
	s.mu.Unlock()
	if len(o.Units) == 0 {
		return nil
	}
	_, err := s.pipeline.Log(ctx, wal.TypeOwn, func(hlc.Timestamp) ([]byte, error) { return o.Encode(), nil })
	return err
}

// Seal blocks new writes to units that are about to move, and returns an LSN that includes the seal record.
// Transactions that have already written there may still commit before that record. The units are unsealed
// automatically after deadline.
//
// epochs are those of the units in the map that the cutover will replace. A shard that has not yet adopted
// them waits briefly. If it adopted them only after turning reads off, it would consider the units returned
// and write to them, and the cutover would not notice.
func (s *Shard) Seal(ctx context.Context, units []placement.Unit, epochs []uint32, deadline time.Duration) (wal.LSN, error) {
	if len(epochs) != len(units) {
		return 0, types.Errorf("22023", "%d epochs for %d units", len(epochs), len(units))
	}
	wait, cancel := context.WithTimeoutCause(ctx, SealDeadline, errUnitState)
	defer cancel()
	err := s.pipeline.Wait(wait, func() (bool, error) { return s.mu.units.hasEpochs(units, epochs), nil })
	if err != nil {
		return 0, err
	}
	_, err = s.pipeline.Log(ctx, wal.TypeSeal, func(ts hlc.Timestamp) ([]byte, error) {
		for i, u := range units {
			if s.mu.units.state[u].Epoch != epochs[i] {
				return nil, errUnitState
			}
		}
		payload, err := s.changeUnitState(units, record.UnitOwned, record.UnitSealed, ts)
		if err == nil { // writes are blocked from here on, even if the caller never gets the reply
			term := s.pipeline.TermLocked()
			s.threads.Go(func() { s.unsealAfter(term, ts, units, deadline) })
		}
		return payload, err
	})
	if err != nil {
		return 0, err
	}
	return s.Applied(), nil
}

// reloadUnits reloads the ownership from the store at the start of a term, because a record that this node
// appended in an earlier term may have been lost. The driver that sealed units or turned their reads off may
// be gone, so their deadlines restart. A map that the node received as a standby stops counting as adopted if
// the log lacks its changes: routers that have it then wait for Adopt, because the shard would not find the
// rows that it has just been given. mu must be held.
func (s *Shard) reloadUnits(term uint32) error {
	own, err := loadUnits(s.store())
	if err != nil {
		return err
	}
	s.mu.units = own
	if m := s.mu.roster.m; m != nil {
		if gained, lost := own.diff(m, s.opts.ID); len(gained.Units)+len(lost.Units) > 0 {
			s.mu.adopted = 0
		}
	}
	now, byState := s.clock.Last(), map[record.UnitState][]placement.Unit{}
	for u, x := range own.state {
		byState[x.State] = append(byState[x.State], u)
	}
	if units := byState[record.UnitSealed]; len(units) > 0 {
		s.threads.Go(func() { s.unsealAfter(term, now, units, SealDeadline) })
	}
	if units := byState[record.UnitReadsOff]; len(units) > 0 && s.opts.Undo != nil {
		s.threads.Go(func() { s.undoAfter(term, now, units, SealDeadline) })
	}
	return nil
}

// unsealAfter unseals the units that are still sealed after the deadline, because the move's driver has not
// continued.
func (s *Shard) unsealAfter(term uint32, since hlc.Timestamp, units []placement.Unit, deadline time.Duration) {
	for s.sleepUntilDeadline(deadline) {
		left := s.unitsStillIn(term, since, record.UnitSealed, units) // after reads-off the control store decides
		if len(left) == 0 {
			return
		}
		err := s.setState(s.ctx, wal.TypeSeal, left, record.UnitSealed, record.UnitOwned)
		if err == nil {
			return
		}
		if !errors.Is(err, errUnitState) && s.ctx.Err() == nil {
			s.logger.Warn("unseal", "shard", s.opts.ID, "err", err)
		}
	}
}

// sleepUntilDeadline sleeps for deadline, clamped to between SealDeadline and SealDeadlineMax. It returns
// false if the shard closes first.
func (s *Shard) sleepUntilDeadline(deadline time.Duration) bool {
	select {
	case <-time.After(min(max(deadline, SealDeadline), SealDeadlineMax)):
		return true
	case <-s.ctx.Done():
		return false
	}
}

// unitsStillIn returns those of units that have been in state since the timestamp since or longer, or none if
// this node is not the primary of term. A unit that re-entered the state later has its own deadline.
func (s *Shard) unitsStillIn(term uint32, since hlc.Timestamp, state record.UnitState, units []placement.Unit) []placement.Unit {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.pipeline.LeadsInLocked(term) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(units), func(u placement.Unit) bool {
		x := s.mu.units.state[u]
		return x.State != state || x.Since > since
	})
}

var errUnitState = types.Errorf("55000", "the units are not in the state that the move expects")

// setState logs a change of the units' state from from to to. It fails unless all are in state from.
func (s *Shard) setState(ctx context.Context, typ wal.Type, units []placement.Unit, from, to record.UnitState) error {
	_, err := s.pipeline.Log(ctx, typ, func(ts hlc.Timestamp) ([]byte, error) { return s.changeUnitState(units, from, to, ts) })
	return err
}

// changeUnitState changes the state of units in memory, and returns the payload of the record at ts that logs
// the change. The new state thus restricts commits from that record on, before it is applied. Either all
// units change or none. mu must be held.
func (s *Shard) changeUnitState(units []placement.Unit, from, to record.UnitState, ts hlc.Timestamp) ([]byte, error) {
	var o record.Ownership
	for _, u := range units {
		x, ok := s.mu.units.state[u]
		if !ok || x.State != from {
			return nil, errUnitState
		}
		x.State, x.Since = to, ts
		o.Units = append(o.Units, x)
	}
	payload := o.Encode()
	if err := commit.Fits(payload); err != nil {
		return nil, err
	}
	for _, x := range o.Units {
		s.mu.units.set(x)
	}
	return payload, nil
}

// Drained reports whether sealed units have no undecided or unapplied writes: the seal and every commit
// before it are applied, and no prepared transaction has written or locked rows there. Commits after the seal
// concern other units.
func (s *Shard) Drained(units []placement.Unit) (bool, error) {
	sealed, applied, err := s.sealApplied(units)
	if !applied || err != nil {
		return false, err
	}
	drained := true
	err = s.store().Prepared(func(p storage.Prepared) error {
		// A serializable transaction's guard does not list the units read, but one logged after the seal has
		// read none of these.
		drained = drained && !s.holdsUnits(p, units) && !(p.Time < sealed && readsRows(p))
		return nil
	})
	return (drained || seeded("T20 a move waits for what is prepared")) && err == nil, err
}

// sealApplied reports whether the record that sealed the units has been applied. sealed is its timestamp, or
// hlc.Max if an earlier primary logged it.
func (s *Shard) sealApplied(units []placement.Unit) (sealed hlc.Timestamp, applied bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	applied = true
	for _, u := range units {
		x := s.mu.units.state[u]
		if x.State != record.UnitSealed {
			return 0, false, errUnitState
		}
		sealed, applied = max(sealed, cmp.Or(x.Since, hlc.Max)), applied && !s.pipeline.InFlightLocked(x.Since, x.Since)
	}
	return sealed, applied, nil
}

// holdsUnits reports whether a prepared transaction keeps the units from moving until it is decided: it has written
// or locked rows there, has locked one of their tables against writers, or may create a branch.
func (s *Shard) holdsUnits(p storage.Prepared, units []placement.Unit) bool {
	return mayCreateBranch(p) || slices.ContainsFunc(p.Keys, func(k []byte) bool { return s.inUnits(k, units) }) ||
		slices.ContainsFunc(p.Locks, func(l storage.Lock) bool {
			return (l.Key[0] == tablecodec.RowTag || txn.Mode(l.Strength).Table().BlocksWriters()) && s.inUnits(l.Key, units)
		})
}

func (s *Shard) inUnits(key []byte, units []placement.Unit) bool {
	if table, ok := tablecodec.TableOfLock(key); ok { // a table lock may stand for row locks; see coverTable
		space := spaceOfStorage(s.Catalog(), table)
		return slices.ContainsFunc(units, func(u placement.Unit) bool { return u.Space == space || u.Space == 0 })
	}
	if u, _, ok := tablecodec.ParseEventHead(key); ok {
		return slices.Contains(units, u)
	}
	if len(key) < 9 || key[0] != tablecodec.RowTag {
		return false
	}
	space, n := spaceOfStorage(s.Catalog(), tablecodec.TableOfRowKey(key)), tablecodec.UnitOfRowKey(key)
	return slices.ContainsFunc(units, func(u placement.Unit) bool {
		return u.N == n && (u.Space == space || u.Space == 0)
	})
}

// spaceOfStorage returns the placement.Unit.Space of the table with a storage id. A transaction that gives a
// table new storage also holds the lock of the former one, which the catalog still knows.
func spaceOfStorage(cat *catalog.Catalog, id catalog.StorageID) uint32 {
	if rel, ok := cat.ByStorage(id); ok {
		return rel.Space()
	}
	return uint32(id)
}

// ReadsOff logs a record that stops new reads of sealed units, and returns its timestamp, above which the new owner
// must start its clock. If no cutover follows within deadline, the shard calls Options.Undo to ask the control
// store to return the units.
func (s *Shard) ReadsOff(ctx context.Context, units []placement.Unit, deadline time.Duration) (hlc.Timestamp, error) {
	var at hlc.Timestamp
	_, err := s.pipeline.Log(ctx, wal.TypeReadsOff, func(ts hlc.Timestamp) ([]byte, error) {
		at = ts
		payload, err := s.changeUnitState(units, record.UnitSealed, record.UnitReadsOff, ts)
		if err == nil && s.opts.Undo != nil {
			term := s.pipeline.TermLocked()
			s.threads.Go(func() { s.undoAfter(term, ts, units, deadline) })
		}
		return payload, err
	})
	return at, err
}

// undoAfter asks the control store to return the units to this shard if their reads are still off after the
// deadline. Whichever reaches the control store first, the cutover or this request, wins.
func (s *Shard) undoAfter(term uint32, since hlc.Timestamp, units []placement.Unit, deadline time.Duration) {
	for s.sleepUntilDeadline(deadline) {
		left := s.unitsStillIn(term, since, record.UnitReadsOff, units)
		if len(left) == 0 {
			return
		}
		if err := s.opts.Undo(s.ctx, left); err != nil && s.ctx.Err() == nil {
			s.logger.Warn("undo of a move", "shard", s.opts.ID, "err", err)
		}
	}
}

// Owns reports whether this node is the primary and may write all the given units.
func (s *Shard) Owns(units []placement.Unit) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range units {
		if s.mu.units.checkAccess(u, true) != nil {
			return false
		}
	}
	return s.pipeline.LeadingLocked()
}

// Ranges returns the key ranges that hold the rows of units, one for each unit and table.
func (s *Shard) Ranges(units []placement.Unit) [][2][]byte {
	var out [][2][]byte
	tables := s.spaces.of(s.Catalog())
	for _, u := range units {
		for _, id := range tables.in(u.Space).ids {
			lo, hi := tablecodec.UnitRange(id, u)
			out = append(out, [2][]byte{lo, hi})
		}
	}
	return out
}

// mayRead reports whether the shard may read a unit of a table.
func (s *Shard) mayRead(u placement.Unit, t *table) bool {
	if !t.Placer.Spread() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.units.checkAccess(u, false) == nil
}

// FormatEpochs formats the epochs of units as a comma-separated list, in the order in which ParseUnits
// returns the units.
func FormatEpochs(units []placement.Unit, epochs []uint32) string {
	order := make([]int, len(units))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return compareUnits(units[i], units[j]) })
	parts := make([]string, len(units))
	for i, at := range order {
		parts[i] = strconv.FormatUint(uint64(epochs[at]), 10)
	}
	return strings.Join(parts, ",")
}

// parseEpochs parses the output of FormatEpochs.
func parseEpochs(text string) ([]uint32, error) {
	var out []uint32
	for one := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseUint(one, 10, 32)
		if err != nil {
			return nil, types.Errorf("22023", "cannot read epochs %q", text)
		}
		out = append(out, uint32(n))
	}
	return out, nil
}

func compareUnits(a, b placement.Unit) int {
	return cmp.Or(cmp.Compare(a.Space, b.Space), cmp.Compare(a.N, b.N))
}

// FormatUnits formats units as the shard's SQL functions take them: space:n,n;space:n.
func FormatUnits(units []placement.Unit) string {
	bySpace := map[uint32][]string{}
	var spaces []uint32
	for _, u := range units {
		if bySpace[u.Space] == nil {
			spaces = append(spaces, u.Space)
		}
		bySpace[u.Space] = append(bySpace[u.Space], strconv.FormatUint(uint64(u.N), 10))
	}
	parts := make([]string, len(spaces))
	for i, sp := range spaces {
		parts[i] = strconv.FormatUint(uint64(sp), 10) + ":" + strings.Join(bySpace[sp], ",")
	}
	return strings.Join(parts, ";")
}

// ParseUnits parses the output of FormatUnits, and returns the units sorted.
func ParseUnits(text string) ([]placement.Unit, error) {
	bySpace, err := shardproto.ParseCells(text)
	if err != nil {
		return nil, types.Errorf("22023", "cannot read units %q", text)
	}
	var out []placement.Unit
	for space, ns := range bySpace {
		for _, n := range ns {
			out = append(out, placement.Unit{Space: uint32(space), N: n})
		}
	}
	slices.SortFunc(out, compareUnits)
	return out, nil
}
