package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/pgvector/pgvector-go"
	pgxvector "github.com/pgvector/pgvector-go/pgx"
)

// pgvectorDay has only the part about vectors: pgvector-go's types over pgx, which sends and
// reads them in binary once they are registered.
func pgvectorDay(ctx context.Context, url string) (core []part, vector part) {
	conn := get(pgx.Connect(ctx, url))
	c := &pgxClient{ctx: ctx, conn: conn}
	return nil, part{"vector", func() {
		must(pgxvector.RegisterTypes(ctx, conn))
		c.exec("CREATE TABLE place (id bigint PRIMARY KEY, v vector(3), h halfvec(3), s sparsevec(9), b bit(3))")
		c.exec("CREATE INDEX ON place USING hnsw (v vector_l2_ops)")
		c.exec("CREATE INDEX ON place USING hnsw (h halfvec_cosine_ops) WITH (m = 16, ef_construction = 64)")
		c.exec("SET hnsw.ef_search = 100")
		for i := range 20 {
			c.exec("INSERT INTO place VALUES ($1, $2, $3, $4, $5)", i, point(i), pgvector.NewHalfVector(point(i).Slice()), sparse(i), fmt.Sprintf("%03b", i%8))
		}
		places(c)
		copied(c)
		c.rows("SELECT avg(v), sum(h), avg(v)::halfvec FROM place WHERE id < 100")
		c.rows("SELECT array_agg(v ORDER BY id), ARRAY[s] FROM place WHERE id = 3 GROUP BY s")
		c.refused("INSERT INTO place (id, v) VALUES ($1, $2)", 99, pgvector.NewVector([]float32{1, 2}))
		c.refused("INSERT INTO place (id, h) VALUES ($1, $2)", 99, pgvector.NewHalfVector([]float32{1, 2, 70000}))
	}}
}

func point(i int) pgvector.Vector {
	return pgvector.NewVector([]float32{float32(i), float32(i % 5), 0.5})
}

func sparse(i int) pgvector.SparseVector {
	return pgvector.NewSparseVectorFromMap(map[int32]float32{int32(i % 9): float32(i) + 1}, 9)
}

// places asks for neighbours by each type.
func places(c *pgxClient) {
	for _, query := range []struct {
		order string
		near  any
	}{
		{"v <-> $1", point(7)},
		{"v <=> $1", point(7)},
		{"h <#> $1", pgvector.NewHalfVector([]float32{1, 1, 0})},
		{"h <+> $1", pgvector.NewHalfVector([]float32{1, 1, 0})},
		{"s <-> $1", sparse(4)},
		{"b <~> $1", "101"},
	} {
		say(query.order)
		rows := get(c.conn.Query(c.ctx, "SELECT id, v, h, s, "+query.order+" FROM place ORDER BY "+query.order+", id LIMIT 3", query.near))
		for rows.Next() {
			var id int64
			var v pgvector.Vector
			var h pgvector.HalfVector
			var s pgvector.SparseVector
			var distance float64
			must(rows.Scan(&id, &v, &h, &s, &distance))
			say(" ", id, v, h, s, distance)
		}
		must(rows.Err())
	}
}

// copied loads rows by COPY, which pgx does in binary.
func copied(c *pgxClient) {
	rows := pgx.CopyFromSlice(3, func(i int) ([]any, error) {
		return []any{int64(100 + i), point(i), pgvector.NewHalfVector([]float32{0.1, 0, 0}), sparse(i)}, nil
	})
	say("copied", get(c.conn.CopyFrom(c.ctx, pgx.Identifier{"place"}, []string{"id", "v", "h", "s"}, rows)))
	c.rows("SELECT id, v::text, h::text, s::text FROM place WHERE id >= 100 ORDER BY id")
}
