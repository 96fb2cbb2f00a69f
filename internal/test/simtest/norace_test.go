//go:build !race

package simtest

const seedCount = 320
