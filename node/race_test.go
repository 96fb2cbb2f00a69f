//go:build race

package node

// slower is how much longer a region may be silent, and a test waits for it, where the race detector slows all.
const slower = 4
