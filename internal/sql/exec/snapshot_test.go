package exec_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
)

type countedReleases int

func (c *countedReleases) Release() { *c++ }

func TestSnapshotEndsWithItsLastHolder(t *testing.T) {
	var released countedReleases
	statement := new(exec.Snapshot).Hold()
	statement.Store(&released)
	cursor := statement.Hold()
	if statement.Release(); released != 0 || cursor.Taken() == nil {
		t.Error("the snapshot has ended before its cursor")
	}
	if cursor.Release(); released != 1 {
		t.Errorf("the snapshot was released %d times, want once", released)
	}
}
