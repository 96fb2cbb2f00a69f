// Package simtest runs a shard of two or three nodes with a router in a simulated world: real
// SQL, log, replication and storage over a network and disks in memory, in fake time; then it
// looks for lost, invented and doubled writes. A seed draws the number of nodes, the commit rule,
// whether clients come by the router, the primary or a standby, and the faults.
//
// One run is one testing/synctest bubble. The seed fixes the faults and the network's
// delays, not the order in which goroutines run, so a run that failed is likely, not
// certain, to fail again:
//
//	HELIOS_SEED=17 go test -v -run TestSeeds ./internal/test/simtest    one seed, with its log
//	HELIOS_SEEDS=5000 go test -run TestSeeds ./internal/test/simtest    more of them
//	go test -tags chaosbug -run TestFindsBrokenBuild ./internal/test/simtest
//
// The last one has a log that confirms a write before it is on disk, then a router that runs a
// write again whose answer was lost, and expects the simulation to notice.
package simtest
