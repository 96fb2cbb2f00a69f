//go:build linux

package search

import (
	"flag"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/cgroup"
)

var cpus = flag.Float64("cpus", 0.1, "processor quota of each shard node in Observed and Doubling, in cores")

// scaledWork is a workload whose rate should grow with the shards.
type scaledWork struct {
	name, label string
	plotted     bool
	prepare     func(*testing.B) *workload
}

// scaledWorks returns a cluster's searches at equal recall, its point reads and its inserts. Preparing one loads its table.
func scaledWorks(b *testing.B, cluster *server, data *dataset) (works []scaledWork) {
	all := heliosTables(b, cluster, data)
	for _, t := range all {
		primaries := func(b *testing.B) *workload {
			w := t.searches(b, filters[0])
			w.tune(b, filters[0], *recall)
			return w
		}
		balanced := func(b *testing.B) *workload {
			w := t.searches(b, filters[0])
			w.conns = append(w.conns, t.searches(b, filters[0]).conns...) // as many for each node that answers
			w.set(b, "helios.read_from = 'balanced'")
			w.tune(b, filters[0], *recall)
			return w
		}
		works = append(works, scaledWork{"search-" + t.side, sideLabels[t.side], true, primaries},
			scaledWork{"search-" + t.side + "-balanced", sideLabels[t.side] + ", balanced", false, balanced})
	}
	t := all[0]
	read := func(b *testing.B) *workload {
		return t.prepare(b, "SELECT id, body FROM "+t.name()+" WHERE id = $1",
			func(n int) [][]byte { return [][]byte{encodeInt(n * 7919 % data.rows)} })
	}
	insert := func(b *testing.B) *workload {
		w := t.prepare(b, "INSERT INTO "+t.name()+" VALUES ($1, $2, $3, $4, $5, $6)",
			func(n int) [][]byte { return data.fields(data.rows + n) })
		execute(b, w.conns[0], fmt.Sprint("DELETE FROM ", t.name(), " WHERE id >= ", data.rows)) // an earlier comparison's
		return w
	}
	return append(works, scaledWork{"read", "point read", false, read}, scaledWork{"insert", "insert", false, insert})
}

// BenchmarkScaleOut measures the processor time per statement with the same rows on more and more shards. Each cluster takes
// turns with one that has a single shard, and ratios are to that. The capacity is the rate that the busiest node
// would permit with one core to itself and enough routers.
func BenchmarkScaleOut(b *testing.B) {
	data := newDataset(b)
	capacities := plot{xLabel: "shards", yLabel: "searches a second, over one shard's"}
	costs := plot{xLabel: "shards", yLabel: "processor time of a search, over one shard's"}
	single := scaledWorks(b, clusterOf(b, 1), data)
	for _, shards := range []int{2, 4, 8, 12, 16} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			cluster := clusterOf(b, shards)
			cluster.clients = *clients * shards // a node with fewer would pay for waking up at each statement
			for i, work := range scaledWorks(b, cluster, data) {
				b.Run("work="+work.name, func(b *testing.B) {
					capacity, cost := compareWithOne(b, single[i].prepare(b), work.prepare(b), shards)
					if work.plotted {
						capacities.addRatio(work.label, point{float64(shards), capacity})
						costs.addRatio(work.label, point{float64(shards), cost})
					}
				})
			}
		})
	}
	capacities.save(b, "scale-out.svg", &costs)
}

// clusterOf starts a cluster that ends with the benchmark, unless -keep is set.
func clusterOf(b *testing.B, shards int) *server {
	if *keep != "" {
		return startCluster(b, filepath.Join(*keep, fmt.Sprint("shards-", shards)), shards)
	}
	cluster := startCluster(b, "", shards)
	b.Cleanup(func() { check(b, cluster.stop()) })
	return cluster
}

// compareWithOne measures a workload on some shards, in turns with the same on one. It returns the ratios of their capacities
// and of the processor time of all their processes.
func compareWithOne(b *testing.B, one, many *workload, shards int) (capacity, cost float64) {
	one.warm(b)
	many.warm(b)
	for b.Loop() {
		one.round(b, roundSize)
		many.round(b, roundSize*shards) // equally many for each client, so that starting a round weighs the same
	}
	capacity = one.busiestMicros() / many.busiestMicros()
	cost = many.micros(many.used.total()) / one.micros(one.used.total())
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(many.micros(many.used.total()), "cpu-µs")
	b.ReportMetric(many.micros(many.used["router"]), "router-µs")
	b.ReportMetric(many.busiestMicros(), "busiest-µs")
	b.ReportMetric(capacity, "capacity-ratio")
	b.ReportMetric(cost, "cpu-ratio")
	b.ReportMetric(many.micros(many.used["router"])/one.micros(one.used["router"]), "router-ratio")
	return capacity, cost
}

// busiestMicros returns the processor time per statement of the shard node that has used most.
func (w *workload) busiestMicros() float64 {
	var busiest time.Duration
	for name, d := range w.used {
		if strings.HasPrefix(name, "s") {
			busiest = max(busiest, d)
		}
	}
	return w.micros(busiest)
}

// observedRound is the least duration of one iteration. Under a small quota, one garbage collection or one
// check of recall takes seconds.
const observedRound = 5 * time.Second

// BenchmarkObserved counts statements a second while each shard node runs in a cgroup with -cpus cores,
// as if it had a small machine of its own. It needs root. The router and the clients have no
// quota, and stand for enough of them. A rate means little if machine-share is near 1: lower -cpus then.
func BenchmarkObserved(b *testing.B) {
	data := newDataset(b)
	chart := plot{xLabel: "shards", yLabel: "statements a second, relative to two shards", relative: true}
	for _, shards := range []int{1, 2, 4, 8} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			cluster := startConfined(b, "", shards, shards, cgroup.Limits{})
			cluster.clients = *clients * shards
			for _, work := range scaledWorks(b, cluster, data) {
				b.Run("work="+work.name, func(b *testing.B) {
					w := work.prepare(b)
					w.warm(b)
					cluster.setCores(b, *cpus)
					defer cluster.setCores(b, float64(runtime.NumCPU()))
					// The first searches under the quota are slower than later ones, so they are not measured.
					for began := time.Now(); strings.HasPrefix(work.name, "search") && time.Since(began) < 2*observedRound; w.next += roundSize {
						w.run(b, w.next, roundSize)
					}
					for b.Loop() {
						for end := w.elapsed + observedRound; w.elapsed < end; {
							w.round(b, roundSize/4*shards)
						}
					}
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(w.perSecond(), "ops/s")
					b.ReportMetric(w.used.total().Seconds()/w.elapsed.Seconds()/float64(runtime.NumCPU()), "machine-share")
					if shards > 1 { // a single node's rate is too unsteady for a baseline, and a low one flatters every line
						chart.add(work.label, point{float64(shards), w.perSecond()})
					}
				})
			}
		})
	}
	chart.save(b, "observed.svg")
}
