package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// applications compares text search, GIN and triggers by the servers' processor time. The hybrid
// item needs pgvector in PostgreSQL, so like the other vector items it runs only with HELIOS_DATA.
func applications() (list []*item) {
	add := func(name, helios string, first float64, d dataset, w workload) {
		it := &item{name: "item=" + name, helios: helios, postgres: "postgres", first: first, data: d}
		it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
			return it.turns(ctx, o, "1/CPU-s", false, helios, postgres, func(ctx context.Context, s *server) (float64, error) {
				return w.run(ctx, o, s, s == helios)
			})
		}
		list = append(list, it)
	}
	const keyword = "SELECT id FROM documents, to_tsquery('english', $1) q WHERE words @@ q ORDER BY %s(words, q) DESC LIMIT 10"
	for _, kind := range []struct {
		name, operator string
		terms          int
	}{{"one", "", 1}, {"all", " & ", 2}, {"any", " | ", 3}} {
		w := workload{statement: fmt.Sprintf(keyword, "ts_rank"), batch: 100, args: func(r *rand.Rand) []string {
			return []string{keywords(r, kind.terms, kind.operator)}
		}}
		add("app-keyword/rank=ts_rank/words="+kind.name, "shard", 1, documents, w)
		w.onHelios = fmt.Sprintf(keyword, "bm25")
		add("app-keyword/rank=bm25/words="+kind.name, "shard", 5, documents, w)
	}
	add("app-containment", "shard", 0.8, payloads, workload{
		statement: "SELECT id FROM payloads WHERE payload @> $1", batch: 500,
		args: func(r *rand.Rand) []string { return []string{fmt.Sprintf(`{"source": "file%d"}`, r.IntN(sources))} },
	})
	insert := func(table string, value func(*rand.Rand) string) workload {
		return workload{
			statement: "INSERT INTO " + table + " (body) VALUES ($1)", batch: 500, writes: true,
			args: func(r *rand.Rand) []string { return []string{value(r)} },
		}
	}
	add("app-insert/with=gin-jsonb", "shard", 0.7, inboxes, insert("json_inbox", payload))
	add("app-insert/with=gin-text", "shard", 0.7, inboxes, insert("text_inbox", document))
	add("app-insert/with=trigger", "shard", 0.7, inboxes, insert("stamped_inbox", document))
	if os.Getenv("HELIOS_DATA") != "" {
		add("app-hybrid/at=router", "router/shards=2", 2, passages, workload{
			statement: rankFusion, batch: 50,
			args: func(r *rand.Rand) []string { return []string{embedding(r), keywords(r, 3, " | ")} },
		})
	}
	return list
}

const rankFusion = `WITH near AS (
	SELECT id, rank() OVER (ORDER BY embedding <=> $1) AS place FROM passages ORDER BY embedding <=> $1 LIMIT 20
), worded AS (
	SELECT id, rank() OVER (ORDER BY ts_rank_cd(words, q) DESC) AS place
	FROM passages, to_tsquery('english', $2) q WHERE words @@ q ORDER BY ts_rank_cd(words, q) DESC LIMIT 20
)
SELECT id FROM near FULL JOIN worded USING (id)
ORDER BY coalesce(1.0 / (60 + near.place), 0) + coalesce(1.0 / (60 + worded.place), 0) DESC LIMIT 10`

// workload is a prepared statement with random arguments.
type workload struct {
	statement string
	onHelios  string // replaces statement there, if set
	args      func(*rand.Rand) []string
	// batch is the number of statements between two looks at the clock. Queries repeat one batch,
	// so both servers answer the same mix whatever their speed.
	batch  int
	writes bool
}

// run returns the number of statements per second of the server's processor time.
func (w workload) run(ctx context.Context, o options, s *server, helios bool) (float64, error) {
	conn, err := pgx.Connect(ctx, s.url)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	if helios {
		w.statement = cmp.Or(w.onHelios, w.statement)
	}
	if _, err := conn.Prepare(ctx, "work", w.statement); err != nil {
		return 0, err
	}
	seed, rows := uint64(7), int64(0)
	p, err := s.repeat(time.Duration(o.seconds)*time.Second, func() error {
		if w.writes {
			seed = rand.Uint64()
		}
		r := rand.New(rand.NewPCG(seed, 0))
		for range w.batch {
			var params [][]byte
			for _, arg := range w.args(r) {
				params = append(params, []byte(arg))
			}
			tag, err := conn.PgConn().ExecPrepared(ctx, "work", params, nil, nil).Close()
			if err != nil {
				return err
			}
			rows += tag.RowsAffected()
		}
		return nil
	})
	if err == nil && rows == 0 {
		err = errors.New("no statement found or wrote a row")
	}
	return p.cpu * float64(w.batch), err
}

const (
	vocabulary = 100_000
	stopWords  = 30 // the most frequent words, which no index has
	sources    = 20_000
	dimensions = 128

	wordsColumn = "words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED"
)

// word draws from the ranks between stopWords and last by Zipf's law.
func word(r *rand.Rand, last float64) string {
	const consonants, vowels = "bdfgkmprtvz", "aou"
	var b []byte
	for n := int(stopWords * math.Pow(last/stopWords, r.Float64())); n > 0; n /= len(consonants) * len(vowels) {
		b = append(b, consonants[n%len(consonants)], vowels[n/len(consonants)%len(vowels)])
	}
	return string(b)
}

func joinWords(r *rand.Rand, n int, last float64, separator string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = word(r, last)
	}
	return strings.Join(list, separator)
}

// document has 10 to 40 words.
func document(r *rand.Rand) string { return joinWords(r, 10+r.IntN(31), vocabulary, " ") }

// keywords is a query of words that each occur in 0.1 % to 10 % of the documents.
func keywords(r *rand.Rand, n int, operator string) string {
	return joinWords(r, n, 100*stopWords, operator)
}

func payload(r *rand.Rand) string {
	return fmt.Sprintf(`{"source": "file%d", "page": %d, "tags": [%q, %q]}`, r.IntN(sources), r.IntN(300), word(r, 1000), word(r, 1000))
}

// embedding is a point near one of 200 centres.
func embedding(r *rand.Rand) string {
	centre, b := rand.New(rand.NewPCG(r.Uint64N(200), 1)), []byte{'['}
	for range dimensions {
		b = append(strconv.AppendFloat(b, centre.NormFloat64()+r.NormFloat64()/2, 'f', 3, 32), ',')
	}
	return string(b[:len(b)-1]) + "]"
}

// indexedTable is a table with one row for every divisor documents.
func indexedTable(name, columns string, divisor int, row func(*rand.Rand) string, indexes ...string) dataset {
	return dataset{name, func(ctx context.Context, o options, s *server) error {
		r := rand.New(rand.NewPCG(1, 2))
		if err := table(ctx, s, name, "id bigint PRIMARY KEY, "+columns, o.docs/divisor, func(dst []byte, n int) []byte {
			return fmt.Appendf(dst, "%d\t%s\n", n, row(r))
		}); err != nil {
			return err
		}
		for _, index := range indexes {
			create, began := "CREATE INDEX ON "+name+" USING "+index, time.Now()
			if err := execute(ctx, s.url, "SET maintenance_work_mem = '1GB'", create); err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "%s: %s took %.1f s\n", s.name, create, time.Since(began).Seconds())
		}
		if err := execute(ctx, s.url, "ANALYZE "+name, "CHECKPOINT"); err != nil {
			return err
		}
		if !strings.HasPrefix(s.name, "router") {
			return s.rest(ctx)
		}
		limited, cancel := context.WithTimeout(ctx, time.Minute) // the processes of a cluster never quite rest
		defer cancel()
		_ = s.rest(limited)
		return ctx.Err()
	}}
}

var (
	documents = indexedTable("documents", "body text, "+wordsColumn, 1, document, "gin (words)")
	payloads  = indexedTable("payloads", "payload jsonb", 5, payload, "gin (payload jsonb_path_ops)")
	passages  = dataset{"passages", func(ctx context.Context, o options, s *server) error {
		if err := execute(ctx, s.url, "CREATE EXTENSION IF NOT EXISTS vector"); err != nil {
			return err
		}
		row := func(r *rand.Rand) string { return document(r) + "\t" + embedding(r) }
		columns := fmt.Sprintf("body text, embedding vector(%d), %s", dimensions, wordsColumn)
		return indexedTable("passages", columns, 10, row, "gin (words)", "hnsw (embedding vector_cosine_ops)").make(ctx, o, s)
	}}
	inboxes = dataset{"inboxes", func(ctx context.Context, _ options, s *server) error {
		return execute(ctx, s.url, "DROP TABLE IF EXISTS json_inbox, text_inbox, stamped_inbox",
			"CREATE TABLE json_inbox (id bigserial PRIMARY KEY, body jsonb)", "CREATE INDEX ON json_inbox USING gin (body)",
			"CREATE TABLE text_inbox (id bigserial PRIMARY KEY, body text, "+wordsColumn+")", "CREATE INDEX ON text_inbox USING gin (words)",
			"CREATE TABLE stamped_inbox (id bigserial PRIMARY KEY, body text, updated_at timestamptz)",
			"CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.updated_at := now(); RETURN NEW; END'",
			"CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON stamped_inbox FOR EACH ROW EXECUTE FUNCTION stamp()")
	}}
)
