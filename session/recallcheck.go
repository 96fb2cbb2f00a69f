package session

import (
	"context"
	"fmt"
	"maps"
	"math"

	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// SearchAim returns the recall that an approximate search must plan for: that of [Info.Recall], or more
// if the table's searches of that shape have been falling short of it.
func (i *Info) SearchAim(scan *ir.Scan) float64 {
	return i.recallMonitor().Aim(recallKey(scan.Rel, i.Recall(scan.Nearest.Index), scan.Nearest.Shape))
}

func recallKey(rel *catalog.Relation, target float64, shape string) recall.Key {
	key := recall.Key{Table: rel.OID, Target: target, Shape: shape}
	if rel.Partition != nil {
		key.Parent = rel.Partition.Parent
	}
	return key
}

// recallMonitor is nil for a router's session on a shard, since the router monitors the whole search. It
// does not see into a statement that it relays, so then the shard does.
func (i *Info) recallMonitor() *recall.Monitor {
	if i.host == nil || i.Login == RouterRole && !i.relayed.Load() {
		return nil
	}
	return i.host.options.Recall
}

// Background reports whether the process runs the session for itself, as to check recall.
func (i *Info) Background() bool { return i != nil && i.own }

// sampledRowsMax is the LIMIT above which a search is not sampled.
const sampledRowsMax = 10_000

// SampleSearch offers an approximate search, which is about to run in env, to the recall monitor.
func (i *Info) SampleSearch(ctx context.Context, env *exec.Env, scan *ir.Scan) {
	monitor := i.recallMonitor()
	if monitor == nil || i.own {
		return
	}
	key := recallKey(scan.Rel, i.Recall(scan.Nearest.Index), scan.Nearest.Shape)
	if key.Target < 1 && monitor.Wants(key) {
		monitor.Offer(key, searchesOf(i).sample(ctx, env, scan))
	}
}

// searcher repeats searches as a session would run them: with its role and settings. So a check can read
// nothing that the session could not, and other roles see no more of it than of that session.
type searcher struct {
	host     *Host
	database types.OID
	settings *values
	// user is the login of the searcher's sessions. A search may call that role's functions, which must not
	// get back to a stronger role that the original session logged in as.
	user string
	// byCodes says that a search of all codes stands in for the exact one, which would read every vector of the table.
	byCodes bool
}

func searchesOf(i *Info) searcher {
	return searcher{i.host, i.DatabaseOID, i.values(), i.User(), false}
}

// sample returns the zero Sample if the search cannot be repeated.
func (r searcher) sample(ctx context.Context, env *exec.Env, scan *ir.Scan) recall.Sample {
	if x := scan.Nearest.Index; x != nil && !x.MaxSim() {
		r.byCodes = true
	}
	text, exprs, ok := scan.SearchSQL()
	k, err := exec.EvalConst(ctx, scan.Nearest.K, env)
	if !ok || err != nil || k.IsNull() || k.AsInt() < 1 || k.AsInt() > sampledRowsMax {
		return recall.Sample{}
	}
	args, bytes := make([]*string, len(exprs)), len(text)
	for n, e := range exprs {
		v, err := exec.EvalConst(ctx, e, env)
		if err != nil {
			return recall.Sample{}
		}
		if !v.IsNull() {
			args[n] = new(types.ToText(e.Type(), v))
			bytes += len(*args[n])
		}
	}
	sample := recall.Sample{Bytes: bytes, Check: func(ctx context.Context) (float64, bool) {
		var e recall.Estimate
		err := types.Guarded(func() error { return r.measure(ctx, &e, text, args) })
		return e.Mean(), err == nil && e.Samples > 0 // after DDL or REVOKE, or during a failover, a search may fail
	}}
	if batch, ok := r.batchFor(scan); ok && !r.byCodes {
		if q, err := exec.EvalConst(ctx, scan.Nearest.Query, env); err == nil && !q.IsNull() {
			sample.Search = recall.Search{Text: text, Args: args, Query: types.ToText(scan.Nearest.Query.Type(), q), K: int(k.AsInt())}
			sample.Kind, sample.CheckAll, sample.Bytes = batch.kind(), batch.check, bytes+len(sample.Search.Query)
		}
	}
	return sample
}

// open begins a session with the searcher's role and settings.
func (r searcher) open(ctx context.Context) (*Local, error) {
	l, err := r.host.OpenLocal(ctx, r.database, r.user, "")
	if err != nil {
		return nil, err
	}
	settings := &values{start: maps.Clone(r.settings.start), session: map[string]string{}, local: map[string]string{}}
	maps.Copy(settings.session, r.settings.session)
	maps.Copy(settings.session, r.settings.local)
	maps.Copy(settings.session, map[string]string{
		"application_name": "helios recall check", "statement_timeout": "0", "extra_float_digits": "1",
	})
	for _, name := range []string{"session_authorization", "role", "is_superuser"} {
		settings.start[name], _ = l.s.values.get(name)
		delete(settings.session, name)
	}
	l.s.info.client = true
	l.s.values = nil // or the start values of a Local might stay
	l.s.setValues(settings)
	return l, nil
}

// referenceSetting returns the statement after which searches find the true neighbours. With recall.Exhaustive they
// ask all cells and lists, and rule rows out only by a margin of five standard deviations.
func (r searcher) referenceSetting() string {
	if r.byCodes {
		return fmt.Sprint("SET LOCAL helios.recall_target = ", recall.Exhaustive)
	}
	return "SET LOCAL helios.vector_exact = on"
}

// measure runs a query for distances with each list of arguments, approximately and exactly at one
// snapshot, and adds the recalls to e. Searches without a result do not count.
func (r searcher) measure(ctx context.Context, e *recall.Estimate, text string, searches ...[]*string) error {
	l, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer l.Close()
	for _, args := range searches {
		var found [2][][]*string
		for n, before := range [...]string{"BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", r.referenceSetting()} {
			if err := l.Exec(ctx, before); err != nil {
				return err
			}
			if found[n], err = l.Query(ctx, text, args...); err != nil {
				return err
			}
		}
		if err := l.Exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
		if len(found[1]) > 0 {
			e.Add(sharedDistances(found[0], found[1]))
		}
	}
	return nil
}

// sharedDistances is the share of the exact distances that were found. Comparing distances instead of
// keys lets any of several equally near rows count.
func sharedDistances(found, exact [][]*string) float64 {
	key := func(row []*string) string {
		if row[0] == nil {
			return ""
		}
		return *row[0]
	}
	left, hits := map[string]int{}, 0
	for _, row := range exact {
		left[key(row)]++
	}
	for _, row := range found {
		if left[key(row)]--; left[key(row)] >= 0 {
			hits++
		}
	}
	return float64(hits) / float64(len(exact))
}

// RecallRows returns the rows of helios.vector_recall: those of the tables in the session's database
// that its role may read.
func (i *Info) RecallRows(cat *catalog.Catalog) (rows []types.Row) {
	role := cat.RoleOID(i.User())
	for _, s := range i.host.options.Recall.Statuses() {
		rel, ok := cat.ByOID(s.Table)
		if !ok || cat.In(rel.Database).Database().OID != i.DatabaseOID || !cat.May(role, cat.Access(rel), "r") {
			continue
		}
		row := append(types.Row{types.Text(rel.Name), types.Int(int64(rel.OID))}, estimateColumns(s.Target, s.Aim, s.Estimate)...)
		rows = append(rows, append(row, types.Int(s.Checked), timestamp(s.CheckedAt), types.Text(s.Shape)))
	}
	return rows
}

// estimateColumns returns recall_target, effective_target, samples, observed_recall, recall_low and recall_high.
func estimateColumns(target, aim float64, e recall.Estimate) types.Row {
	rounded := func(x float64) types.Value { return types.Float(math.Round(1e4*x) / 1e4) }
	row := types.Row{types.Float(target), rounded(aim), types.Int(int64(e.Samples)), types.Null, types.Null, types.Null}
	if e.Samples > 0 {
		low, high := e.Interval()
		row[3], row[4], row[5] = rounded(e.Mean()), rounded(low), rounded(high)
	}
	return row
}
