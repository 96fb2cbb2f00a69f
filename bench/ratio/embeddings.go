package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

const (
	embeddingRows    = 100_000
	embeddingQueries = 20_000
	searchRecall     = 0.95
	searchClients    = 8
	tenantCount      = 100
)

// vectorWorkloads builds indexes by cosine and searches them: on generated embeddings, with and without a
// tenant filter, and on the word vectors in dir.
func vectorWorkloads(dir string) []benchmark {
	passages := newCollection("passages", generatePassages)
	words := newCollection("words", func() (vectordata.Set, error) {
		s, err := readWords(dir)
		for _, v := range slices.Concat(s.Rows, s.Queries) {
			distance.Normalize(v)
		}
		return s, err
	})
	search := func(name string, c *collection, tenants int) benchmark {
		return benchmark{
			name: name, unit: "per second", section: searches,
			enter: func(ctx context.Context, o options, f *field) ([]*contender, error) {
				return c.searchers(ctx, o, f, tenants)
			},
		}
	}
	return []benchmark{
		{name: "HNSW index on 100,000 generated embeddings", unit: "seconds", lower: true, once: true, enter: passages.builders},
		search("search of generated embeddings", passages, 0),
		search(fmt.Sprintf("search of one of their %d tenants", tenantCount), passages, tenantCount),
		search("search of real word vectors", words, 0),
	}
}

func generatePassages() (s vectordata.Set, err error) {
	generator := vectordata.NewEmbeddings(768, 1)
	for n := range embeddingRows + embeddingQueries {
		v, _ := generator.At(n)
		s.Rows = append(s.Rows, v)
	}
	s.Rows, s.Queries = s.Rows[:embeddingRows], s.Rows[embeddingRows:]
	return s, nil
}

// collection is one set of vectors in the tables that the contenders search.
type collection struct {
	plain, placed, lists *corpus // placed is by vector; lists has pgvector's ivfflat index
}

func newCollection(name string, read func() (vectordata.Set, error)) *collection {
	read = sync.OnceValues(read)
	return &collection{
		plain:  &corpus{name: name, cosine: true, read: read},
		placed: &corpus{name: name + "_placed", cosine: true, byVector: true, read: read},
		lists:  &corpus{name: name + "_lists", cosine: true, read: read},
	}
}

// access is a way to search a table.
type access struct {
	method  string // hnsw or ivfflat; none for an exact search
	index   string // what follows USING
	orderBy string
}

const byCosine = "v <=> $1::vector"

var (
	graphAccess = access{hnsw, "hnsw (v vector_cosine_ops)", byCosine}
	listAccess  = access{ivfflat, "ivfflat (v vector_cosine_ops) WITH (lists = 316)", byCosine} // the root of the rows
	exactAccess = access{none, "", "(" + byCosine + ") + 0"}
)

// halfAccess is pgvector's index of half precision.
func halfAccess(dims int) access {
	half := fmt.Sprintf("::halfvec(%d)", dims)
	return access{hnsw, "hnsw ((v" + half + ") halfvec_cosine_ops)", "v" + half + " <=> $1::vector" + half}
}

// ensureIndex builds an index unless the table has it, and returns the seconds until searches can use it.
func (t *indexed) ensureIndex(ctx context.Context, using string) (float64, error) {
	if using == "" || slices.Contains(t.indexes, using) {
		return 0, nil
	}
	t.indexes = append(t.indexes, using)
	conn, err := t.s.connection(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err = conn.Exec(ctx, "SET maintenance_work_mem = '1GB'; CREATE INDEX ON "+t.name+" USING "+using); err == nil {
		err = t.measured(ctx, conn)
	}
	return time.Since(began).Seconds(), err
}

// builders returns contenders whose one turn builds the HNSW index.
func (c *collection) builders(ctx context.Context, _ options, f *field) (all []*contender, err error) {
	for _, s := range []*server{f.oneShard, f.threeShards, f.replicated} {
		t, err := c.plain.indexed(ctx, s, none)
		if err != nil {
			return nil, err
		}
		all = append(all, &contender{name: f.nameOf(s), server: s, turn: func(ctx context.Context) (float64, error) {
			return t.ensureIndex(ctx, graphAccess.index)
		}})
	}
	return all, nil
}

// searchers returns a contender for each placement of Helios and each index of pgvector.
// With tenants, each search is among the rows of another one.
func (c *collection) searchers(ctx context.Context, o options, f *field, tenants int) (all []*contender, err error) {
	set, err := c.plain.read()
	if err != nil {
		return nil, err
	}
	type entrant struct {
		name   string
		server *server
		rows   *corpus
		access access
	}
	entrants := []entrant{
		{oneShardName, f.oneShard, c.plain, graphAccess},
		{threeShardsName, f.threeShards, c.plain, graphAccess},
		{"three shards, by vector", f.threeShards, c.placed, graphAccess},
		{"pgvector, `hnsw`", f.replicated, c.plain, graphAccess},
	}
	if tenants > 0 {
		entrants[3].name = "pgvector, the planner's choice"
		entrants = append(entrants, entrant{"pgvector, exact by the b-tree", f.replicated, c.plain, exactAccess})
	} else {
		entrants = append(entrants, entrant{"pgvector, `hnsw` of `halfvec`", f.replicated, c.plain, halfAccess(len(set.Rows[0]))},
			entrant{"pgvector, `ivfflat`", f.replicated, c.lists, listAccess})
	}
	want := truth(set.Rows, set.Queries, func(query, id int) bool { return tenants == 0 || id%tenants == tenantOf(query, tenants) })
	for _, e := range entrants {
		t, err := e.rows.indexed(ctx, e.server, none)
		if err == nil {
			_, err = t.ensureIndex(ctx, e.access.index)
		}
		x := &contender{name: e.name, server: e.server}
		if err == nil {
			err = x.prepareSearches(ctx, o, t, e.access, set.Queries, tenants, want)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		all = append(all, x)
	}
	return all, nil
}

// prepareSearches connects the contender's clients.
func (c *contender) prepareSearches(ctx context.Context, o options, t *indexed, a access, queries [][]float32, tenants int, want [][]int) (err error) {
	view, where := *t, ""
	view.method, view.orderBy = a.method, a.orderBy
	if tenants > 0 {
		where = "WHERE tenant = $2"
	}
	clients := make([]*side, searchClients)
	for i := range clients {
		if clients[i], err = view.connect(ctx, "id, body", where, queries); err != nil {
			return err
		}
		clients[i].tenants, t.s.opened = tenants, append(t.s.opened, clients[i].conn)
		if tenants > 0 && t.s.pgvector() { // or its index returns too few rows
			if _, err := clients[i].conn.Exec(ctx, "SET hnsw.iterative_scan = relaxed_order"); err != nil {
				return err
			}
		}
	}
	c.tune = func(ctx context.Context) (changed bool, err error) {
		changed, err = tune(ctx, clients, want)
		if c.recall = clients[0].recall; a.method != none {
			c.setting = clients[0].setting
		}
		return changed, err
	}
	var next atomic.Int64 // runs on from turn to turn, so that no turn repeats the queries of the last
	c.turn = func(ctx context.Context) (float64, error) {
		return searchRate(ctx, clients, &next, time.Duration(o.seconds)*time.Second)
	}
	return nil
}

// tune gives clients the cheapest setting that reaches searchRecall, unless theirs still does.
func tune(ctx context.Context, clients []*side, want [][]int) (changed bool, err error) {
	first := clients[0]
	if first.setting != "" {
		if err := first.set(ctx, first.setting, want); err != nil || first.recall >= searchRecall {
			return false, err
		}
	}
	if err := first.reach(ctx, searchRecall, want); err != nil {
		return false, err
	}
	for _, x := range clients {
		if _, err := x.conn.Exec(ctx, "SET "+first.setting); err != nil {
			return false, err
		}
	}
	return true, nil
}

// searchRate returns the searches per second that all clients complete together, from query number next on.
func searchRate(ctx context.Context, clients []*side, next *atomic.Int64, length time.Duration) (float64, error) {
	var group errgroup.Group
	began, first := time.Now(), next.Load()
	for _, x := range clients {
		group.Go(func() (err error) {
			for err == nil && time.Since(began) < length {
				_, err = x.search(ctx, int(next.Add(1)))
			}
			return err
		})
	}
	err := group.Wait()
	searches := float64(next.Load() - first)
	clients[0].s.operations += searches
	return searches / time.Since(began).Seconds(), err
}
