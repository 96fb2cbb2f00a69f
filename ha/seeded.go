//go:build !chaosbug

package ha

// seeded reports whether the named bug is switched on. That is possible only in builds with the tag chaosbug,
// which check that the tests find such bugs.
func seeded(string) bool { return false }
