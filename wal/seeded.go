//go:build !chaosbug

package wal

// confirmEarly reports whether the writer confirms groups without syncing them. That is a seeded bug, which
// the simulation must detect, and is possible only with the build tag chaosbug.
func confirmEarly() bool { return false }
