package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/rebuild"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// witness is a shard node's side of a rebuild of the control store.
type witness struct{ m *member }

// Report implements rebuild.Node.
func (w witness) Report() (rebuild.Report, error) {
	m := w.m
	// The map is read first: a cutover is in it before it is in the log.
	current, status := m.current.Load(), m.ha.Status()
	r := rebuild.Report{
		Node: m.node(), Shard: m.o.shard, Zone: m.o.zone, Slots: m.o.slots, Database: m.o.database, Map: current,
		Self: m.ha.Self(), Position: ha.Position{LastTerm: status.LogTerm, Flush: status.Flush}, Term: status.Term,
		Serving: status.Role == ha.Primary && status.LeaseValid, Copying: status.Copying, Lease: m.ha.Lease(),
		Protocol: protocol.Version(m.o.world.versions.cluster.Load()), Tables: map[uint32]uint64{},
	}
	if m.o.first {
		r.Mode, r.Count = m.o.mode, m.o.count
	}
	if r.Copying {
		return r, nil
	}
	if cat := m.shard.Catalog(); cat != nil {
		for rel := range cat.Relations() {
			r.Tables[rel.Space()] = uint64(rel.Placement.Generation)
		}
	}
	var err error
	r.Owned, err = shard.LoggedOwnership(m.shard)
	return r, err
}

// CleanUp implements rebuild.Node.
func (w witness) CleanUp(ctx context.Context, ownership uint64) error {
	m := w.m
	current := m.current.Load()
	if current == nil || current.Ownership < ownership {
		return errors.New("the node has not received the new map")
	}
	if _, leading := m.shard.Leading(); !leading || !m.ha.LeaseValid() {
		return errors.New("the node is not the primary")
	}
	if jobs, err := consensus.Jobs[json.RawMessage](m.o.store).List(ctx); err != nil || len(jobs) > 0 {
		return err // a new reshard has begun, and its copies must stay
	}
	m.copies.Close()
	var others []placement.Unit
	for slot, o := range current.Slots {
		if o.Shard != m.o.shard {
			others = append(others, placement.Unit{N: uint32(slot)})
		}
	}
	for table, set := range current.CellSets {
		for _, c := range set.Cells {
			if c.Shard != m.o.shard {
				others = append(others, placement.Unit{Space: table, N: c.Cell})
			}
		}
	}
	return m.shard.DropUnits(ctx, others)
}

// rebuildStore rebuilds the store at observers. in says what is known of the cluster.
func rebuildStore(ctx context.Context, w World, observers []string, in rebuild.Input, o admin.RebuildOptions, notice func(string)) error {
	if err := oneStore(ctx, w, observers); err != nil {
		return types.Errorf("55000", "%w", err)
	}
	store, err := w.storeCredentials().Dial(observers, in.Cluster)
	if err != nil {
		return err
	}
	defer store.Close()
	if !answers(ctx, store) {
		return types.Errorf("55000", "the observers do not answer").
			WithHint("Start all observers with empty data directories, and with the same list in --observers.")
	}
	in.Without, in.AssignUnowned = o.Without, o.AssignUnowned
	m, err := rebuild.Job{
		Input: in, Client: rebuild.Client{Cluster: in.Cluster, Dial: dialOptions(w)}, Store: store, DryRun: o.DryRun, Notice: notice,
		Bootstrap: func(ctx context.Context, database string, m *cluster.Map) error {
			verifier, err := newVerifier(auth.NewPassword()) // a shard that joins replaces it with the cluster's roles
			if err == nil {
				_, err = storeFirstStart(ctx, store, firstStart{Database: database, Verifier: verifier, OneShard: len(m.Shards) == 1})
			}
			return err
		},
	}.Run(ctx)
	var conflicts rebuild.Conflicts
	switch {
	case errors.Is(err, rebuild.ErrCurrent):
		notice(err.Error())
		return nil
	case errors.As(err, &conflicts):
		return types.Errorf("55000", "the control store was not rebuilt: %w", err).
			WithHint("Start the missing nodes. To go on without a node that is lost for good, name it with --without: " +
				"writes that only it had are lost. --assign-unowned gives the units that no shard claims to one shard.")
	case err != nil:
		return err
	}
	describeRebuilt(m, o.DryRun, notice)
	return nil
}

func describeRebuilt(m *cluster.Map, dryRun bool, notice func(string)) {
	slots, cells := map[cluster.ShardID]int{}, map[cluster.ShardID]int{}
	for _, o := range m.Slots {
		slots[o.Shard]++
	}
	for _, set := range m.CellSets {
		for _, c := range set.Cells {
			cells[c.Shard]++
		}
	}
	for _, s := range m.Shards {
		notice(fmt.Sprintf("shard %d: primary %s, %d nodes, weight %d, %d slots, %d cells", s.ID, s.Primary, len(s.Nodes), s.Weight, slots[s.ID], cells[s.ID]))
	}
	if dryRun {
		notice("dry run: the control store was not changed")
	} else {
		notice("the control store is rebuilt; a reshard that was running must be started again")
	}
}

// RebuildControlStore is "helios observer rebuild --config": it rebuilds the control store of the
// cluster that o.Config describes, without a router. It passes its progress to notice.
func RebuildControlStore(ctx context.Context, o RouterOptions, how admin.RebuildOptions, notice func(string)) error {
	file, err := o.readFile()
	if err != nil {
		return err
	}
	w, err := o.world(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	if err != nil {
		return err
	}
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return err
	}
	if w, err = w.trusting(secret, auth.RouterRole, "router", clusterAddrs(file)...); err != nil {
		return err
	}
	w = w.withDefaults()
	if err := sameAuthority(ctx, w, file.Observers); err != nil {
		return err
	}
	return rebuildStore(ctx, w, file.Observers, rebuild.Input{Cluster: file.Cluster, Expected: file.Shards}, how, notice)
}

// refuseLostStore keeps a starting router from initializing a new map, or from routing by an old one,
// while the file's nodes know a newer map than the store.
func refuseLostStore(ctx context.Context, w World, store consensus.Store, file *cluster.File) error {
	if !answers(ctx, store) {
		return nil // the start waits for the observers
	}
	var addrs []string
	for _, s := range file.Shards {
		for _, n := range s.Nodes {
			addrs = append(addrs, n.Native)
		}
	}
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	reports, _ := rebuild.Client{Cluster: file.Cluster, Dial: dialOptions(w.withDefaults())}.Reports(limited, addrs) // silent nodes contradict nothing
	stored, err := storedOwnership(ctx, store)
	if err != nil {
		return err
	}
	for _, r := range reports {
		if r.Owned.Version > stored {
			return fmt.Errorf("the control store is empty or older than the data of node %s: run helios observer rebuild --config with this file", r.Node.ID)
		}
	}
	return nil
}

// warnOfLostStore logs why a node that starts cannot serve if the store lacks ownership that the
// node's shard has logged.
func warnOfLostStore(ctx context.Context, m *member) {
	owned, err := shard.LoggedOwnership(m.shard) // before the store, where each change comes first
	if err != nil || m.o.inPrimary {
		return // a base backup may be replacing the log
	}
	if term := m.dir.id.StandaloneTerm; m.shard.Log().LastTerm() == term || term != 0 && owned.Version == 1 && m.ha.Status().Role == ha.Primary {
		return // a converted standalone server is founding its cluster, and may already lead it
	}
	if stored, err := storedOwnership(ctx, m.o.store); err == nil && owned.Version > stored {
		m.log.Error("the control store is empty or older than this node's data; run helios observer rebuild")
	}
}

// storedOwnership returns the ownership version of the store's map, 0 if it has none.
func storedOwnership(ctx context.Context, store consensus.Store) (uint64, error) {
	m, _, err := consensus.ClusterMap(store).Load(ctx)
	if errors.Is(err, consensus.ErrNoMap) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("cluster map: %w", err)
	}
	return m.Ownership, nil
}
