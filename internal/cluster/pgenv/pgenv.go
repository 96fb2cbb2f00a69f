// Package pgenv keeps libpq's environment variables away from the connections within a cluster.
package pgenv

import (
	"os"
	"strings"
	"sync"
)

var mu sync.Mutex

// Without calls parse, such as pgconn.ParseConfig, while no PG… variable is set. pgconn has no option
// for that, and a connection string cannot override PGSERVICE. The variables are back when it returns.
func Without[Config any](parse func(string) (Config, error), connString string) (Config, error) {
	mu.Lock()
	defer mu.Unlock()
	for _, entry := range os.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "PG") && os.Unsetenv(name) == nil {
			defer os.Setenv(name, value) //nolint:errcheck // it was a valid variable
		}
	}
	return parse(connString)
}
