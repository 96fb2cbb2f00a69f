//go:build linux

package search

import (
	"cmp"
	"crypto/md5"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/distance"
)

var (
	frameworkStrategy = flag.String("strategy", "auto", "default strategy of the tables of Frameworks")
	firstSearches     = flag.Bool("first", false, "Frameworks measures the searches before any order, beside the peer's scan")
)

const (
	frameworkTenantRows = 200
	frameworkDocRows    = 10
	frameworkBodyBytes  = 1000
	frameworkTurn       = 300 * time.Millisecond // of one side; it has at least one search
)

// BenchmarkFrameworks measures one tenant's search with the tables, indexes and statements of popular frameworks.
// Nothing is tuned, and no query repeats. Helios and the peer take turns, of which -benchtime is the number. With -v
// it prints a table of processor time and recall.
//
//	go test ./bench/search -v -run - -bench Frameworks -benchtime 5x -timeout 0 -rows 50000 -shards 1 -peer postgres://…
func BenchmarkFrameworks(b *testing.B) {
	var report frameworkReport
	sides := frameworkSides(b)
	for _, shape := range frameworkShapes {
		b.Run(shape.name, func(b *testing.B) { report.add(b, shape.name, compareFramework(b, shape, sides)) })
	}
	fmt.Print(report.String())
}

// frameworkSides starts Helios, and gives it and the peer the rows from which each shape is filled.
func frameworkSides(b *testing.B) []*frameworkSide {
	data := newDataset(b)
	sides := []*frameworkSide{heliosSide(b, "frameworks", data)}
	if len(peers) > 0 {
		peer := findPeer(b, peers)
		side := &frameworkSide{server: peer, conn: peer.connect(b), data: data}
		if execute(b, side.conn, "SET maintenance_work_mem = '1GB'"); *firstSearches {
			execute(b, side.conn, "SET enable_indexscan = off")
		}
		side.loadSource(b, frameworkBodyBytes)
		sides = append(sides, side)
	}
	return sides
}

// heliosSide starts a cluster, and gives it the rows from which each shape is filled.
func heliosSide(b *testing.B, name string, data *dataset) *frameworkSide {
	s := primaries(b, name)
	side := &frameworkSide{server: s, conn: s.connect(b), data: data}
	execute(b, side.conn, "SET helios.default_strategy = "+*frameworkStrategy, "CALL helios.set_auto_placement('pause')")
	if *firstSearches {
		execute(b, side.conn, "SET helios.vector_orders = off")
	}
	side.loadSource(b, frameworkBodyBytes)
	return side
}

// frameworkSide is Helios or the peer.
type frameworkSide struct {
	*server
	conn *pgx.Conn
	data *dataset
}

// loadSource makes the view fw_source, whose rows have bodies of a length.
func (s *frameworkSide) loadSource(b testing.TB, bodyBytes int) {
	execute(b, s.conn, "CREATE EXTENSION IF NOT EXISTS vector", "DROP TABLE IF EXISTS fw_loaded CASCADE",
		"CREATE TABLE fw_loaded (n bigint PRIMARY KEY, body text, e vector)", fmt.Sprintf(`CREATE VIEW fw_source AS
		SELECT n, md5(n::text)::uuid AS key, owner, md5(owner)::uuid AS owner_key, body, e,
			jsonb_build_object('owner', owner, 'doc', 'd' || n / %d, 'page', n %% 50) AS meta
		FROM (SELECT *, 't' || n / %[1]d %% %d AS owner FROM fw_loaded) l`, frameworkDocRows, s.tenants()))
	copyRows(b, s.conn, "COPY fw_loaded FROM STDIN (FORMAT binary)", s.data.rows, func(n int) [][]byte {
		body, words := fmt.Appendf(nil, "#%d#", n), rand.NewZipf(rand.New(rand.NewPCG(1, uint64(n))), 1.2, 1, 20_000)
		for len(body) < bodyBytes {
			body = strconv.AppendUint(append(body, " w"...), words.Uint64()*7919%60_466_176, 36)
		}
		v, _ := s.data.row(n)
		return [][]byte{encodeInt(n), body, encodeVector(v)}
	})
}

func (s *frameworkSide) tenants() int { return max(s.data.rows/frameworkTenantRows, 1) }

// docsOf returns the documents of a tenant, each of frameworkDocRows consecutive rows.
func (s *frameworkSide) docsOf(tenant int) (docs []int) {
	for doc := tenant; doc*frameworkDocRows < s.data.rows; doc += s.tenants() {
		docs = append(docs, doc)
	}
	return docs
}

// values returns what the names in a shape's search stand for in the nth search.
func (s *frameworkSide) values(n int) map[string]string {
	var numbers, docs []string
	for _, x := range s.data.query(n) {
		numbers = append(numbers, strconv.FormatFloat(float64(x), 'g', -1, 64)) // as Python prints them
	}
	for _, doc := range s.docsOf(n % s.tenants()) {
		docs = append(docs, fmt.Sprintf("'d%d'", doc))
	}
	list, t := strings.Join(numbers, ", "), fmt.Sprint("t", n%s.tenants())
	key := func(name string) string { return fmt.Sprintf("%x", md5.Sum([]byte(name))) }
	return map[string]string{
		"q": "[" + list + "]", "q again": "[" + list + "]", "numbers": "[" + list + "]", "floats": "{" + list + "}", "docs": strings.Join(docs, ", "),
		"t": t, "owner key": key(t), "owner keys": "{" + key(t) + "}", "first key": key("t0"), "field": "owner", "json": `{"owner": "` + t + `"}`,
		"path": "$.owner == $owner", "path with owner": `$.owner == "` + t + `"`,
		"k": strconv.Itoa(limit), "dims": strconv.Itoa(s.data.dims), "far": "1.5", "least": "-1", "zero": "0",
	}
}

var placeholder = regexp.MustCompile(`\{[a-z ]+\}`)

// statement returns the nth search as its framework sends it.
func (s *frameworkSide) statement(shape frameworkShape, n int) (text string, args []any) {
	values, names := s.values(n), []string(nil)
	text = placeholder.ReplaceAllStringFunc(s.typed(shape.search), func(match string) string {
		name := match[1 : len(match)-1]
		switch {
		case name == "numbers", name == "docs", name == "k" && shape.interpolated:
			return values[name]
		case shape.interpolated:
			return "'" + values[name] + "'"
		case !slices.Contains(names, name):
			names, args = append(names, name), append(args, values[name])
		}
		return fmt.Sprint("$", slices.Index(names, name)+1)
	})
	return text, args
}

func (s *frameworkSide) typed(text string) string {
	return strings.ReplaceAll(text, "VEC", fmt.Sprintf("vector(%d)", s.data.dims))
}

var rowMark = regexp.MustCompile(`#(\d+)#`)

// search runs the nth search, and returns the rows that it has found. A statement whose text is the same for all
// searches is prepared.
func (s *frameworkSide) search(b testing.TB, shape frameworkShape, n int) (found []int) {
	s.eachValue(b, shape, n, func(value []byte) {
		if mark := rowMark.FindSubmatch(value); mark != nil {
			n, _ := strconv.Atoi(string(mark[1]))
			found = append(found, n)
		}
	})
	return found
}

// eachValue runs the nth search, and visits the values of its result.
func (s *frameworkSide) eachValue(b testing.TB, shape frameworkShape, n int, visit func([]byte)) {
	text, args := s.statement(shape, n)
	mode := pgx.QueryExecModeCacheStatement
	if shape.interpolated {
		mode = pgx.QueryExecModeSimpleProtocol
	} else if strings.Contains(shape.search, "{numbers}") {
		mode = pgx.QueryExecModeExec
	}
	result, err := s.conn.Query(b.Context(), text, append([]any{mode, pgx.QueryResultFormats{pgx.TextFormatCode}}, args...)...)
	check(b, err)
	for result.Next() {
		for _, value := range result.RawValues() {
			visit(value)
		}
	}
	check(b, result.Err())
}

// recall returns the share of the nth search's true neighbours that were found.
func (s *frameworkSide) recall(n int, found []int) (share float64) {
	var best []neighbour
	query, similarity := s.data.query(n), make([]float32, 1)
	for _, doc := range s.docsOf(n % s.tenants()) {
		for id := doc * frameworkDocRows; id < min((doc+1)*frameworkDocRows, s.data.rows); id++ {
			v, _ := s.data.row(id)
			distance.Dots(similarity, v, query, s.data.dims)
			best = withNeighbour(best, neighbour{id, similarity[0]})
		}
	}
	for _, x := range best {
		if slices.Contains(found, x.id) {
			share += 1 / float64(len(best))
		}
	}
	return share
}

// shapeCost is what the searches of one side have cost.
type shapeCost struct {
	used    time.Duration
	results map[int][]int // by the number of the search
	recall  float64
}

func (c shapeCost) millis() float64 { return c.used.Seconds() * 1000 / float64(len(c.results)) }

// frameworkSearches numbers all searches, so that none repeats.
var frameworkSearches int

// turn searches for frameworkTurn, and at least so many times.
func (s *frameworkSide) turn(b *testing.B, shape frameworkShape, least int, cost *shapeCost) {
	used, _ := s.during(func() {
		for n, began := 0, time.Now(); n < least || time.Since(began) < frameworkTurn; n++ {
			frameworkSearches++
			cost.results[frameworkSearches] = s.search(b, shape, frameworkSearches)
		}
	})
	cost.used += used.total()
}

// load replaces the tables by those of a shape.
func (s *frameworkSide) load(b testing.TB, shape frameworkShape) {
	check(b, s.conn.DeallocateAll(b.Context()))
	execute(b, s.conn, "DROP FUNCTION IF EXISTS fw_match", "DROP TABLE IF EXISTS fw, fw_parent", s.typed(shape.schema),
		"INSERT INTO fw SELECT "+shape.fill+" FROM fw_source", cmp.Or(shape.indexes, "SELECT"), "ANALYZE fw")
	if strings.Contains(shape.schema, "fw_parent") {
		execute(b, s.conn, "ANALYZE fw_parent")
	}
}

// warmUp searches until Helios, the first side, has finished what the first searches set off. Then it searches each tenant,
// since a text that names its tenant is planned at its first use.
func warmUp(b *testing.B, shape frameworkShape, sides []*frameworkSide) {
	for round := range 2 {
		sides[0].awaitIdle(b)
		for _, s := range sides {
			s.turn(b, shape, max(12, round*s.tenants()), &shapeCost{results: map[int][]int{}})
		}
	}
}

// compareFramework loads a shape on each side, and measures them in turns.
func compareFramework(b *testing.B, shape frameworkShape, sides []*frameworkSide) []shapeCost {
	const recallSample = 40
	costs := make([]shapeCost, len(sides))
	for i, s := range sides {
		s.load(b, shape)
		costs[i].results = map[int][]int{}
	}
	warmUp(b, shape, sides)
	for b.Loop() {
		for i, s := range sides {
			s.turn(b, shape, 1, &costs[i])
		}
	}
	for i, s := range sides {
		checked := 0
		for n, found := range costs[i].results {
			if checked < recallSample {
				checked, costs[i].recall = checked+1, costs[i].recall+s.recall(n, found)
			}
		}
		costs[i].recall /= float64(checked)
	}
	return costs
}

// frameworkReport is the table of all shapes.
type frameworkReport struct {
	rows     strings.Builder
	first    float64
	overPeer []float64 // the peer's time over that of Helios, for each framework for which the peer finds the right rows
}

func (r *frameworkReport) add(b *testing.B, name string, costs []shapeCost) {
	own := costs[0]
	r.first = cmp.Or(r.first, own.millis())
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(own.millis(), "cpu-ms/search")
	b.ReportMetric(own.recall, "recall")
	fmt.Fprintf(&r.rows, "| %s | %.2f | %.1f | %.2f |", name, own.millis(), own.millis()/r.first, own.recall)
	for _, peer := range costs[1:] {
		fmt.Fprintf(&r.rows, " %.3g | %.2f | %.2g |", peer.millis(), peer.recall, peer.millis()/own.millis())
		if b.ReportMetric(peer.millis(), "peer-cpu-ms/search"); peer.recall >= 0.9 && name != frameworkShapes[0].name {
			r.overPeer = append(r.overPeer, peer.millis()/own.millis())
		}
	}
	r.rows.WriteString("\n")
}

func (r *frameworkReport) String() string {
	text := "| shape | Helios, ms | over the first row | recall | pgvector, ms | its recall | ratio |\n|---|--:|--:|--:|--:|--:|--:|\n" + r.rows.String()
	slices.Sort(r.overPeer)
	if n := len(r.overPeer); n > 0 {
		median := (r.overPeer[(n-1)/2] + r.overPeer[n/2]) / 2
		text += fmt.Sprintf("\nOf %d frameworks, the median ratio is %.2g, and the worst %.2g.\n", n, median, r.overPeer[0])
	}
	return text
}
