package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
)

// Every node has the catalog, so a router that cannot reach the lowest shard's primary can still learn of a
// change, such as a revoked password, from any node that it reaches. Asking those nodes is a survey. It can
// advance the router's catalog, but does not prove that there is no newer one (T30), so Router.Renew still
// fails.

const (
	// surveyStep is how long a survey waits for the nodes that it has asked, before it asks twice as many more.
	surveyStep = 100 * time.Millisecond
	// surveyWait bounds a survey's wait for the nodes' versions.
	surveyWait = time.Second
	// loadWait bounds the load of a catalog from one node.
	loadWait = 5 * time.Second
)

// catalogSurvey looks for a newer catalog on the nodes other than the lowest shard's primary.
type catalogSurvey struct {
	shards   *remote.Shards
	catalogs *catalogs
	adopt    func(*catalog.Catalog)
}

// surveyed is a node that a survey may ask.
type surveyed struct {
	addr    string
	primary bool
}

// surveyOrder lists the nodes to ask: first the primaries, which have every acknowledged change, then the
// standbys.
func surveyOrder(m *cluster.Map) []surveyed {
	var primaries, standbys []surveyed
	for i, id := range serving(m) {
		s, _ := m.Shard(id)
		for _, n := range s.Nodes {
			switch {
			case n.SQL == "":
			case n.ID != s.Primary:
				standbys = append(standbys, surveyed{n.SQL, false})
			case i > 0:
				primaries = append(primaries, surveyed{n.SQL, true})
			}
		}
	}
	return slices.Concat(primaries, standbys)
}

// backUp calls renew, and falls back on a survey of the nodes in the current map if renew fails or takes longer
// than probeWait. It returns renew's error once renew and the survey have both ended.
func (s catalogSurvey) backUp(ctx context.Context, current func() *cluster.Map, renew func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{})
	survey := func() {
		defer close(ended)
		if m := current(); m != nil {
			s.run(ctx, surveyOrder(m))
		}
	}
	slow := time.AfterFunc(probeWait, survey)
	err := renew()
	if err == nil {
		cancel()
	}
	if started := !slow.Stop(); started {
		<-ended
	} else if err != nil {
		survey()
	}
	return err
}

// run asks the nodes in order, in waves that double in size, until a serving primary has answered or all have
// been asked.
func (s catalogSurvey) run(ctx context.Context, nodes []surveyed) {
	ctx, done := context.WithTimeout(ctx, surveyWait)
	defer done()
	var asks sync.WaitGroup
	defer asks.Wait()
	for wave := 1; len(nodes) > 0 && ctx.Err() == nil; wave *= 2 {
		wave = min(wave, len(nodes))
		for _, n := range nodes[:wave] {
			asks.Go(func() {
				if s.ask(ctx, n) == nil && n.primary {
					done()
				}
			})
		}
		if nodes = nodes[wave:]; len(nodes) > 0 {
			_ = sleep(ctx, surveyStep) // the loop checks ctx
		}
	}
}

// ask adopts a node's catalog if it is newer than the router's.
func (s catalogSurvey) ask(ctx context.Context, n surveyed) error {
	c, err := s.shards.At(ctx, n.addr)
	if err != nil {
		return err
	}
	defer c.Release()
	version, err := catalogVersionOn(ctx, c, n.primary)
	if err != nil || version <= s.version() {
		return err
	}
	// The router's catalog is now known to be outdated, so the caller waits beyond its deadline.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadWait)
	defer cancel()
	select {
	case s.catalogs.surveying <- struct{}{}:
		defer func() { <-s.catalogs.surveying }()
	case <-ctx.Done():
		return cancelled(ctx)
	}
	if version <= s.version() {
		return nil
	}
	cat, err := readWhole(ctx, c)
	if err == nil {
		s.adopt(cat)
	}
	return err
}

func (s catalogSurvey) version() uint64 { return s.catalogs.current.Load().cat.Version() }

// catalogVersionOn returns the version of a node's catalog. With primary it fails unless the node is a serving
// primary, because a node that has yet to apply its log would deny tables that exist.
func catalogVersionOn(ctx context.Context, c *remote.Conn, primary bool) (uint64, error) {
	query, column := shardproto.CatalogVersion, 0
	if primary {
		query, column = shardproto.PrimaryCatalogVersion, 1
	}
	rows, err := queryOn(ctx, c, remote.Statement{SQL: query})
	if err != nil {
		return 0, err
	}
	var text string
	if len(rows) > 0 {
		text = string(rows[len(rows)-1][column])
	}
	ts, err := shardproto.ParseTimestamp(text)
	return uint64(ts), err
}
