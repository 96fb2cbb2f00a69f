package shard

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestUnreadableDisk holds that a statement whose rows the disk does not give is told of the damage,
// and that the next one gets them when the disk does.
func TestUnreadableDisk(t *testing.T) {
	var failing atomic.Bool
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			return syscall.EIO
		}
		return nil
	}))
	s := openSQL(t, disk)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x text); INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 2000) i")
	c.run("CHECKPOINT")
	closeShard(t, s.Shard)
	s = openSQL(t, disk) // with nothing in its cache
	defer closeShard(t, s.Shard)
	c = s.session()
	failing.Store(true)
	c.refused("SELECT count(x) FROM t", "XX001")
	c.refused("SELECT x FROM t WHERE id = 1000", "XX001")
	failing.Store(false)
	c.expect("SELECT count(x) FROM t", "2000")
}
