//go:build !linux

package sql

// onLargeStack calls f. On macOS the Go runtime gives every thread the stack size of the main thread.
func onLargeStack(f func()) { f() }
