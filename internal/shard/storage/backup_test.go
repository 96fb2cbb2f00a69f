package storage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// counter counts the bytes of a copy on their way to its taker.
type counter struct {
	Taker
	bytes int
}

func (c *counter) Put(key, value []byte) error {
	c.bytes += len(key) + len(value)
	return c.Taker.Put(key, value)
}

// copyStore copies a store into a new directory of fs, beginning with what from holds, and
// returns the copy and how many bytes were sent.
func copyStore(t *testing.T, fs vfs.FS, dir string, donor, from *Store) (*Store, int) {
	t.Helper()
	sent := 0
	err := Import(Options{FS: fs, Dir: dir}, from, func(has func(func(Part) error) error, to Taker) error {
		parts := make(chan Part)
		told := make(chan error, 1)
		go func() {
			told <- has(func(p Part) error { parts <- p; return nil })
		}()
		c := &counter{Taker: to}
		err := donor.Export(func(Position) error { return nil }, func() (Part, error) { return <-parts, nil }, c)
		sent = c.bytes
		return errors.Join(err, <-told)
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(Options{FS: fs, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return s, sent
}

// dump sums up all that a store holds, old versions included.
type dump struct{ hash.Hash }

func (d dump) Part([]byte, bool) error { return nil }
func (d dump) Put(key, value []byte) error {
	fmt.Fprintf(d, "%d %s %d ", len(key), key, len(value))
	_, err := d.Write(value)
	return err
}

func dumped(t *testing.T, s *Store) string {
	t.Helper()
	d := dump{sha256.New()}
	if err := s.Export(func(Position) error { return nil }, nil, d); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", d.Sum(nil))
}

// TestCopyWhatDiffers: a store that left the log of another one some time ago becomes its copy,
// and gets little more than what has changed since: rows that are newer there, gone there, or
// only here.
func TestCopyWhatDiffers(t *testing.T) {
	fs := vfs.NewMem()
	donor := openTest(t, fs)
	defer closeTest(t, donor)
	key := func(i int) []byte { return fmt.Appendf(nil, "row %05d", i) }
	value := noise(1000)
	mustApply(t, donor, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range 10000 {
			b.Put(key(i), value)
		}
		b.Put(key(5000), noise(1<<20))
	})))
	old, sent := copyStore(t, fs, "old", donor, nil)
	if whole := 10 << 20; sent < whole {
		t.Errorf("the first copy has %d bytes, less than %d", sent, whole)
	}
	if dumped(t, old) != dumped(t, donor) {
		t.Fatal("the first copy differs")
	}

	change := func(s *Store, lsn wal.LSN, build func(b *Batch)) {
		mustApply(t, s, lsn, Commit(hlc.Timestamp(lsn), batchOf(build)))
	}
	change(donor, 2, func(b *Batch) { b.Put(key(77), []byte("newer")) })
	change(donor, 3, func(b *Batch) { b.DeleteRange(key(3000), key(4500)) })
	change(donor, 4, func(b *Batch) { b.Put(key(20000), []byte("at the end")) })
	change(old, 2, func(b *Batch) {
		b.Put([]byte("a first row"), noise(10))
		b.Put(key(6000), []byte("never committed"))
		b.Put(key(30000), noise(10))
	})
	again, sent := copyStore(t, fs, "again", donor, old)
	closeTest(t, old)
	if dumped(t, again) != dumped(t, donor) {
		t.Error("the second copy differs")
	}
	if got, want := again.Applied(), donor.Applied(); got != want {
		t.Errorf("the copy is at %v, want %v", got, want)
	}
	if most := 10 * int(partBytes); sent > most {
		t.Errorf("%d bytes were sent for few changes, at most %d were to be", sent, most)
	}
	same, sent := copyStore(t, fs, "same", donor, again)
	if sent != 0 {
		t.Errorf("%d bytes were sent for no change", sent)
	}
	closeTest(t, again)
	closeTest(t, same)
}

// TestCopyIntoDamage: a store that cannot be read is no help to a copy, and says so.
func TestCopyIntoDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := openTest(t, fs)
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range 5000 {
			b.Put(fmt.Appendf(nil, "row %05d", i), noise(100))
		}
	})))
	flushAndCompact(t, s)
	names, err := fs.List("db")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		const at = 40000
		if info, err := fs.Stat(fs.PathJoin("db", name)); err != nil || !strings.HasSuffix(name, ".sst") || info.Size() < 2*at {
			continue
		}
		f, err := fs.OpenReadWrite(fs.PathJoin("db", name), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte("damaged"), at); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	err = Import(Options{FS: fs, Dir: "copy"}, s, func(has func(func(Part) error) error, _ Taker) error {
		return has(func(Part) error { return nil })
	})
	if !errors.Is(err, ErrCorrupt) {
		t.Errorf("a copy beside a damaged store: %v, want ErrCorrupt", err)
	}
}
