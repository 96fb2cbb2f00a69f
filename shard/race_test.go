//go:build race

package shard

// raced reports whether the race detector is on.
const raced = true
