package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// Index methods.
const (
	hnsw    = "hnsw"    // with pgvector's defaults, m = 16 and ef_construction = 64
	ivfflat = "ivfflat" // with as many lists as the root of the rows
	none    = "none"
)

// corpus are vectors and queries that are like them. A row's id is its place, and so is its label.
type corpus struct {
	name string
	read func() (vectordata.Set, error)
	// cosine makes it like an application's table: searched by cosine, with 200 bytes of text and an indexed
	// tenant in each row. The vectors must have length 1, so that L2 gives the same neighbours.
	cosine   bool
	byVector bool // Helios places it so
	vectordata.Set
	tables []*indexed
}

// indexed is a table of a server with the rows of a corpus and one index.
type indexed struct {
	s            *server
	name, method string
	orderBy      string        // of its searches
	indexes      []string      // that ensureIndex has built
	took         time.Duration // of the processor, to build the index and have it on disk
	bytes        int64         // of the index then
	next         int           // the least id that no row has had
}

func readWords(dir string) (s vectordata.Set, err error) {
	if s.Rows, err = vectordata.ReadFile(filepath.Join(dir, "base.fvecs"), math.MaxInt); err == nil {
		s.Queries, err = vectordata.ReadFile(filepath.Join(dir, "query.fvecs"), math.MaxInt)
	}
	return s, err
}

// pgvector tells whether a server is PostgreSQL.
func (s *server) pgvector() bool { return strings.HasPrefix(s.name, "postgres") }

// indexed gives a server's table with an index of a method, and makes it the first time.
func (c *corpus) indexed(ctx context.Context, s *server, method string) (t *indexed, err error) {
	if method == ivfflat && !s.pgvector() { // both make the same index
		method = hnsw
	}
	for _, t := range c.tables {
		if t.s == s && t.method == method {
			return t, nil
		}
	}
	if len(s.cpu()) == 0 {
		return nil, fmt.Errorf("the processor time of %s cannot be seen from here", s.name)
	}
	if c.Rows == nil {
		if c.Set, err = c.read(); err != nil {
			return nil, err
		}
	}
	t = &indexed{s: s, name: c.name + "_" + method, method: method, orderBy: "v <-> $1::vector"}
	text, placement := "", ""
	if c.cosine {
		t.orderBy = byCosine
		text = fmt.Sprintf(", body text NOT NULL DEFAULT repeat('text ', 40), tenant integer GENERATED ALWAYS AS (id %% %d) STORED", tenantCount)
	}
	if c.byVector {
		placement = " WITH (helios.strategy = 'vector', helios.shard_key = 'v', helios.metric = 'cosine')"
	}
	create := []string{
		"CREATE EXTENSION IF NOT EXISTS vector", "DROP TABLE IF EXISTS " + t.name,
		fmt.Sprintf("CREATE TABLE %s (id integer PRIMARY KEY, label integer NOT NULL, v vector(%d) NOT NULL%s)%s", t.name, len(c.Rows[0]), text, placement),
	}
	if s.pgvector() { // long vectors would lie in a table of their own
		create = append(create, "ALTER TABLE "+t.name+" ALTER v SET STORAGE PLAIN")
	}
	if c.cosine {
		create = append(create, "CREATE INDEX ON "+t.name+" (tenant)")
	}
	if err := execute(ctx, s.url, create...); err != nil {
		return nil, err
	}
	if err := t.add(ctx, c.Rows); err != nil {
		return nil, err
	}
	if err := execute(ctx, s.url, "VACUUM ANALYZE "+t.name, "CHECKPOINT"); err != nil {
		return nil, err
	}
	c.tables = append(c.tables, t)
	if method == none {
		return t, nil
	}
	return t, t.build(ctx)
}

// add copies rows into the table.
func (t *indexed) add(ctx context.Context, rows [][]float32) error {
	data := append([]byte("PGCOPY\n\xff\r\n\x00"), make([]byte, 8)...)
	for _, v := range rows {
		data = binary.BigEndian.AppendUint32(append(data, 0, 3, 0, 0, 0, 4), uint32(t.next))
		data = binary.BigEndian.AppendUint32(append(data, 0, 0, 0, 4), uint32(t.next))
		data = appendVector(binary.BigEndian.AppendUint32(data, uint32(4+4*len(v))), v)
		t.next++
	}
	conn, err := pgx.Connect(ctx, t.s.url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.PgConn().CopyFrom(ctx, bytes.NewReader(append(data, 0xff, 0xff)), "COPY "+t.name+" (id, label, v) FROM STDIN (FORMAT binary)")
	return err
}

// appendVector writes the binary form of a vector, which pgvector's clients send.
func appendVector(dst []byte, v []float32) []byte {
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(v))), 0, 0)
	for _, x := range v {
		dst = binary.BigEndian.AppendUint32(dst, math.Float32bits(x))
	}
	return dst
}

// build makes the index, and notes what it took until it was of use and on disk.
func (t *indexed) build(ctx context.Context) error {
	create := fmt.Sprintf("CREATE INDEX %s_v ON %[1]s USING %s (v vector_l2_ops)", t.name, t.method)
	if t.method == ivfflat {
		create += fmt.Sprintf(" WITH (lists = %.0f)", math.Sqrt(float64(t.next)))
	}
	if t.s.pgvector() { // a process that has ended no longer shows its time
		create = "SET maintenance_work_mem = '1GB'; SET max_parallel_maintenance_workers = 0; " + create
	}
	conn, err := pgx.Connect(ctx, t.s.url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err := t.s.rest(ctx); err != nil {
		return err
	}
	before := t.s.cpu()
	if _, err := conn.Exec(ctx, create); err != nil {
		return err
	}
	if err := t.measured(ctx, conn); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, "CHECKPOINT"); err != nil {
		return err
	}
	t.took = t.s.cpu().since(before)
	size := "SELECT disk_bytes FROM helios.vector_indexes WHERE table_name = $1"
	if t.s.pgvector() {
		size = "SELECT pg_relation_size($1 || '_v')"
	}
	return conn.QueryRow(ctx, size, t.name).Scan(&t.bytes)
}

// measured waits until Helios has filled the index and measured how far searches have to go.
func (t *indexed) measured(ctx context.Context, conn *pgx.Conn) error {
	for !t.s.pgvector() {
		var done bool
		err := conn.QueryRow(ctx, `SELECT coalesce(bool_or(measured_rows IS NOT NULL) AND bool_and(measured_rows IS NOT NULL OR state = 'ready' AND rows = 0), false)
			FROM helios.vector_indexes WHERE table_name = $1`, t.name).Scan(&done)
		if err != nil || done {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}
