package router

import "sync/atomic"

// counters are the monotonic counters behind Stats.
type counters struct {
	roundTrips   atomic.Int64
	statements   atomic.Int64
	oneShard     atomic.Int64
	restarts     atomic.Int64
	yields       atomic.Int64
	deadlocks    atomic.Int64
	staleMaps    atomic.Int64
	staleSchemas atomic.Int64
	gathered     atomic.Int64
	distributed  atomic.Int64
	refreshes    atomic.Int64
	reloads      atomic.Int64
}

// Stats are a router's counters since it started.
type Stats struct {
	Statements   int64 // run for clients
	OneShard     int64 // of these, sent whole to one shard
	RoundTrips   int64 // to shards, that a client's statement or COMMIT waited for; parallel ones count once
	Restarts     int64 // statements run again above a newer version
	Yields       int64 // optimistic attempts that met a lock, and ran again in lock order
	Deadlocks    int64 // autocommit statements run again as deadlock victims
	StaleMaps    int64 // replies that the router's map was outdated
	StaleSchemas int64 // replies that the router's catalog was outdated
	Gathers      int64 // snapshots gathered from all primaries
	Distributed  int64 // commits begun over several shards, including those that aborted
	Reloads      int64 // of the catalog
}

// Stats returns the current values of the router's counters.
func (r *Router) Stats() Stats {
	return Stats{
		Statements: r.stats.statements.Load(), OneShard: r.stats.oneShard.Load(), RoundTrips: r.stats.roundTrips.Load(),
		Restarts: r.stats.restarts.Load(), StaleMaps: r.stats.staleMaps.Load(), StaleSchemas: r.stats.staleSchemas.Load(),
		Gathers: r.stats.gathered.Load(), Distributed: r.stats.distributed.Load(), Reloads: r.stats.reloads.Load(),
		Yields: r.stats.yields.Load(), Deadlocks: r.stats.deadlocks.Load(),
	}
}
