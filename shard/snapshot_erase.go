package shard

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/purge"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// VACUUM FULL takes deleted rows out of a node's files. It never advances the garbage horizon beyond its rules, but waits
// for it to pass the last deletion. It then collects garbage, and has the store rewrite the files. None of this is logged,
// so a router asks every node.

var (
	// erasePatience is how long an erasure waits for what keeps the rows. It outlasts the reports of routers.
	erasePatience = threshold.Of("shard.erasePatience", 12*time.Second, time.Second, 2*time.Second)
	// erasePoll is how often it looks at the horizon.
	erasePoll = threshold.Of("shard.erasePoll", 250*time.Millisecond, 10*time.Millisecond, 100*time.Millisecond)
)

// eraseWaitMax bounds the wait for a horizon that nobody is known to hold, as after a promotion or on a standby that lags.
const eraseWaitMax = horizonBehind*time.Millisecond + 2*holdSilence

// erasure is one node's work for a VACUUM FULL.
type erasure struct {
	s        *Shard
	cat      *catalog.Catalog
	tables   []*catalog.Relation // with the hidden ones that have their values
	prefixes []purge.Prefix
	keepers  []shardproto.Keeper
}

// vacuumFull runs VACUUM FULL on a shard that is the whole cluster.
func vacuumFull(ctx context.Context, t *Tx, x *sql.Analyze, path []string) error {
	tables, err := ddl.Erased(t.Catalog(), x, t.o.Info.User(), path, t.o.Info.Notice)
	if err != nil || len(tables) == 0 {
		return err
	}
	done, err := erase(ctx, t.e.Shard, shardproto.Erasure{Tables: tables})
	if t.e.opts.OnFlush != nil {
		done.Keepers = append(done.Keepers, shardproto.Keeper{Name: "any standby of this node", Remedy: "Connect to a router"})
	}
	for _, k := range done.Keepers {
		t.o.Info.Notice(k.Warning("the files"))
	}
	return sqlError(err)
}

// eraseFunction returns helios.erase; see shardproto.Erase.
func eraseFunction(s *Shard) *builtin.Func {
	return txFunction("erase", types.TextOID, []types.OID{types.TextOID}, func(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
		if t.rowless != nil { // it would keep the rows that are deleted, or whose deletion is resolved, after it was opened
			t.rowless.snap.Close()
		}
		var request shardproto.Erasure
		if err := json.Unmarshal([]byte(a[0].AsText()), &request); err != nil {
			return types.Null, types.Errorf("22023", "invalid argument of helios.erase: %w", err)
		}
		done, err := erase(ctx, s, request)
		if err != nil {
			return types.Null, err
		}
		text, err := json.Marshal(done)
		return types.Text(string(text)), err
	})
}

func erase(ctx context.Context, s *Shard, request shardproto.Erasure) (done shardproto.Erased, err error) {
	e := &erasure{s: s, cat: s.Catalog()}
	for _, oid := range request.Tables {
		e.addTable(oid)
	}
	retired, err := purge.Retired(s.store())
	if err != nil {
		return done, err
	}
	for prefix := range retired { // of dropped indexes and truncated tables, whichever table they belonged to
		e.prefixes = append(e.prefixes, prefix)
	}
	needed := request.Horizon
	if !request.Follows {
		if needed, err = e.neededHorizon(ctx, request.Deleted, retired); err != nil {
			return done, err
		}
	}
	if err := e.awaitHorizon(ctx, needed); err != nil {
		return done, err
	}
	if err := s.collector.round(ctx, s, false); err != nil { // which also releases dropped branches, and purges retired prefixes
		return done, err
	}
	done.Horizon, err = e.rewrite(ctx)
	if errors.Is(err, storage.ErrFilesInUse) {
		e.keep(e.reader(), "Wait until it has ended")
	} else if err != nil {
		return done, err
	}
	err = e.noteCopies()
	if done.Horizon < needed && len(e.keepers) == 0 {
		e.keep("a change of primary", "Wait a minute")
	}
	done.Keepers = e.keepers
	return done, err
}

func (e *erasure) keep(name, remedy string) {
	if k := (shardproto.Keeper{Name: name, Remedy: remedy}); !slices.Contains(e.keepers, k) {
		e.keepers = append(e.keepers, k)
	}
}

// noteCopies notes the stores beside the one in use, which an erasure does not rewrite.
func (e *erasure) noteCopies() error {
	copied, err := e.s.Stores.hasCopies()
	if err != nil {
		return err
	}
	if copied {
		e.keep("a base backup for a standby", "Wait until two minutes after its end, or an hour if it was interrupted or this node has restarted")
	}
	aside, err := e.s.opts.Integrity.HasSetAside()
	if aside {
		e.keep("a damaged store in the directory set-aside", "Delete that directory unless it has commits that a failover has lost")
	}
	return err
}

// reader names what may keep former files of the store.
func (e *erasure) reader() string {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	if e.s.mu.checkpoint != nil {
		return "a comparison of the nodes (helios verify)"
	}
	return "a running statement, an open cursor or a copy of the store"
}

// addTable adds a table, the tables of its global indexes, and its shadow. It ignores one that does not exist.
func (e *erasure) addTable(oid types.OID) {
	rel, ok := e.cat.ByOID(oid)
	if !ok || rel.Partitioned() || slices.Contains(e.tables, rel) {
		return
	}
	e.tables = append(e.tables, rel)
	for _, prefix := range storedPrefixes(rel) {
		e.prefixes = append(e.prefixes, purge.Prefix(prefix))
	}
	for _, x := range rel.AllIndexes() {
		e.addTable(x.Global)
	}
	e.addTable(rel.Placement.Shadow)
}

// neededHorizon returns the garbage horizon from which nothing is left of what was deleted up to a timestamp, or up to now.
// It notes the branches that keep some of it nevertheless.
func (e *erasure) neededHorizon(ctx context.Context, deleted hlc.Timestamp, retired map[purge.Prefix]hlc.Timestamp) (hlc.Timestamp, error) {
	s, needed := e.s, hlc.Timestamp(0)
	if err := s.pipeline.Serving(); err != nil {
		return 0, err
	}
	deleted = max(deleted, s.Visible())
	if (vectorHost{s}).OldestPrepared() <= deleted || hasDroppedBranch(s, e.cat) { // its deletions may be acknowledged
		needed = deleted
	}
	note := func(_, until hlc.Timestamp) {
		if until <= deleted {
			needed = max(needed, until)
		}
	}
	for _, at := range retired {
		note(at, at)
	}
	for _, rel := range e.tables {
		heirs := heirsOfTable(e.cat, rel)
		err := s.store().EachSuperseded(ctx, purge.Prefix(tablecodec.TablePrefix(rel.StorageID())), func(from, until hlc.Timestamp) {
			note(from, until)
			for i, h := range heirs {
				heirs[i].keeps = h.keeps || from <= h.at && h.at < until
			}
			if from == until && e.cat.BaseOf(rel) != 0 {
				e.keep("the parent of this branch", "Delete them there too, drop the branch")
			}
		})
		if err = errors.Join(err, e.noteHeirs(heirs), noteStatistics(s, rel, note)); err != nil {
			return 0, err
		}
	}
	return needed, nil
}

// noteStatistics calls f with the time at which a table's statistics were last replaced.
func noteStatistics(s *Shard, rel *catalog.Relation, f func(from, until hlc.Timestamp)) error {
	v, ok, err := s.store().Newest(binary.BigEndian.AppendUint32([]byte{tablecodec.CatalogTag, catalog.StatisticsKey}, uint32(rel.OID)))
	if ok {
		f(v.Time, v.Time)
	}
	return err
}

// hasDroppedBranch reports whether the store still keeps rows for a branch that the catalog lacks.
func hasDroppedBranch(s *Shard, cat *catalog.Catalog) bool {
	live := map[storage.OverlayPrefix]storage.Overlay{}
	for _, d := range cat.Databases() {
		addOverlays(live, d.Branch)
	}
	return len(s.store().Overlays()) > len(live)
}

// heir is a branch's table that inherits rows.
type heir struct {
	branch string
	table  catalog.StorageID
	at     hlc.Timestamp
	keeps  bool // rows that its parent has deleted
}

func heirsOfTable(cat *catalog.Catalog, rel *catalog.Relation) (heirs []heir) {
	for _, d := range cat.Databases() {
		if d.Branch == nil {
			continue
		}
		for oid, t := range d.Branch.Tables {
			if t.Base == rel.OID {
				heirs = append(heirs, heir{d.Name, catalog.StorageID(oid), hlc.Timestamp(d.Branch.At), t.BaseStorage() != rel.StorageID()})
			}
		}
	}
	return heirs
}

// noteHeirs notes the branches that keep deleted rows, or have got copies of their parent's rows from a move.
func (e *erasure) noteHeirs(heirs []heir) error {
	for _, h := range heirs {
		prefix := tablecodec.TablePrefix(h.table)
		own := e.s.store().Versions(storage.Export{Lo: prefix, Hi: tablecodec.PrefixEnd(prefix), Above: hlc.Max, Base: true})
		for !h.keeps && own.Next() {
			h.keeps = own.Version().Time <= h.at
		}
		if err := errors.Join(own.Err(), own.Close()); err != nil {
			return err
		}
		if h.keeps {
			e.keep("branch "+h.branch, "Drop the branch")
		}
	}
	return nil
}

// awaitHorizon waits until the garbage horizon may reach a timestamp, or notes what keeps it back.
func (e *erasure) awaitHorizon(ctx context.Context, needed hlc.Timestamp) error {
	s, began, unheld := e.s, time.Now(), time.Now()
	for max(s.store().Horizon(), s.garbageHorizon()) < needed {
		oldest := oldestSnapshot(s)
		young := s.clock.Last().Millis()-horizonBehind <= needed.Millis()
		switch {
		case young || oldest.At == 0 || oldest.At >= needed:
			unheld = time.Now()
		case time.Since(unheld) > erasePatience:
			e.keepers = append(e.keepers, snapshotKeeper(oldest))
			return nil
		}
		if time.Since(began) > eraseWaitMax {
			e.keep("the node's lag", "Wait until it has caught up")
			return nil
		}
		if retry.Sleep(ctx, erasePoll) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func snapshotKeeper(o OldestSnapshot) shardproto.Keeper {
	if strings.HasPrefix(o.Holder, "slot ") {
		return shardproto.Keeper{Name: o.Holder, Remedy: "Let its reader catch up or drop it (a backup's with helios.drop_pin)"}
	}
	name := fmt.Sprintf("the snapshot of %s, taken %v ago,", o.Holder, o.Age.Round(time.Second))
	return shardproto.Keeper{Name: name, Remedy: "End that transaction"}
}

// rewrite collects garbage and erases it from the files. It returns the horizon of the collection.
func (e *erasure) rewrite(ctx context.Context) (hlc.Timestamp, error) {
	s := e.s
	s.upkeep.RLock()
	defer s.upkeep.RUnlock()
	if err := s.collector.takeTurn(ctx); err != nil {
		return 0, err
	}
	horizon := s.store().Horizon()
	_, err := s.store().Collect(ctx, horizon) // the round has only logged a failure, and may have released a branch
	s.collector.endTurn()
	if err != nil {
		return 0, err
	}
	for _, rel := range e.tables {
		t, err := vectorHost{s}.Table(ctx, e.cat, rel)
		if err == nil {
			err = s.vectors.Erase(ctx, t)
		}
		if err != nil {
			return 0, err
		}
	}
	prefixes := [][]byte{{tablecodec.CatalogTag, catalog.StatisticsKey}, []byte(vecstore.OrdersPrefix)}
	for _, prefix := range e.prefixes {
		prefixes = append(prefixes, prefix[:])
	}
	return horizon, s.store().Erase(ctx, prefixes, erasePatience)
}
