//go:build !chaosbug

package txn

// seeded tells whether a rule is left out on purpose. It is so only in builds that are
// broken for the tests to find out (tag chaosbug).
func seeded(string) bool { return false }
