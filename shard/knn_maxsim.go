package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/types"
)

const (
	// A MaxSim search for k rows considers at most the setCandidatesMin + k*setCandidatesPerRow rows with the best
	// estimated distances. If these are not enough, it compares all rows.
	setCandidatesMin, setCandidatesPerRow = 8192, 32
)

var (
	// setRowsMax is the LIMIT above which a MaxSim search compares all rows from the start.
	setRowsMax = threshold.Of[int64]("shard.setRowsMax", 10_000, 8, 256)
	// fewSets is the number of filter matches, found through another index, below which a MaxSim search
	// compares just those rows.
	fewSets = threshold.Of("shard.fewSets", 1000, 4, 64)
)

// setSearch is a search through a MaxSim index, whose rows each hold a set of vectors. An index entry has a sketch,
// a compact summary of that set. The search reads rows in the order of the distances estimated from their sketches,
// until the remaining rows are unlikely to be in the result.
type setSearch struct {
	*scan
	env    *exec.Env
	x      *tablecodec.Index
	query  [][]float32
	k      int
	recall float64

	compared int // rows whose exact distance was computed
	held     int64
}

// setCandidates yields the rows that a MaxSim search may compare, best estimate first.
type setCandidates interface {
	// next returns the most promising row that is left, or false.
	next() (setCandidate, bool, error)
	// reject says that the last row returned is invisible or filtered out.
	reject()
	// complete reports, after the last row, whether every row that has a distance was returned.
	complete() bool
	// String describes the work for EXPLAIN ANALYZE.
	String() string
}

// scannedSets holds the best candidates from a scan of all entries of a MaxSim index, ascending by estimate.
type scannedSets struct {
	rows     []setCandidate
	all      bool
	sketches int // entries that were read
}

func (s *scannedSets) next() (c setCandidate, ok bool, _ error) {
	if len(s.rows) == 0 {
		return c, false, nil
	}
	c, s.rows = s.rows[0], s.rows[1:]
	return c, true, nil
}

func (s *scannedSets) reject()        {}
func (s *scannedSets) complete() bool { return s.all }
func (s *scannedSets) String() string { return fmt.Sprintf("sketches=%d", s.sketches) }

// setCandidate is a row's key, without the table's prefix, and its estimated distance.
type setCandidate struct {
	key      string
	estimate float32
}

// searchSets answers a scan for the nearest rows by a MaxSim index. It returns nil if the scan has to
// read all rows instead.
func searchSets(ctx context.Context, env *exec.Env, c *scan) (exec.Rows, error) {
	s := &setSearch{scan: c, env: env, x: c.t.Index(c.n.Nearest.Index.OID)}
	if ok, err := s.evalParams(ctx); !ok || err != nil {
		return nil, err
	}
	if err := requireEntries(c.s, c.t, s.x.Index, c.units); err != nil {
		return nil, err
	}
	candidates, err := s.candidates(ctx)
	if err != nil {
		return nil, sqlError(err)
	}
	rows, err := s.rerank(ctx, candidates)
	if rows == nil {
		env.Grow(-s.held) // releasing memory never fails
		s.note("Index %s not used, exact scan of the matching rows: the index search reached too many candidates", s.x.Name)
		return nil, sqlError(err)
	}
	s.note("Vector Index %s: %s rows compared=%d", s.x.Name, candidates, s.compared)
	count := c.s.e.scanCounter(s.x.OID)
	count.scans.Add(1)
	count.rows.Add(int64(len(rows)))
	return &searchRows{scan: c, env: env, rows: rows, held: s.held}, nil
}

func (s *setSearch) note(format string, args ...any) {
	if notes := s.s.t.searches; notes != nil {
		*notes = append(*notes, fmt.Sprintf(format, args...))
	}
}

// evalParams evaluates the search's parameters: k, the query vectors and the recall target. It returns false if
// the index cannot serve them, or if the filter matches few rows.
func (s *setSearch) evalParams(ctx context.Context) (bool, error) {
	by, info := s.n.Nearest, s.s.t.o.Info
	k, err := exec.EvalConst(ctx, by.K, s.env)
	if err != nil || s.x == nil || k.IsNull() || k.AsInt() < 1 || k.AsInt() > setRowsMax {
		return false, err
	}
	q, err := exec.EvalConst(ctx, by.Query, s.env)
	if _, finite := evalFinite(ctx, by.Score, s.env); err != nil || q.IsNull() || by.Score != nil && !finite {
		return false, err
	}
	s.k, s.query, s.recall = int(k.AsInt()), maxsim.Vectors(q), info.SearchAim(s.n)
	if s.s.m.Recall != 0 && s.recall < 1 {
		s.recall = s.s.m.Recall
	}
	if s.recall >= 1 || !maxsim.Fit(s.query, s.x.Sketcher.Dims()) {
		return false, nil
	}
	info.SampleSearch(ctx, s.env, s.n)
	paths, m := s.n.Union, matchCounter{left: fewSets}
	if s.n.Access != nil {
		paths = []*ir.Access{s.n.Access}
	}
	for _, a := range paths {
		if err := m.add(ctx, s.env, s.scan, a); err != nil || m.left == 0 {
			return err == nil, sqlError(err)
		}
	}
	return len(paths) == 0, nil
}

// candidates returns the search's candidates: from the index's lists if they can serve it, and otherwise from
// a scan of all its entries.
func (s *setSearch) candidates(ctx context.Context) (setCandidates, error) {
	estimator, most := s.x.Sketcher.Estimator(s.query), setCandidatesMin+setCandidatesPerRow*s.k
	if listed, err := listSets(s, estimator, most); listed != nil || err != nil {
		return listed, err
	}
	scanned := new(scannedSets)
	var err error
	scanned.rows, scanned.all, err = s.estimate(ctx, estimator, most, &scanned.sketches)
	s.s.e.vectors.Sets.Scanned(s.t.Table, s.x, scanned.sketches)
	return scanned, err
}

// estimate scans all entries of the index, adds their number to *sketches, and returns the candidates with the best
// estimated distances, best first. The argument most limits their number. complete says that the result has every
// row that has a distance. It returns no candidates if a row without a distance would sort first, or if an estimate
// overflows.
func (s *setSearch) estimate(ctx context.Context, estimator maxsim.Estimator, most int, sketches *int) (out []setCandidate, complete bool, err error) {
	worst := float32(math.Inf(1))
	trim := func() {
		slices.SortFunc(out, func(a, b setCandidate) int {
			return cmp.Compare(a.estimate, b.estimate)
		})
		if len(out) > most {
			out, worst = out[:most], out[most-1].estimate
		}
	}
	prefix := tablecodec.IndexPrefix(s.x.StorageID())
	it := s.s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for it.Next() {
		if *sketches++; *sketches%256 == 0 && ctx.Err() != nil {
			return nil, false, context.Cause(ctx)
		}
		sketch, key, err := s.x.SplitSketch(it.Row().Key)
		if err != nil {
			return nil, false, err
		}
		estimate := estimator.Distance(sketch)
		if len(sketch) == 0 && s.n.Nearest.UndefinedFirst || estimate-estimate != 0 { // or the estimate has overflowed
			return nil, false, nil
		}
		if len(sketch) == 0 || estimate > worst {
			continue
		}
		if s.units.has(binary.BigEndian.Uint32(key)) {
			if out = append(out, setCandidate{string(key), estimate}); len(out) == 2*most {
				trim()
			}
		}
	}
	trim()
	return out, math.IsInf(float64(worst), 1), it.Err()
}

// rerank computes the exact distances of candidates until the rest are unlikely to matter, and returns rows
// that include the k nearest. It returns nil if the candidates do not suffice.
func (s *setSearch) rerank(ctx context.Context, candidates setCandidates) (rows []types.Row, err error) {
	array, err := exec.CompileExpr(ctx, s.n.Nearest.Key, s.env)
	if err != nil {
		return nil, err
	}
	reader := s.s.view().ScatteredReader()
	defer reader.Close()
	decoder := newRowDecoder(s.t, s.n.Attrs, s.t.ColumnsOf(nil, s.n.Attrs))
	query, ranking, seen := maxsim.NewQuery(s.query), maxsim.NewReranking(s.k, s.recall), map[string]bool{}
	for {
		c, ok, err := candidates.next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if ranking.Done(c.estimate) {
			return rows, nil
		}
		stored, ok, err := reader.Get(append(tablecodec.TablePrefix(s.t.Rel.StorageID()), c.key...))
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
		if !ok || seen[c.key] { // a copied table can retain entries of a row's earlier values
			candidates.reject()
			continue
		}
		seen[c.key] = true
		if _, err := decoder.decode(stored); err != nil {
			return nil, err
		}
		row := decoder.project(unitOfKey(c.key))
		document, err := s.document(row, array)
		if err != nil {
			return nil, err
		}
		if document == nil {
			candidates.reject()
			continue
		}
		if s.compared++; ranking.Add(c.estimate, query.Distance(document)) {
			decoder.keep()
			rows, s.held = append(rows, row), s.held+exec.RowSize(row)
			if s.env.Grow(exec.RowSize(row)) != nil { // a scan needs less memory
				return nil, nil
			}
		}
	}
	if !candidates.complete() || len(rows) < s.k { // rows without a distance may count too
		return nil, nil
	}
	return rows, nil
}

// document returns the vectors of a row, or nil if it has none or the filter rejects it.
func (s *setSearch) document(row types.Row, array func(types.Row) (types.Value, error)) ([][]float32, error) {
	if pass, err := s.filter(row); !pass || err != nil {
		return nil, err
	}
	v, err := array(row)
	if err != nil || v.IsNull() {
		return nil, err
	}
	if vectors := maxsim.Vectors(v); maxsim.Fit(vectors, s.x.Sketcher.Dims()) {
		return vectors, nil
	}
	return nil, nil
}
