package router

import (
	"errors"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

func TestPassingIfMoved(t *testing.T) {
	moved := types.Errorf(shardproto.StaleMap, "stale map")
	for err, want := range map[error]bool{moved: true, public(moved): true, public(errStaleCatalog): false, nil: false} {
		if got := passing(errors.Join(passingIfMoved(err))); got != want {
			t.Errorf("%v passes: %t, want %t", err, got, want)
		}
	}
}
