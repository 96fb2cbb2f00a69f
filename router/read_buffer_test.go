package router

import (
	"context"
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

type rowsWithoutPrimary struct{ exec.Rows }

func (rowsWithoutPrimary) Next(context.Context) ([]types.Row, error) {
	return nil, types.Errorf("57P03", "this node is not the shard's primary")
}

// TestRefusalAfterFirstRows holds that a client which has received rows is told to run its transaction again.
func TestRefusalAfterFirstRows(t *testing.T) {
	if _, err := (&heldRows{rest: rowsWithoutPrimary{}}).Next(t.Context()); types.CodeOf(err) != "40001" {
		t.Errorf("got %v, want 40001", err)
	}
}
