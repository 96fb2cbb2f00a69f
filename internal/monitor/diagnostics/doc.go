// Package diagnostics collects what an operator needs to find out why a process is slow or stuck: its
// version, settings, metrics, recent log and Go profiles.
//
// A Process describes the running process. Nodes and observers serve it over gRPC to the other processes
// of their cluster (Register), so that it is available while their SQL port is not. Gather asks many
// processes at once, and helios debug writes the result to an archive. Profiles serves Go's profiles
// over HTTP.
//
// Nothing that the package returns holds a password, a secret or a value of a row. The log is filtered
// when it is written (log.go), by a list of what is known to be safe. Profiles are returned only in forms
// that hold call stacks and counts, without arguments or memory.
package diagnostics
