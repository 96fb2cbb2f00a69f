//go:build !chaosbug

package storage

// seeded reports whether a rule is broken on purpose, so that tests can show that they detect it. That
// happens only in builds with the tag chaosbug.
func seeded(string) bool { return false }
