package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

const (
	// A MaxSim search for k rows considers at most the setCandidatesMin + k*setCandidatesPerRow rows with the best
	// estimated distances. If these are not enough, it compares all rows.
	setCandidatesMin, setCandidatesPerRow = 8192, 32
)

// setSearch is a search through a MaxSim index, whose rows each hold a set of vectors. An index entry has a sketch,
// a compact summary of that set. The search reads rows in the order of the distances estimated from their sketches,
// until the remaining rows are unlikely to be in the result.
type setSearch struct {
	*search
	compared int // rows whose exact distance was computed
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

// searchSketches makes an attempt by a MaxSim index.
func searchSketches(ctx context.Context, shared *search) (res Result, err error) {
	s := &setSearch{search: shared}
	if err := s.Source.RequireEntries(s.x.Index); err != nil {
		return res, err
	}
	candidates, err := s.candidates(ctx)
	if err != nil {
		return res, err
	}
	rows, err := s.rerank(ctx, candidates)
	if rows == nil {
		return res, cmp.Or(err, vecindex.ErrMany)
	}
	if s.Notes != nil {
		s.note(fmt.Sprintf("Vector Index %s: %s rows compared=%d", s.x.Name, candidates, s.compared))
	}
	return Result{Rows: &Rows{rows: rows, memory: &s.memory}, Index: s.x.OID, Count: len(rows)}, nil
}

// candidates returns the search's candidates: from the index's lists if they can serve it, and otherwise from
// a scan of all its entries.
func (s *setSearch) candidates(ctx context.Context) (setCandidates, error) {
	estimator, most := s.x.Sketcher.Estimator(s.set), setCandidatesMin+setCandidatesPerRow*s.k
	if listed, err := listSets(s, estimator, most); listed != nil || err != nil {
		return listed, err
	}
	scanned := new(scannedSets)
	var err error
	scanned.rows, scanned.all, err = s.estimate(ctx, estimator, most, &scanned.sketches)
	s.Vectors.Sets.Scanned(s.Table, s.x, scanned.sketches)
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
	it := s.Source.View().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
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
		if len(sketch) == 0 && s.by.UndefinedFirst || estimate-estimate != 0 { // or the estimate has overflowed
			return nil, false, nil
		}
		if len(sketch) == 0 || estimate > worst {
			continue
		}
		if s.Source.Owns(binary.BigEndian.Uint32(key)) {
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
	array, err := exec.CompileExpr(ctx, s.by.Key, s.Env)
	if err != nil {
		return nil, err
	}
	reader := s.Source.View().ScatteredReader()
	defer reader.Close()
	need := s.Table.ColumnsOf(nil, s.Scan.Attrs)
	decoder := s.Source.NewDecoder(need)
	query, ranking, seen := maxsim.NewQuery(s.set), maxsim.NewReranking(s.k, s.recall), map[string]bool{}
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
		stored, ok, err := reader.Get(s.storedKey(c.key))
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
		if !ok || seen[c.key] { // a copied table can retain entries of a row's earlier values
			candidates.reject()
			continue
		}
		seen[c.key] = true
		if _, err := decoder.Decode(stored, need); err != nil {
			return nil, err
		}
		row := decoder.Project(unitOfKey(c.key))
		document, err := s.document(row, array)
		if err != nil {
			return nil, err
		}
		if document == nil {
			candidates.reject()
			continue
		}
		if s.compared++; ranking.Add(c.estimate, query.Distance(document)) {
			decoder.Keep()
			if rows = append(rows, row); !s.memory.reserve(exec.RowSize(row)) {
				return nil, errMemory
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
	if pass, err := s.test(row); !pass || err != nil {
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
