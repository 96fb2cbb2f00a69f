//go:build !chaosbug

package router

// seeded reports whether a protocol rule is deliberately broken, to check that the tests notice. It is always
// false without the build tag chaosbug.
func seeded(string) bool { return false }
