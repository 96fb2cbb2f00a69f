package shard

import (
	"context"
	"strconv"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// chatReads are everyday reads of one tenant, which is $1, in the tables of loadChat.
var chatReads = []struct{ name, text string }{
	{"point", "SELECT title FROM thread WHERE tenant = $1 AND id = 7"},
	{"page", "SELECT id, body, meta FROM message WHERE tenant = $1 AND thread = 7 ORDER BY at DESC LIMIT 20"},
	{"counts", threadsWith("SELECT count(*) FROM message m WHERE m.tenant = h.tenant AND m.thread = h.id")},
	{"sums", threadsWith("SELECT sum(tokens) FROM message m WHERE m.tenant = h.tenant AND m.thread = h.id")},
	{"newest", threadsWith("SELECT max(at) FROM message m WHERE m.tenant = h.tenant AND m.thread = h.id")},
	{"preview", threadsWith("SELECT body FROM message m WHERE m.tenant = h.tenant AND m.thread = h.id ORDER BY at DESC LIMIT 1")},
	{"exists", threadsWith("SELECT EXISTS (SELECT FROM message m WHERE m.tenant = h.tenant AND m.thread = h.id AND tokens > 3)")},
}

// threadsWith returns the query for a tenant's 20 newest threads, each with the value of a subquery.
func threadsWith(subquery string) string {
	return "SELECT h.id, h.title, (" + subquery + ") FROM thread h WHERE h.tenant = $1 ORDER BY h.updated DESC LIMIT 20"
}

// loadChat gives each of some tenants 50 threads of 20 messages.
func (s *sqlSession) loadChat(tenants int) {
	n := strconv.Itoa(tenants)
	s.run("CREATE TABLE thread (tenant int, id int, title text, updated timestamptz, PRIMARY KEY (tenant, id))")
	s.run("CREATE TABLE message (tenant int, id uuid, thread int, at timestamptz, tokens int, body text, meta jsonb, " +
		"PRIMARY KEY (tenant, id))")
	s.run("INSERT INTO thread SELECT i % " + n + ", i / " + n + ", md5(i::text), now() - i * interval '1 s' " +
		"FROM generate_series(0, 50 * " + n + " - 1) i")
	s.run("INSERT INTO message SELECT i % " + n + ", md5(i::text)::uuid, i / " + n + " % 50, now() - i * interval '1 s', i % 7, " +
		`repeat(md5(i::text), 6), '{"role": "user"}' FROM generate_series(0, 1000 * ` + n + " - 1) i")
	s.run("CREATE INDEX ON message (tenant, thread, at)")
	s.run("VACUUM ANALYZE")
}

// BenchmarkChat measures chatReads inside of the process, from Bind to Sync.
func BenchmarkChat(b *testing.B) {
	const tenants = 40
	s := sqlOn(b, openSlots(b, vfs.NewMem(), 1)).session()
	s.loadChat(tenants)
	s.run("CHECKPOINT")
	for _, q := range chatReads {
		b.Run("item="+q.name, func(b *testing.B) {
			ctx, out := context.Background(), &rowCounter{}
			if err := s.Parse(ctx, "", q.text, nil); err != nil {
				b.Fatal(err)
			}
			params := make([][]byte, 1)
			b.ReportAllocs()
			before := processorTime(b)
			for tenant := int64(0); b.Loop(); tenant = (tenant + 7) % tenants {
				params[0] = strconv.AppendInt(params[0][:0], tenant, 10)
				if err := s.Bind(ctx, "", "", nil, params, nil); err != nil {
					b.Fatal(err)
				}
				if err := s.Execute(ctx, "", 0, true, out); err != nil {
					b.Fatal(err)
				}
				if err := s.Sync(ctx); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}
