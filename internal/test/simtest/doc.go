// Package simtest runs a cluster in a simulated world: real SQL, routers, log, replication and
// storage over a network, disks and a control store in memory, in fake time. It looks for lost,
// torn, invented and doubled writes, for duplicate unique keys, and for processes that panic or stop.
//
// An odd seed draws one shard and a router, with clients at the router, the primary or a standby.
// Some odd seeds add a proxy, or a standby that follows another. Unless the mode is async, a client searches
// through an order between the resolved parts of a large commit, and must see all of that or none.
// An even seed draws up to three shards and two routers. Its clients commit across shards, compete
// for the keys of a global index, load tables that have vector indexes and change their placement, run DDL, and move slots or
// add and remove shards. In both, one client reads from standbys through a router, and checks how stale
// its reads are. Another updates rows whose large vectors stay as they are. A third locks, upserts and scans
// all rows of such a table beside a writer. With every fourth seed, one more changes and searches a vector index that
// exceeds the cache.
//
// Routers do their background work only with every sixteenth seed, from 6 on. They then train a table,
// adjust its cells, copy its boundary rows and change placements, while faults strike and a client
// updates rows, moves cells, and pauses or aborts the changes. Another competes for the keys of outdated
// indexes while the routers rebuild them. With every eighth seed, from 2 on, a
// client previews, pauses, limits and aborts reshard jobs, and sets the balancer, and a fault strikes at a step
// of a cutover.
//
// Further seeds of each sixteen:
//
//	2       a client sends notifications, and must hear each in order
//	0, 8    a client waits for a row's lock while its slot moves away, and perhaps back
//	2, 12, 14  a replication slot must have the events of an outbox, in order
//	4, 14   a client creates a branch, and checks that it never changes with its parent
//	6       every other time, a snapshot outlasts the cells that it reads
//	8       a write to the files of a sort or of a large transaction fails
//	10      nodes have too little transaction memory for some loads
//	12      the primaries lose power between the parts of a large commit
//	14      the cluster begins at the protocol version of an earlier release, which rises amid the faults,
//	        two clients alter one table at once, and a replication slot must have all inserts in the end
//
// A quarter of the even seeds have tenants, whose processes are short of processors and of memory for statements. Their
// relayed statements must see all rows of an order or none, while they queue, are cancelled, and their slots move. VACUUM FULL
// runs amid the faults. In the end nobody may hold a turn or memory, and no file may have a deleted order.
//
// Before the other faults, every third seed cuts a random set of links, some of them one way, that leaves a path
// between all processes. Each router must then write to every shard within a bound. Every fifth seed puts a node's
// disk back to an earlier state.
//
// Seeds from 250,000 on also flip bits in each kind of file, on primaries and standbys, running or stopped.
//
// With half of all seeds, a client reads the views of any process, in whatever state that is.
//
// Brief faults overlap at random; one of them fails a write to the log or the store.
// In an outage, several processes and the control store fail
// together and return in any order, milliseconds to days later. Clients slow down while nothing
// changes, so a long interval costs only the timers of the processes that run.
//
// One run is one testing/synctest bubble in a process of its own, which draws the values of
// internal/base/threshold from the seed unless HELIOS_THRESHOLDS is set. The seed fixes the faults and
// the network's delays, not the order in which goroutines run, so a run that failed is likely, not
// certain, to fail again:
//
//	HELIOS_SEED=17 go test -v -run TestSeeds ./internal/test/simtest       one seed, with its log
//	HELIOS_SEEDS=2000 go test -timeout 0 -run TestSeeds ./internal/test/simtest
//	HELIOS_SEED=501 HELIOS_SEEDS=100 go test -run TestSeeds ./internal/test/simtest
//	go test -tags chaosbug -run TestFindsBrokenBuild ./internal/test/simtest
//
// The last one puts bugs into the build, one at a time, and expects the simulation to notice each.
package simtest
