package builtin

import (
	"runtime"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestJoinedSize has array_to_string refuse a text that is too large before it is made.
func TestJoinedSize(t *testing.T) {
	elem := types.Text(strings.Repeat("b", 1<<20))
	elems := make([]types.Value, 2000)
	for i := range elems {
		elems[i] = elem
	}
	args := []types.Value{types.NewArray(types.TextOID, elems), types.Text(",")}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := arrayToString(testContext(t, "UTC"), args)
	runtime.ReadMemStats(&after)
	if code := types.CodeOf(err); code != "54000" {
		t.Errorf("a text of 2 GB gives %q, not 54000", code)
	}
	if took := after.TotalAlloc - before.TotalAlloc; took > 8*maxText {
		t.Errorf("it takes %d MB to refuse it", took>>20)
	}
}
