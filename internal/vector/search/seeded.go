//go:build !chaosbug

package search

// seeded reports whether a rule is deliberately skipped, to check that the tests notice. That happens only in
// builds with the tag chaosbug.
func seeded(string) bool { return false }
