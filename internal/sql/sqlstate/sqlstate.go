// Package sqlstate holds PostgreSQL's error conditions: their names and SQLSTATEs.
package sqlstate

import (
	_ "embed"
	"strings"
	"sync"
)

//go:embed conditions.txt
var conditions string

var index = sync.OnceValues(func() (byName map[string][]string, codes map[string]bool) {
	byName, codes = map[string][]string{}, map[string]bool{}
	for line := range strings.Lines(conditions) {
		name, code, _ := strings.Cut(strings.TrimSpace(line), " ")
		byName[name], codes[code] = append(byName[name], code), true
	}
	return byName, codes
})

// Codes returns the SQLSTATEs of a condition, or nil for an unknown name. A few names have two.
func Codes(name string) []string {
	byName, _ := index()
	return byName[name]
}

// Standard reports whether PostgreSQL defines a SQLSTATE.
func Standard(code string) bool {
	_, codes := index()
	return codes[code]
}
