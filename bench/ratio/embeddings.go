package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

const (
	embeddingRows = 100_000
	searchRecall  = 0.95
	searchClients = 8
)

// vectorWorkloads builds HNSW indexes by cosine and searches them: on generated embeddings, under both
// placements, and on the word vectors in dir.
func vectorWorkloads(dir string) []benchmark {
	passages := &collection{corpus: corpus{name: "passages", cosine: true, read: generatePassages}}
	placed := &collection{corpus: corpus{name: "placed", cosine: true, byVector: true, read: generatePassages}, peer: passages}
	words := &collection{corpus: corpus{name: "words", cosine: true, read: func() (vectordata.Set, error) {
		s, err := readWords(dir)
		for _, v := range slices.Concat(s.Rows, s.Queries) {
			distance.Normalize(v)
		}
		return s, err
	}}}
	search := func(name string, c *collection, brief bool) benchmark {
		return benchmark{
			name: fmt.Sprintf("vector search, %s, %d clients", name, searchClients), unit: "per second", brief: brief,
			data: dataset{c.name + " with an index", func(ctx context.Context, _ options, s *server) error {
				_, err := c.on(s).index(ctx, s)
				return err
			}},
			run: func(ctx context.Context, o options, s *server) (float64, error) { return c.on(s).search(ctx, o, s) },
		}
	}
	return []benchmark{
		{
			name: "vector index on 100,000 rows of 768 dimensions", unit: "seconds", lower: true, once: true, brief: true,
			data: dataset{passages.name, func(ctx context.Context, _ options, s *server) error {
				_, err := passages.indexed(ctx, s, none)
				return err
			}},
			run: func(ctx context.Context, _ options, s *server) (float64, error) { return passages.index(ctx, s) },
		},
		search("768 dimensions", passages, true),
		search("768 dimensions, placed by vector", placed, true),
		search("100 dimensions", words, false),
	}
}

func generatePassages() (s vectordata.Set, err error) {
	generator := vectordata.NewEmbeddings(768, 1)
	for n := range embeddingRows + 1000 {
		v, _ := generator.At(n)
		s.Rows = append(s.Rows, v)
	}
	s.Rows, s.Queries = s.Rows[:embeddingRows], s.Rows[embeddingRows:]
	return s, nil
}

// collection is a corpus with what the headline's searches have learned of each server.
type collection struct {
	corpus
	peer     *collection // has the same rows on PostgreSQL, which knows no placement; nil for itself
	built    []*server
	settings map[*server]string // the cheapest that reach searchRecall
}

func (c *collection) on(s *server) *collection {
	if c.peer != nil && s.pgvector() {
		return c.peer
	}
	return c
}

// index builds a server's index unless it has one, and returns the seconds until searches can use it.
func (c *collection) index(ctx context.Context, s *server) (float64, error) {
	t, err := c.indexed(ctx, s, none)
	if err != nil || slices.Contains(c.built, s) {
		return 0, err
	}
	c.built = append(c.built, s)
	conn, err := pgx.Connect(ctx, s.url)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	began := time.Now()
	if _, err = conn.Exec(ctx, "SET maintenance_work_mem = '1GB'; CREATE INDEX ON "+t.name+" USING hnsw (v vector_cosine_ops)"); err == nil {
		err = t.measured(ctx, conn)
	}
	return time.Since(began).Seconds(), err
}

// search returns a server's searches per second, each for the key and text of ten rows.
func (c *collection) search(ctx context.Context, o options, s *server) (float64, error) {
	t, err := c.indexed(ctx, s, none)
	if err != nil {
		return 0, err
	}
	sides := make([]*side, searchClients)
	for i := range sides {
		if sides[i], err = t.connect(ctx, "id, body", "", c.Queries); err != nil {
			return 0, err
		}
		defer sides[i].conn.Close(ctx)
	}
	if c.settings[s] == "" {
		if err := sides[0].reach(ctx, searchRecall, truth(c.Rows, c.Queries, anyRow)); err != nil {
			return 0, err
		}
		if sides[0].recall < searchRecall {
			return 0, fmt.Errorf("recall is only %.3f with %s", sides[0].recall, sides[0].setting)
		}
		if c.settings == nil {
			c.settings = map[*server]string{}
		}
		c.settings[s] = sides[0].setting
	}
	return searchRate(ctx, sides, c.settings[s], time.Duration(o.seconds)*time.Second)
}

// searchRate returns the searches per second that all sides complete together.
func searchRate(ctx context.Context, sides []*side, setting string, length time.Duration) (float64, error) {
	var searches atomic.Int64
	var group errgroup.Group
	began := time.Now()
	for _, x := range sides {
		group.Go(func() error {
			_, err := x.conn.Exec(ctx, "SET "+setting)
			for err == nil && time.Since(began) < length {
				_, err = x.search(ctx, x.queries[searches.Add(1)%int64(len(x.queries))])
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	return float64(searches.Load()) / time.Since(began).Seconds(), nil
}
