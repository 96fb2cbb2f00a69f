package sqlmetrics

import (
	"time"

	"github.com/heliosdb/helios/types"
)

// The history covers ten minutes. Its intervals are aligned to the wall clock, so that those of
// several routers can be added.
const (
	intervalSeconds = 5
	historyLength   = 121 // one more than is shown: the newest interval is incomplete
)

// bounds are the upper bounds of the latency buckets, in seconds.
var bounds = [...]float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}

// buckets holds a count for each of bounds, and one for longer times. They are not cumulative.
type buckets [len(bounds) + 1]int64

type histogram struct {
	counts buckets
	sum    float64
}

func (b *buckets) total() (n int64) {
	for _, count := range b {
		n += count
	}
	return n
}

// quantile interpolates within a bucket, as Prometheus' histogram_quantile does. It returns
// milliseconds, or NULL for an empty histogram.
func (b *buckets) quantile(q float64) types.Value {
	rank, lower := q*float64(b.total()), 0.0
	if rank == 0 {
		return types.Null
	}
	for i, upper := range bounds {
		n := float64(b[i])
		if rank <= n {
			return types.Float(1000 * (lower + (upper-lower)*rank/n))
		}
		rank, lower = rank-n, upper
	}
	return types.Float(1000 * lower)
}

// Interval holds the statements that ended in five seconds.
type Interval struct {
	Number int64
	Counts buckets
	Errors int64
}

func intervalNumber(t time.Time) int64 { return max(0, t.Unix()/intervalSeconds) }

// Load is the traffic of one process.
type Load struct {
	Intervals []Interval       // in any order; those without statements may be missing
	Shards    map[uint16]int64 // statements sent to each shard since startup
}

// HistoryRows returns the rows of helios.statement_history: the sum of the loads for each complete
// interval before now, oldest first.
func HistoryRows(loads []Load, now time.Time) []types.Row {
	var sums [historyLength - 1]Interval
	first := intervalNumber(now) - int64(len(sums))
	for _, load := range loads {
		for _, x := range load.Intervals {
			if i := x.Number - first; i >= 0 && i < int64(len(sums)) {
				sums[i].Errors += x.Errors
				for bucket, n := range x.Counts {
					sums[i].Counts[bucket] += n
				}
			}
		}
	}
	rows := make([]types.Row, len(sums))
	for i, x := range sums {
		rows[i] = types.Row{
			types.FromTime(time.Unix((first+int64(i))*intervalSeconds, 0)), types.Int(intervalSeconds),
			types.Int(x.Counts.total()), types.Int(x.Errors), x.Counts.quantile(0.5), x.Counts.quantile(0.95), x.Counts.quantile(0.99),
		}
	}
	return rows
}
