// Package search measures vector search as an application runs it: through a router, with every
// node a process of its own, on rows with text and jsonb beside the vector.
//
//	make build
//	go test ./bench/search -bench 'Load|Search' -benchtime 5x -timeout 0 -rows 100000 -peer postgres://…
//
// Costs are the processor time of all server processes, which must run on this Linux machine. The
// peer is any PostgreSQL with pgvector. The benchmarks replace the tables bench_hash, bench_vector
// and bench_peer. "go test ./bench/search -args -help" lists the flags.
//
// BenchmarkTenants and BenchmarkTenantWrites start clusters of their own, without standbys:
//
//	go test ./bench/search -v -bench 'Tenants$' -benchtime 10x -timeout 0 -rows 1000000 -shards 1 -memory 4GB -keep DIR
//
// So does BenchmarkFlood, in which one tenant floods a shard beside a quiet one:
//
//	go test ./bench/search -run '^$' -bench Flood -benchtime 10x -timeout 0 -rows 20000
package search
