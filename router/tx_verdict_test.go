package router

import (
	"errors"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

func TestPassingIfMoved(t *testing.T) {
	moved := types.Errorf(shardproto.StaleMap, "stale map")
	for err, want := range map[error]bool{moved: true, clientError(moved): true, clientError(errStaleCatalog): false, nil: false} {
		if got := isTransient(errors.Join(transientIfMoved(err))); got != want {
			t.Errorf("%v passes: %t, want %t", err, got, want)
		}
	}
}
