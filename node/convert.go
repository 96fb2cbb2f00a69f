package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// kindConverting is the kind in DATA/NODE from the first moved row until the last. Nothing but a
// further conversion opens such a directory.
const kindConverting = "converting"

// convertStandalone turns the directory of a standalone server into that of the first primary of a
// new cluster. It continues an interrupted conversion, and does nothing to a converted directory.
func convertStandalone(ctx context.Context, o memberOptions, out io.Writer) (err error) {
	have := stored(o.data)
	switch {
	case have.Kind == "node":
		return nil
	case have.Kind != "standalone" && have.Kind != kindConverting:
		return fmt.Errorf("%s is not the data directory of a standalone server", o.data)
	case !o.alone:
		return errors.New("omit --shard: the server becomes shard 1 of a new cluster")
	}
	switch _, _, err := consensus.ClusterMap(o.store).Load(ctx); {
	case err == nil:
		return errors.New("the control store already has a cluster: a standalone server can only found a new one")
	case !errors.Is(err, consensus.ErrNoMap):
		return fmt.Errorf("control store: %w", err)
	}
	if !nodeName.MatchString(o.id) {
		return fmt.Errorf("node id %q: use lower-case letters, digits and hyphens", o.id)
	}
	world := o.world.withDefaults()
	dir, err := openData(world.FS, o.data, have)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	if have.Kind == "standalone" { // with its own slots no row moves: this pass only refuses
		if _, have.Slots, err = reslot(ctx, world, o.data, 0); err != nil {
			return err
		}
		if have.Slots == 1 {
			have.Slots = cluster.DefaultSlots
		}
		have.Format, have.Kind = dataFormat, kindConverting
		if err := dir.write(have); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "Converting the standalone server in %s to the first shard of a cluster.\n", o.data)
	term, _, err := reslot(ctx, world, o.data, have.Slots)
	if err != nil {
		return err
	}
	return dir.write(identity{Format: dataFormat, Kind: "node", Node: o.id, Cluster: o.cluster, Shard: o.shard, Slots: have.Slots, StandaloneTerm: term})
}

// reslot opens a standalone store with a number of slots, or with its own for 0, and moves the rows
// of small tables into them. It returns the last term of the log, and the number of slots.
func reslot(ctx context.Context, world World, data string, slots int) (term uint32, count int, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	db, err := shard.Open(shard.Options{
		ID: 1, Slots: slots, FS: world.FS, Dir: data, Logger: world.Logger, Wall: world.Wall, Busy: world.Busy, CacheBytes: world.CacheBytes,
		SegmentBytes: world.SegmentBytes, FreeBytesMin: world.FreeBytesMin, Fatal: fail, Relations: admin.Relations(),
	})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := db.Start(ctx); err != nil {
		return 0, 0, err
	}
	if db.Catalog() == nil {
		return 0, 0, errors.New("the standalone server has no database yet")
	}
	if err := db.OwnAll(ctx, nil); err != nil {
		return 0, 0, err
	}
	engine := shard.NewEngine(db, shard.EngineOptions{Alone: true})
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return engine, nil }})
	s, err := host.Open(ctx, &pgwire.ConnInfo{User: shard.RouterRole, Database: db.Catalog().In(catalog.DatabaseOID).Database().Name}, ownClient{})
	if err != nil {
		return 0, 0, err
	}
	defer s.Close()
	// The checkpoint lets the primary read the catalog before it has applied its log.
	statements := []string{"SELECT helios.reslot()", "CHECKPOINT"}
	if slots > 1 {
		statements = slices.Insert(statements, 0, "SELECT helios.defer_reslot()")
	}
	for _, statement := range statements {
		if err := s.SimpleQuery(ctx, statement, ownClient{count: &count}); err != nil {
			return 0, 0, err
		}
	}
	return db.Log().LastTerm(), count, nil
}

// ownClient is the client of a conversion's session. It keeps the one integer of a result.
type ownClient struct {
	pgwire.ResultWriter // nil: the statements above need none of its other methods
	count               *int
}

func (ownClient) Notice(*types.Error)                  {}
func (ownClient) ParameterStatus(string, string)       {}
func (ownClient) Terminate(*types.Error)               {}
func (ownClient) RowDescription([]pgwire.Column) error { return nil }
func (ownClient) CommandComplete(string) error         { return nil }

func (c ownClient) DataRow(row types.Row) error {
	if row[0].Kind() == types.KindInt {
		*c.count = int(row[0].AsInt())
	}
	return nil
}

// withOwnUnits returns a founding map in which a shard owns the ranges, zones and cells of the
// tables in its catalog. Only a converted standalone server has tables at that time.
func withOwnUnits(first *cluster.Map, id cluster.ShardID, cat *catalog.Catalog) (*cluster.Map, error) {
	if cat == nil {
		return first, nil
	}
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual {
			continue
		}
		p, err := placement.For(rel, first.SlotCount())
		if err != nil {
			return nil, err
		}
		if !p.Own() {
			continue
		}
		set := cluster.CellSet{}
		for _, u := range p.Units() {
			set.Cells = append(set.Cells, cluster.CellOwner{Cell: u.N, Owner: cluster.Owner{Shard: id, Epoch: 1}})
		}
		if first, err = first.WithCells(rel.Space(), set); err != nil {
			return nil, err
		}
	}
	return first, nil
}
