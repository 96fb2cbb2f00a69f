package shard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/types"
)

// TestFreeSpaceFloor fills a disk: rows are refused with 53100 before it is full, deletes and
// reads go on, and so do writes when there is free space again. A transaction is refused for what
// it holds, too, and then leaves nothing behind.
func TestFreeSpaceFloor(t *testing.T) {
	const mb = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		free := func(n uint64) {
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n * mb, TotalBytes: 10_000 * mb, UsedBytes: (10_000 - n) * mb})
			time.Sleep(spaceEvery)
		}
		free(5_000)
		s := openSQL(t, disk)
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, x text); INSERT INTO t SELECT i, 'x' FROM generate_series(1, 20) i; CREATE TABLE other (id int)")
		free(499) // the floor is one part in twenty
		c.copied = "100\tx\n"
		for _, text := range []string{
			"INSERT INTO t VALUES (0, 'x')", "INSERT INTO t VALUES (1, 'y') ON CONFLICT (id) DO UPDATE SET x = 'y'", "UPDATE t SET x = 'y'",
			"COPY t FROM STDIN", "CREATE INDEX ON t (x)", "CREATE TABLE u AS SELECT * FROM t",
			"BEGIN; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 'z'); COMMIT",
		} {
			c.refused(text, "53100")
			c.try(t.Context(), "ROLLBACK")
		}
		c.expect("SELECT count(*), min(id) FROM t", "20 1")
		c.run("DELETE FROM t WHERE id > 10")
		c.run("DROP TABLE other")
		c.run("BEGIN; SELECT * FROM t WHERE id = 1 FOR UPDATE; DELETE FROM t WHERE id = 2; COMMIT")
		c.expect("SELECT count(*) FROM t", "9")
		free(510)
		c.run("INSERT INTO t VALUES (30, 'x')")
		c.refused("BEGIN; INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(100, 120) i; COMMIT", "53100")
		c.run("ROLLBACK")
		c.run("BEGIN; INSERT INTO t VALUES (31, 'x')")
		free(400)
		c.refused("COMMIT", "53100")
		c.expect("SELECT count(*) FROM t WHERE id > 30", "0")
		free(600)
		c.run("INSERT INTO t VALUES (31, 'x')") // nothing of the refused ones is locked
		c.run("TRUNCATE t")
		c.expect("SELECT count(*) FROM t", "0")
	})
}

// TestCopyOnFullDisk holds that a base backup breaks off before the disk is full, leaves nothing, and
// comes through when there is free space.
func TestCopyOnFullDisk(t *testing.T) {
	const mb = 1 << 20
	p := openSQL(t, syncedRoot(t))
	defer closeShard(t, p.Shard)
	p.session().run("CREATE TABLE t (id int PRIMARY KEY, x text); INSERT INTO t SELECT i, repeat('x', 500000) FROM generate_series(1, 10) i")
	copied := exported(t, p.Shard)
	disk := vfs.NewMem()
	free := func(n uint64) {
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n * mb, TotalBytes: 10_000 * mb, UsedBytes: (10_000 - n) * mb})
	}
	free(500)
	s := openStandby(t, disk)
	defer closeShard(t, s)
	if err := s.Import(t.Context(), copied.at, copied.all); types.CodeOf(err) != "53100" {
		t.Errorf("a copy to a disk at its floor: %v", err)
	}
	if got := storeDirs(t, disk); len(got) != 1 || s.Applied() != 0 {
		t.Errorf("it left the stores %v, at %v", got, s.Applied())
	}
	free(600)
	s.space.mu.since = time.Time{}
	if err := s.Import(t.Context(), copied.at, copied.all); err != nil {
		t.Error(err)
	}
}

// TestStartOnFullDisk holds that a start on a full disk is refused in words, and makes nothing.
func TestStartOnFullDisk(t *testing.T) {
	disk := vfs.NewMem()
	usage := vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: startLeast - 1}
	disk.TestingSetDiskUsage(usage)
	if _, err := Open(powerOptions(t, disk, 0)); types.CodeOf(err) != "53100" {
		t.Errorf("opened on a full disk: %v", err)
	}
	usage.AvailBytes = startLeast
	disk.TestingSetDiskUsage(usage)
	s, err := Open(powerOptions(t, disk, 0))
	if err != nil {
		t.Fatal(err)
	}
	closeShard(t, s)
}

// TestFreeSpaceOptions holds what a floor may be.
func TestFreeSpaceOptions(t *testing.T) {
	const gb = 1 << 30
	for _, c := range []struct {
		min         int64
		total, free uint64
		refused     bool
	}{
		{0, 100 * gb, gb + 1, false},
		{0, 100 * gb, gb - 1, true}, // at most 1 GB
		{0, gb, floorLeast, false},
		{0, gb, floorLeast - 1, true}, // at least 256 MB
		{0, 10 * gb, 500 << 20, true},
		{0, 10 * gb, 600 << 20, false},
		{5 * gb, 10 * gb, 5*gb - 1, true},
		{5 * gb, 10 * gb, 5 * gb, false},
		{1, gb, 1, false},
		{-1, gb, 0, false},
		{0, 0, 0, false}, // unknown
	} {
		disk := vfs.NewMem()
		if c.total > 0 {
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: c.free, TotalBytes: c.total})
		}
		s := diskSpace{fs: disk, min: c.min}
		if err := s.admit(0); (types.CodeOf(err) == "53100") != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestRemovalsOnFullDisk holds that what takes very many rows away is refused, too, before it fills
// the disk, and that the node starts again when one has: its files go first.
func TestRemovalsOnFullDisk(t *testing.T) {
	const mb = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		free := func(n uint64) {
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n * mb, TotalBytes: 10_000 * mb, UsedBytes: (10_000 - n) * mb})
			time.Sleep(spaceEvery)
		}
		free(5_000)
		s := openSQL(t, disk)
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id text PRIMARY KEY); INSERT INTO t SELECT repeat('x', 10000) || i FROM generate_series(1, 500) i")
		free(255) // half of the floor is 250
		c.refused("DELETE FROM t", "53100")
		c.run("DELETE FROM t WHERE id LIKE '%9'")
		c.expect("SELECT count(*) FROM t", "450")
		c.run("BEGIN; TRUNCATE t; DROP TABLE t; ROLLBACK") // they write no tombstones
		free(270)
		c.run("DELETE FROM t; DROP TABLE t")
	})
}

// litteredDisk has no free space as long as it has a file.
type litteredDisk struct {
	vfs.FS
	litter []string
}

func (d litteredDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	for _, name := range d.litter {
		if _, err := d.Stat(name); err == nil {
			return vfs.DiskUsage{TotalBytes: 1 << 30}, nil
		}
	}
	return vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: 1 << 29}, nil
}

// TestStartFreesSpace holds that a start removes what a transaction or a base backup has left on a full
// disk before it checks the free space.
func TestStartFreesSpace(t *testing.T) {
	disk := litteredDisk{vfs.NewMem(), []string{"data/open", "data/db.000007"}}
	for _, name := range disk.litter {
		if err := disk.MkdirAll(name, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Open(powerOptions(t, disk, 0))
	if err != nil {
		t.Fatal(err)
	}
	closeShard(t, s)
}

// TestCommitsShareTheDisk holds that commits at the same moment do not pass the floor together.
func TestCommitsShareTheDisk(t *testing.T) {
	const mb = 1 << 20
	disk := vfs.NewMem()
	free := func(n uint64) {
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n * mb, TotalBytes: 10_000 * mb})
	}
	free(5_000)
	s := openSQL(t, disk)
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x text)")
	a.run("BEGIN; INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(1, 15) i")
	b.run("BEGIN; INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(101, 115) i")
	free(545) // the floor is 500
	s.space.mu.Lock()
	s.space.mu.since = time.Time{}
	s.space.mu.Unlock()
	s.pauseApplier()
	done := make(chan error, 1)
	go func() {
		_, err := a.try(t.Context(), "COMMIT")
		done <- err
	}()
	for s.log.End()-s.Applied() < 10*mb {
		select {
		case err := <-done:
			s.resumeApplier()
			t.Fatalf("the first commit has ended before its record is applied: %v", err)
		case <-time.After(time.Millisecond):
		}
	}
	soon, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := b.try(soon, "COMMIT"); types.CodeOf(err) != "53100" {
		t.Errorf("the second commit: %v, want 53100", err)
	}
	s.resumeApplier()
	if err := <-done; err != nil {
		t.Error(err)
	}
	b.run("INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(101, 115) i")
	b.expect("SELECT count(*) FROM t", "30")
	if s.space.mu.granted != 0 {
		t.Errorf("%d bytes stay granted", s.space.mu.granted)
	}
}

// slowDisk answers when it is told to.
type slowDisk struct {
	vfs.FS
	asked, answer chan struct{}
}

func (d slowDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.asked <- struct{}{}
	<-d.answer
	return vfs.DiskUsage{TotalBytes: 100 << 30, AvailBytes: 50 << 30}, nil
}

// TestSlowDiskStopsNoCommit: a commit gives its grant back under the shard's lock, so it must not wait
// for a file system that takes its time to say what is free. What it has written counts.
func TestSlowDiskStopsNoCommit(t *testing.T) {
	disk := slowDisk{asked: make(chan struct{}, 1), answer: make(chan struct{}, 1)}
	s := &diskSpace{fs: disk}
	var g reservation
	disk.answer <- struct{}{}
	if err := s.reserve(&g, 1<<30, false); err != nil {
		t.Fatal(err)
	}
	<-disk.asked
	s.mu.since = time.Time{}
	taken := make(chan error, 1)
	go func() { taken <- s.admit(0) }()
	<-disk.asked
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		s.wroteAll(&g)
	}()
	select {
	case <-gone:
	case <-time.After(10 * time.Second):
		t.Error("a commit waits for the file system")
	}
	disk.answer <- struct{}{}
	if err := <-taken; err != nil {
		t.Error(err)
	}
	<-gone
	if free := s.mu.free - s.mu.granted; free != 48<<30 {
		t.Errorf("%d MB count as free", free>>20)
	}
}
