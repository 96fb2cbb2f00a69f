package shard

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/heliosdb/helios/types"
)

// A statement is sampled with the probability of an access, or with its share of tenantSampleTime if that is more.
// So the statements that make up the load are never missed, and short ones seldom pay for a record.
const tenantSampleTime = time.Millisecond

// drawSampleTime returns the time from which one statement is recorded.
func drawSampleTime() time.Duration {
	draw := time.Duration(rand.Int64N(int64(tenantSampleTime)))
	if draw < tenantSampleTime/accessSampling {
		return 0
	}
	return draw
}

// sampleWeight returns for how many statements a recorded one of that time stands.
func sampleWeight(took time.Duration) float64 {
	return max(1, float64(tenantSampleTime)/float64(max(took, tenantSampleTime/accessSampling)))
}

// TenantKey is a value of a table's shard key, as text. Keyed is false for the statements that fix no single value.
type TenantKey struct {
	Table types.OID
	Keyed bool
	Key   string
}

// TenantLoad is the work done for a TenantKey. Running includes waits for locks, and Queued is the wait for turns.
type TenantLoad struct {
	TenantKey
	Statements, Rows float64
	Running, Queued  time.Duration
}

// add adds a multiple of another load.
func (l *TenantLoad) add(other TenantLoad, times float64) {
	l.Statements += other.Statements * times
	l.Rows += other.Rows * times
	l.Running += time.Duration(float64(other.Running) * times)
	l.Queued += time.Duration(float64(other.Queued) * times)
}

// tenantLog holds the newest samples of clients' statements. The zero value is empty.
type tenantLog struct{ ring sampleRing[TenantLoad] }

// record adds a sampled statement, in equal parts for each of its keys.
func (l *tenantLog) record(statement TenantLoad, keys []TenantKey, now time.Time) {
	weight := sampleWeight(statement.Running+statement.Queued) / float64(len(keys))
	for _, key := range keys {
		part := TenantLoad{TenantKey: key}
		part.add(statement, weight)
		l.ring.add(part, now)
	}
}

// heaviest estimates the load of the last minute, for at most limit keys with the most running time.
func (l *tenantLog) heaviest(limit int, now time.Time) []TenantLoad {
	samples, perMinute := l.ring.recent(now)
	places := map[TenantKey]int{}
	var loads []TenantLoad
	for _, s := range samples {
		i, known := places[s.TenantKey]
		if !known {
			i, loads = len(loads), append(loads, TenantLoad{TenantKey: s.TenantKey})
			places[s.TenantKey] = i
		}
		loads[i].add(s, perMinute)
	}
	slices.SortStableFunc(loads, func(a, b TenantLoad) int { return cmp.Compare(b.Running, a.Running) })
	return loads[:min(limit, len(loads))]
}

// HeaviestTenants estimates the last minute's load on this node, for at most limit keys with the most running time.
func HeaviestTenants(s *Shard, limit int) []TenantLoad {
	return s.counters.tenants.heaviest(limit, time.Now())
}
