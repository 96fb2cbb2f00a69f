package shard

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/types"
)

// TestPowerLossAtEveryByte records what concurrent sessions write, then ends the recording at
// each byte that was written to the log, as kill -9 does (what was written stays) and as a
// power loss does (of what was not synced, nothing or some blocks stay), and opens what is
// left: it holds exactly a prefix of the history, with everything that anybody had seen or
// been told of. Without HELIOS_LONG it takes one byte of many, others in each sample.
func TestPowerLossAtEveryByte(t *testing.T) { losePower(t, 0, 250) }

// TestPowerLossInParts is the same with transactions that are logged in parts: all of one is
// there or nothing, as soon as a new primary has ended what was left.
func TestPowerLossInParts(t *testing.T) { losePower(t, 200, 100) }

func losePower(t *testing.T, inParts int64, tries int) {
	seed := sample.Number(t)
	rng := rand.New(rand.NewPCG(seed, 7))
	rec := recordHistory(t, rng, inParts)
	whole := rec.history
	cuts, step := 0, 1
	for _, w := range rec.writes {
		cuts += len(w.bytes) + 1
	}
	if os.Getenv("HELIOS_LONG") == "" {
		step = max(cuts/tries, 1)
	}
	t.Logf("seed %d: %d writes, %d cuts, one in %d", seed, len(rec.writes), cuts, step)
	next := rng.IntN(step)
	for n, w := range rec.writes {
		for cut := 0; cut <= len(w.bytes); cut++ {
			if next > 0 {
				next--
				continue
			}
			next = step - 1
			how := rng.IntN(len(w.before))
			name := fmt.Sprintf("write %d of %s, cut at byte %d of %d, %s", n, w.file, cut, len(w.bytes), lossNames[how])
			checkRecovered(t, name, w, w.cutAt(t, how, cut), whole, cut%16 == 0)
			if t.Failed() {
				return
			}
		}
	}
}

// The states in which a write finds the disk: what was written is kept; what was not synced
// is lost; some of it is.
var lossNames = []string{"killed", "power lost", "power lost, some blocks kept"}

// logWrite is one write to a file of the log, and what was there when it began.
type logWrite struct {
	file    string
	off     int64
	bytes   []byte
	before  [3]*vfs.MemFS
	visible hlc.Timestamp // everything up to here had been seen
	drawn   int64         // from the sequence, by somebody who was told
	gids    []string      // prepared, and nobody has begun to decide
	inParts int64         // Options.TxSpillBytes
}

// cutAt is the disk after the first n bytes of the write.
func (w *logWrite) cutAt(t *testing.T, how, n int) *vfs.MemFS {
	t.Helper()
	disk := w.before[how].CrashClone(vfs.CrashCloneCfg{})
	f, err := disk.OpenReadWrite(w.file, vfs.WriteCategoryUnspecified)
	if errors.Is(err, fs.ErrNotExist) { // its directory was not synced
		return disk
	}
	if err == nil {
		_, err = f.WriteAt(w.bytes[:n], w.off)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return disk
}

// checkRecovered opens a disk and compares what is there with the whole history.
func checkRecovered(t *testing.T, name string, w *logWrite, disk *vfs.MemFS, whole []storage.Version, serve bool) {
	t.Helper()
	s, err := Open(powerOptions(t, disk, w.inParts))
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	defer closeShard(t, s)
	if err := s.pipeline.WaitApplied(t.Context(), s.log.End()); err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	upTo := s.Visible()
	if upTo < w.visible {
		t.Errorf("%s: what was seen up to %v is there up to %v", name, w.visible, upTo)
	}
	endDecided(t, name, s)
	var want []storage.Version
	for _, v := range whole {
		if v.Time <= upTo {
			want = append(want, v)
		}
	}
	if got := historyOf(t, s); !slices.EqualFunc(got, want, sameVersion) {
		t.Errorf("%s: %d versions up to %v, want %d", name, len(got), upTo, len(want))
	}
	var marks []types.OID
	s.sequences.Export(func(seq types.OID) bool { marks = append(marks, seq); return false })
	for _, seq := range marks {
		if m, _ := s.sequences.Position(seq); m.Value < w.drawn {
			t.Errorf("%s: the sequence is at %d, %d was drawn", name, m.Value, w.drawn)
		}
	}
	if len(marks) == 0 && w.drawn > 0 {
		t.Errorf("%s: the sequence has no mark, %d was drawn", name, w.drawn)
	}
	for _, gid := range w.gids {
		if _, ok := s.txns.Named(gid); !ok {
			t.Errorf("%s: %s is not prepared any more", name, gid)
		}
	}
	if serve {
		checkServes(t, name, s, w)
	}
}

// resolveDecided leads, if need be, for as long as it takes to end what was left in parts or is decided.
func endDecided(t *testing.T, name string, s *Shard) {
	t.Helper()
	left := func() bool {
		return slices.ContainsFunc(s.txns.PreparedUpTo(hlc.Max), func(p txntable.Preparation) bool {
			o, err := s.txns.Lookup(t.Context(), p, 0)
			return txntable.IsLocal(p.GID) || err == nil && o.State != twophase.Undecided
		})
	}
	if !left() {
		return
	}
	if err := s.Start(t.Context()); err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for left() {
		s.txns.Recover(s.ctx)
	}
	s.StepDown()
}

// checkServes holds that a recovered shard goes on.
func checkServes(t *testing.T, name string, s *Shard, w *logWrite) {
	t.Helper()
	if err := s.Start(t.Context()); err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	c := sqlOn(t, s).session()
	if drawn := c.number("SELECT nextval('s')"); drawn <= w.drawn {
		t.Errorf("%s: the sequence gives %d, %d was drawn", name, drawn, w.drawn)
	}
	for _, gid := range w.gids {
		c.run(fmt.Sprintf("COMMIT PREPARED '%s'", gid))
	}
	c.run("INSERT INTO notes VALUES (-1, 'after')")
	c.expect("SELECT (SELECT count(*) FROM pairs WHERE a <> b), (SELECT count(*) FROM notes WHERE id = -1)", "0 1")
}

func (s *sqlSession) number(text string) int64 {
	s.t.Helper()
	var n int64
	if _, err := fmt.Sscan(s.run(text), &n); err != nil {
		s.t.Fatal(err)
	}
	return n
}

func sameVersion(a, b storage.Version) bool {
	return a.Time == b.Time && a.Tombstone == b.Tombstone && string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value)
}

// historyOf is every version that a shard has, rows, index entries and catalog alike.
func historyOf(t *testing.T, s *Shard) (all []storage.Version) {
	t.Helper()
	it := s.store().Versions(storage.Export{})
	for it.Next() {
		v := it.Version()
		v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
		all = append(all, v)
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return all
}

// powerOptions are a shard with a log of small segments.
func powerOptions(t *testing.T, disk vfs.FS, inParts int64) Options {
	return Options{
		TxSpillBytes: inParts,
		ID:           1, Slots: testSlots, FS: disk, Dir: "data", SegmentBytes: 24 << 10, CacheBytes: 1 << 20,
		Wall:  func() int64 { return time.Now().UnixMilli() },
		Fatal: func(err error) { t.Errorf("the shard failed: %v", err) },
	}
}

// recording is a file system that notes what is written to the log.
type recording struct {
	vfs.FS
	disk *vfs.MemFS
	rng  *rand.Rand

	inParts int64
	mu      struct {
		sync.Mutex
		shard  *Shard // nil while nothing is noted
		drawn  int64
		gids   map[string]bool
		writes []*logWrite
	}
	writes  []*logWrite
	history []storage.Version
}

func (r *recording) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := r.FS.OpenReadWrite(name, c, o...)
	return recordedFile{f, r, name}, err
}

// recordedFile tells the recording of writes, under the name that the file had when it was
// opened: a spare becomes a segment while it is open.
type recordedFile struct {
	vfs.File
	r    *recording
	name string
}

func (f recordedFile) WriteAt(p []byte, off int64) (int, error) {
	f.r.note(f.name, p, off)
	return f.File.WriteAt(p, off)
}

func (r *recording) note(name string, p []byte, off int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.shard
	if s == nil || !strings.Contains(name, "/wal/") || !slices.ContainsFunc(p, func(b byte) bool { return b != 0 }) {
		return
	}
	w := &logWrite{file: name, off: off, bytes: slices.Clone(p), visible: s.Visible(), drawn: r.mu.drawn, inParts: r.inParts}
	for gid := range r.mu.gids {
		w.gids = append(w.gids, gid)
	}
	for i, percent := range []int{100, 0, r.rng.IntN(100)} {
		w.before[i] = r.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: r.rng})
	}
	r.mu.writes = append(r.mu.writes, w)
}

// acknowledge notes what a client has been told.
func (r *recording) acknowledge(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// recordHistory runs the workload. Whatever a session is told it then sees: so the greatest
// timestamp that anybody could have read at covers it.
func recordHistory(t *testing.T, rng *rand.Rand, inParts int64) *recording {
	t.Helper()
	disk := syncedRoot(t)
	r := &recording{FS: disk, disk: disk, rng: rng, inParts: inParts}
	r.mu.gids = map[string]bool{}
	s, err := Open(powerOptions(t, r, inParts))
	if err != nil {
		t.Fatal(err)
	}
	defer closeShard(t, s)
	if err := errors.Join(s.Start(t.Context()), s.Bootstrap(t.Context(), "heliosdb", "helios", "verifier", true), s.OwnAll(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	on := sqlOn(t, s)
	c := on.session()
	c.run("CREATE TABLE notes (id int PRIMARY KEY, text text); CREATE INDEX ON notes (text)")
	c.run("CREATE TABLE pairs (id int PRIMARY KEY, a int, b int UNIQUE)")
	c.run("CREATE SEQUENCE s")
	r.acknowledge(func() { r.mu.shard = s })
	var clients sync.WaitGroup
	for _, work := range []func(*sqlSession){r.writeNotes, r.writePairs, r.drawAndPrepare} {
		c := on.session()
		clients.Go(func() { work(c) })
	}
	clients.Wait()
	r.acknowledge(func() { r.mu.shard = nil })
	r.writes, r.history = r.mu.writes, historyOf(t, s)
	return r
}

const powerSteps = 14

func (r *recording) writeNotes(c *sqlSession) {
	for i := range powerSteps {
		c.run(fmt.Sprintf("INSERT INTO notes VALUES (%d, 'a note %d')", i, i))
		c.expect(fmt.Sprintf("SELECT count(*) FROM notes WHERE id = %d", i), "1")
		switch i {
		case 4:
			c.run("ALTER TABLE notes ADD COLUMN more int DEFAULT 3")
		case 6, 10:
			if err := r.mu.shard.store().Flush(); err != nil {
				c.t.Error(err)
			}
			r.mu.shard.releaseLog()
		}
	}
}

func (r *recording) writePairs(c *sqlSession) {
	for i := range powerSteps {
		c.run(fmt.Sprintf("BEGIN; INSERT INTO pairs VALUES (%d, %d, %d); UPDATE pairs SET a = a + 1000, b = b + 1000 WHERE id %% 3 = %d; COMMIT", i, i, i, i%3))
		c.run(fmt.Sprintf("DELETE FROM pairs WHERE id = %d", i-4))
	}
}

func (r *recording) drawAndPrepare(c *sqlSession) {
	for i := range powerSteps {
		n := c.number("SELECT nextval('s')")
		r.acknowledge(func() { r.mu.drawn = max(r.mu.drawn, n) })
		if i%4 != 1 {
			continue
		}
		gid := fmt.Sprintf("gid %d", i)
		c.run(fmt.Sprintf("BEGIN; INSERT INTO notes (id, text) VALUES (%d, 'prepared'); PREPARE TRANSACTION '%s'", 1000+i, gid))
		r.acknowledge(func() { r.mu.gids[gid] = true })
		c.number("SELECT nextval('s')")
		r.acknowledge(func() { delete(r.mu.gids, gid) })
		c.run(map[bool]string{true: "COMMIT", false: "ROLLBACK"}[i%8 == 1] + fmt.Sprintf(" PREPARED '%s'", gid))
	}
}
