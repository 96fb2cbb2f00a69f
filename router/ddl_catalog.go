package router

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// catalogs caches the newest catalog and the objects compiled from it.
type catalogs struct {
	current   atomic.Pointer[catalogView]
	relations []*catalog.Relation // the virtual relations
	lost      atomic.Uint64       // a version that a failover has lost, so an older one may replace it
	check     catalogCheck

	loading   chan struct{} // a semaphore of one, held during a reload
	surveying chan struct{} // the same for a survey's load, which must not queue behind a reload that hangs
	adopting  sync.Mutex    // held while current is compared and replaced
	reader    catalogReader
	placers   sync.Map // *catalog.Relation → *placement.Placer
	inserts   sync.Map // *catalog.Relation → *oneRowSQL

	partitioners sync.Map // *catalog.Relation → ownedPartitioner
}

// catalogView is a catalog with the cached pg_catalog views of its databases.
type catalogView struct {
	cat   *catalog.Catalog
	views sync.Map // *catalog.Catalog of a database → *pgcatalog.View
}

func (c *catalogs) init(r *Router) {
	c.loading, c.surveying = make(chan struct{}, 1), make(chan struct{}, 1)
	c.relations = append(append(c.relations, pgcatalog.Relations()...), r.o.Relations...)
}

// Catalog returns the newest catalog that the router has loaded.
func (r *Router) Catalog() *catalog.Catalog { return r.catalogs.current.Load().cat }

// Lookup returns the catalog interface that built-in functions use in a session, including its sequences.
func (r *Router) Lookup(cat *catalog.Catalog, info *session.Info) builtin.Catalog {
	return r.viewOf(cat).Lookup(info, &sequences{r: r, cat: cat, s: r.session(info)})
}

// viewOf returns the pg_catalog view of a catalog. Only views of the router's current catalog are cached.
func (r *Router) viewOf(cat *catalog.Catalog) *pgcatalog.View {
	v := r.catalogs.current.Load()
	if v.cat.In(cat.Database().OID) != cat {
		return pgcatalog.New(cat, r)
	}
	view, ok := v.views.Load(cat)
	if !ok {
		view, _ = v.views.LoadOrStore(cat, pgcatalog.New(cat, r))
	}
	return view.(*pgcatalog.View)
}

// LastValue returns a sequence's last_value for pg_sequences. It returns false if the sequence is unused or
// its shard does not answer.
func (r *Router) LastValue(seq types.OID) (int64, bool) {
	rel, ok := r.Catalog().ByOID(seq)
	if !ok || rel.Sequence == nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
	defer cancel()
	value, called, err := r.sequenceState(ctx, r.Catalog().CounterOf(rel))
	return value, called && err == nil
}

// Renew reloads the catalog if the lowest shard has a newer one, or a failover has lost the cached one. It
// reports whether the catalog has changed. If that shard's primary does not respond it fails, but first adopts
// any newer catalog of the nodes that do.
func (r *Router) Renew(ctx context.Context, info *session.Info) (changed bool, err error) {
	shards, _ := r.source()
	refresh := func() (err error) {
		changed, err = r.refreshCatalog(ctx)
		return err
	}
	err = catalogSurvey{shards, &r.catalogs, r.adopt}.backUp(ctx, r.o.Map, func() error {
		if _, bounded := ctx.Deadline(); info == nil || !bounded {
			return refresh()
		}
		return r.retryTransient(ctx, refresh) // a statement outlasts a switchover
	})
	return changed, err
}

func (r *Router) refreshCatalog(ctx context.Context) (bool, error) {
	before := r.Catalog().Version()
	newest, err := r.newestVersion(ctx)
	switch {
	case err != nil:
		return false, err
	case newest > before:
		err = r.reload(ctx, newest)
	case newest < before && r.catalogs.lost.Load() == before:
		err = r.reload(ctx, 0)
	}
	return err == nil && r.Catalog().Version() != before, err
}

// lowest returns the lowest-numbered serving shard, where every catalog change begins.
func (r *Router) lowest() (cluster.ShardID, error) {
	m, err := r.clusterMap()
	if err != nil {
		return 0, err
	}
	return lowestOf(m)
}

func lowestOf(m *cluster.Map) (cluster.ShardID, error) {
	ids := serving(m)
	if len(ids) == 0 {
		return 0, types.Errorf("57P03", "the cluster has no active shard")
	}
	return ids[0], nil
}

// newestVersion asks the lowest shard for the catalog's version.
func (r *Router) newestVersion(ctx context.Context) (uint64, error) {
	id, err := r.lowest()
	if err != nil {
		return 0, err
	}
	var version uint64
	shards, from := r.source()
	err = shards.Do(ctx, id, from, func(c *remote.Conn) (err error) {
		version, err = catalogVersionOn(ctx, c, from == remote.Primary)
		return err
	})
	return version, err
}

// reload loads the catalog from the shards, and retries for up to Limits.Hold until its version reaches
// atLeast. With 0 it always loads, and accepts any version.
func (r *Router) reload(ctx context.Context, atLeast uint64) error {
	c := &r.catalogs
	select {
	case c.loading <- struct{}{}:
	case <-ctx.Done():
		return cancelled(ctx)
	}
	defer func() { <-c.loading }()
	if v := c.current.Load(); v != nil && atLeast > 0 && v.cat.Version() >= atLeast {
		return nil
	}
	limit := time.Now().Add(r.o.Limits.Hold)
	for backoff := retry.NewBackoff(10*time.Millisecond, time.Second); ; {
		cat, err := r.load(ctx)
		if err == nil && cat.Version() >= atLeast {
			r.adopt(cat)
			return nil
		}
		if err == nil {
			err = types.Errorf("57P03", "no shard has catalog version %d yet", atLeast)
		}
		pause := backoff.Next()
		if !isTransient(err) || remote.Held(err) || time.Until(limit) < pause {
			return err
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// noteLost marks the cached catalog as lost if its version is among the commits that a shard's failovers have
// lost (T16).
func (c *catalogs) noteLost(lost session.Lost) {
	if v := c.current.Load(); v != nil && lost.Check(v.cat.Version()) != nil {
		c.lost.Store(v.cat.Version())
	}
}

// keepsCurrent reports whether the router should keep its cached catalog, whose version is current, and ignore
// a loaded catalog of the given version. A newer catalog always replaces the cached one. An older catalog does
// so only if a failover has lost the cached version.
func (c *catalogs) keepsCurrent(current, version uint64) bool {
	return version == current || version < current && c.lost.Load() != current
}

// adopt installs a loaded catalog as the router's current one, unless keepsCurrent says otherwise. From a
// catalog of the same version it takes only the statistics, if they are newer.
func (r *Router) adopt(cat *catalog.Catalog) {
	cat = cat.WithVirtual(r.catalogs.relations)
	r.catalogs.adopting.Lock()
	defer r.catalogs.adopting.Unlock()
	if v := r.catalogs.current.Load(); v != nil && r.catalogs.keepsCurrent(v.cat.Version(), cat.Version()) {
		if v.cat.Version() == cat.Version() && cat.LastAnalyze() > v.cat.LastAnalyze() {
			newer := v.cat.WithStatisticsOf(cat)
			r.catalogs.current.Store(&catalogView{cat: newer})
		}
		return
	}
	r.stats.reloads.Add(1)
	r.catalogs.placers.Clear()
	r.catalogs.inserts.Clear()
	r.catalogs.partitioners.Clear()
	r.catalogs.current.Store(&catalogView{cat: cat})
	r.observe(hlc.Timestamp(cat.Version())) // plans made with it must not read at an earlier timestamp
}

// load reads the catalog from any shard that answers.
func (r *Router) load(ctx context.Context) (*catalog.Catalog, error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	err = types.Errorf("57P03", "no shard is available to load the catalog from")
	for _, id := range serving(m) {
		var cat *catalog.Catalog
		cat, err = r.loadFrom(ctx, id)
		if err == nil && r.o.Repairs.CatalogsMayDiffer(ctx, m) {
			return r.catalogs.newest(cat, serving(m), func(id cluster.ShardID) (*catalog.Catalog, error) { return r.loadFrom(ctx, id) }), nil
		}
		if err == nil || ctx.Err() != nil {
			return cat, err
		}
	}
	return nil, err
}

// newest loads the catalog of every shard and returns the newest, which a pending repair will give to all of
// them. Writes that were planned with an older one could go to storage that the repair drops. A shard that
// does not answer is assumed to have the router's current catalog.
func (c *catalogs) newest(cat *catalog.Catalog, shards []cluster.ShardID, load func(cluster.ShardID) (*catalog.Catalog, error)) *catalog.Catalog {
	for _, id := range shards {
		other, err := load(id)
		if v := c.current.Load(); err != nil && v != nil {
			other, err = v.cat, nil
		}
		if err == nil && other.Version() > cat.Version() {
			cat = other
		}
	}
	return cat
}

// source returns the connection pool and the kind of node from which to read the catalog: the primary or, in
// a proxy, any node.
func (r *Router) source() (*remote.Shards, remote.ReadFrom) {
	if r.o.Reads != nil {
		return r.o.Reads, remote.Anybody
	}
	return r.o.Shards, remote.Primary
}

func (r *Router) loadFrom(ctx context.Context, id cluster.ShardID) (cat *catalog.Catalog, err error) {
	outer := ctx
	ctx, cancel := context.WithTimeout(ctx, loadWait)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() != nil && outer.Err() == nil {
			err = types.Errorf("57P03", "could not load the catalog from shard %d: %w", id, err)
		}
	}()
	shards, from := r.source()
	err = shards.Do(ctx, id, from, func(c *remote.Conn) error {
		cat, err = r.catalogs.reader.read(ctx, c)
		return err
	})
	return cat, err
}

// catalogAt returns the catalog as of a snapshot. The caller must have loaded the newest catalog first.
func (r *Router) catalogAt(ctx context.Context, at hlc.Timestamp) (*catalog.Catalog, error) {
	if cat := r.Catalog(); hlc.Timestamp(cat.Version()) <= at {
		return cat, nil
	}
	id, err := r.lowest()
	if err != nil {
		return nil, err
	}
	text, err := r.queryValue(ctx, endpoint{shard: id, anyNode: true}, shardproto.CatalogAt(at))
	if err != nil {
		return nil, err
	}
	cat, err := parseCatalog(text)
	if err != nil {
		return nil, err
	}
	return cat.WithVirtual(r.catalogs.relations), nil
}

// parseCatalog decodes the result of the query shardproto.CatalogAt.
func parseCatalog(text string) (*catalog.Catalog, error) {
	var stored catalog.Stored
	if err := json.Unmarshal([]byte(text), &stored); err != nil {
		return nil, err
	}
	return stored.Load()
}

var errChanged = errors.New("the catalog changed while it was read")

// readCatalog reads all rows of a node's catalog, and its version before and after them. It returns
// errChanged if the two versions differ.
func readCatalog(ctx context.Context, c *remote.Conn) (version uint64, rows []catalog.Change, err error) {
	found, err := queryOn(ctx, c,
		remote.Statement{SQL: shardproto.CatalogVersion},
		remote.Statement{SQL: "SELECT key, value FROM helios.catalog_rows", Result: remote.Binary},
		remote.Statement{SQL: shardproto.CatalogVersion},
	)
	if err != nil {
		return 0, nil, err
	}
	var versions []hlc.Timestamp
	for _, raw := range found {
		if len(raw) == 2 {
			rows = append(rows, catalog.Change{Key: raw[0], Value: raw[1]})
			continue
		}
		ts, err := shardproto.ParseTimestamp(string(raw[0]))
		if err != nil {
			return 0, nil, err
		}
		versions = append(versions, ts)
	}
	if len(versions) != 2 || versions[0] != versions[1] {
		return 0, nil, errChanged
	}
	return uint64(versions[0]), rows, nil
}

// placer returns the cached Placer of a relation, which maps its rows and keys to units.
func (r *Router) placer(m *cluster.Map, rel *catalog.Relation) (*placement.Placer, error) {
	if p, ok := r.catalogs.placers.Load(rel); ok {
		return p.(*placement.Placer), nil
	}
	p, err := placement.For(rel, m.SlotCount())
	if err != nil {
		return nil, err
	}
	r.catalogs.placers.Store(rel, p)
	return p, nil
}
