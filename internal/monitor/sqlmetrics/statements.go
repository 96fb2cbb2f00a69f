// Package sqlmetrics measures the SQL traffic of a process: statement latency, errors, connections,
// and a router's work on shards. It exports Prometheus metrics and keeps a short history.
package sqlmetrics

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/sqlstate"
)

// Statements counts the statements of a process's clients. It is safe for concurrent use.
type Statements struct {
	mu struct {
		sync.Mutex
		latency [len(kindNames)]histogram
		errors  map[string]int64 // by SQLSTATE
		custom  int              // keys of errors that are not standard, apart from "other"
		shards  map[uint16]int64
		history [historyLength]Interval // a ring, indexed by the interval's number
	}
}

// Kind is the value of the label "kind".
type Kind uint8

var kindNames = [...]string{"select", "insert", "update", "delete", "merge", "copy", "transaction", "other"}

// KindOf classifies a statement.
func KindOf(stmt sql.Statement) Kind {
	switch stmt.(type) {
	case *sql.Select:
		return 0
	case *sql.Insert:
		return 1
	case *sql.Update:
		return 2
	case *sql.Delete:
		return 3
	case *sql.Merge:
		return 4
	case *sql.Copy:
		return 5
	case *sql.Transaction:
		return 6
	}
	return 7
}

// NewStatements returns counters at zero.
func NewStatements() *Statements {
	s := &Statements{}
	s.mu.shards, s.mu.errors = map[uint16]int64{}, map[string]int64{}
	// Prometheus cannot see the increase with which a series appears, so those that deserve an
	// alert at their first occurrence exist from the start.
	for _, code := range []string{"40003", "53100", "53300", "57P03", "58030", "XX000", "XX001"} {
		s.mu.errors[code] = 0
	}
	return s
}

// Observe counts a statement that ended at now, whether it succeeded or not. It does not allocate.
func (s *Statements) Observe(kind Kind, now time.Time, elapsed time.Duration, shards []uint16) {
	seconds := elapsed.Seconds()
	bucket, _ := slices.BinarySearch(bounds[:], seconds)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.latency[kind].counts[bucket]++
	s.mu.latency[kind].sum += seconds
	s.interval(now).Counts[bucket]++
	for _, id := range shards {
		s.mu.shards[id]++
	}
}

// customCodesMax bounds the label values for SQLSTATEs that PostgreSQL does not define, because RAISE
// takes any five characters. Further ones share the value "other".
const customCodesMax = 64

// Error counts an error that a client received.
func (s *Statements) Error(code string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, seen := s.mu.errors[code]; !seen && !sqlstate.Standard(code) {
		if s.mu.custom == customCodesMax {
			code = "other"
		} else {
			s.mu.custom++
		}
	}
	s.mu.errors[code]++
	s.interval(now).Errors++
}

// interval returns the history's slot for a time. The caller holds the lock.
func (s *Statements) interval(now time.Time) *Interval {
	number := intervalNumber(now)
	slot := &s.mu.history[number%historyLength]
	if slot.Number != number {
		*slot = Interval{Number: number}
	}
	return slot
}

// Load copies the history and the counts per shard.
func (s *Statements) Load() Load {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := slices.DeleteFunc(slices.Clone(s.mu.history[:]), func(x Interval) bool { return x.Number == 0 })
	return Load{Intervals: used, Shards: maps.Clone(s.mu.shards)}
}

var (
	statementSeconds = describe("sql_statement_duration_seconds", "Histogram of the time that clients' statements took.", "kind")
	errorsTotal      = describe("sql_errors_total", "Errors that clients received after login. After 64 SQLSTATEs that PostgreSQL does not define, further ones count as other.", "sqlstate")
	shardStatements  = describe("sql_shard_statements_total", "Statements of clients that this process sent to a shard.", "to_shard")
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("helios_"+name, help, labels, nil)
}

// Describe implements prometheus.Collector.
func (s *Statements) Describe(to chan<- *prometheus.Desc) {
	to <- statementSeconds
	to <- errorsTotal
	to <- shardStatements
}

// Collect implements prometheus.Collector.
func (s *Statements) Collect(to chan<- prometheus.Metric) {
	s.mu.Lock()
	latency, errors, shards := s.mu.latency, maps.Clone(s.mu.errors), maps.Clone(s.mu.shards)
	s.mu.Unlock()
	for kind, h := range latency {
		cumulative, n := map[float64]uint64{}, uint64(0)
		for i, bound := range bounds {
			n += uint64(h.counts[i])
			cumulative[bound] = n
		}
		to <- prometheus.MustNewConstHistogram(statementSeconds, uint64(h.counts.total()), h.sum, cumulative, kindNames[kind])
	}
	for code, n := range errors {
		to <- prometheus.MustNewConstMetric(errorsTotal, prometheus.CounterValue, float64(n), code)
	}
	for id, n := range shards {
		to <- prometheus.MustNewConstMetric(shardStatements, prometheus.CounterValue, float64(n), strconv.Itoa(int(id)))
	}
}
