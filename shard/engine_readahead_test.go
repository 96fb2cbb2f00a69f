package shard

import (
	"context"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// largeRows returns rows of 600 kB without end, one at a time.
type largeRows struct{ given int }

func (l *largeRows) Next(context.Context) ([]types.Row, error) {
	l.given++
	return []types.Row{{types.Text(strings.Repeat("x", 600_000))}}, nil
}

func (l *largeRows) Close() error { return nil }

// TestAheadIsBounded holds that a statement reads few rows ahead where they are large.
func TestAheadIsBounded(t *testing.T) {
	rows := &largeRows{}
	res := &exec.Result{Rows: rows}
	if err := prefetch(t.Context(), res, aheadRows, aheadBytes); err != nil {
		t.Fatal(err)
	}
	if rows.given > int(aheadBytes/600_000+1) {
		t.Errorf("%d rows of 600 kB were read ahead", rows.given)
	}
	if err := res.Rows.Close(); err != nil {
		t.Fatal(err)
	}
}
