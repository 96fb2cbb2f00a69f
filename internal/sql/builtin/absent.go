package builtin

import (
	_ "embed"
	"strings"
	"sync"

	"github.com/heliosdb/helios/types"
)

// absentData are the functions and types of PostgreSQL 15 that have nothing of their name here.
//
//go:embed data/absent.tsv
var absentData string

var absent = sync.OnceValue(func() map[string]bool {
	names := make(map[string]bool)
	for fields := range rowsOf(absentData) {
		names[fields[0]+" "+fields[1]] = true
	}
	return names
})

// Absent gives 0A000 for a function or a type, as kind says, that PostgreSQL has and Helios has
// not; nil for any other name.
func Absent(kind, name string) error {
	if !absent()[kind+" "+name] {
		return nil
	}
	err := types.Errorf("0A000", "%s %s is not supported", kind, name)
	switch {
	case strings.HasPrefix(name, "lo_") || name == "loread" || name == "lowrite":
		return err.WithHint("Large objects are not supported. Store the data in a bytea column.")
	}
	return err.WithHint("It exists in PostgreSQL, but Helios does not have it yet.")
}
