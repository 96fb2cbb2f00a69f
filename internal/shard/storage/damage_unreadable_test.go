package storage

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

func TestUnreadableSectorIsDamage(t *testing.T) {
	for _, ext := range []string{tableExt, valueFileExt} {
		for _, failures := range []int64{1, 1 << 30} {
			var left atomic.Int64
			left.Store(failures)
			disk := errorfs.Wrap(smallStore(t), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ext) && left.Add(-1) >= 0 {
					return syscall.EIO
				}
				return nil
			}))
			monitor, err := integrity.Open(vfs.NewMem(), "", slog.New(slog.DiscardHandler))
			noError(t, err)
			rows, err := readRows(Options{FS: disk, Dir: "db", Integrity: monitor})
			if lasts := failures > 1; integrity.IsDamage(err) != lasts || monitor.Damaged() != lasts || !lasts && rows != 20 {
				t.Errorf("%d failures of %s: %d rows, %v; damaged: %t", failures, ext, rows, err, monitor.Damaged())
			}
		}
	}
}
