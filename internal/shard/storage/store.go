package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/wal"
)

// Store is a shard's state machine on one node. It is safe for concurrent use, but one goroutine applies the
// records, in log order.
type Store struct {
	collector *throttle.Worker

	db        *pebble.DB
	fs        vfs.FS
	dir       string
	refs      refCount
	logger    *slog.Logger
	flushes   *flushTracker
	stall     *writeStall
	watch     *damageWatch
	gaps      gapCache
	coalescer coalescer
	lists     listCache
	dead      deadSpans
	garbage   garbageLedger

	outOfLine  outOfLine
	separation *separation
	blocks     blockSizer
	valueFiles *valueFiles

	ranges   atomic.Int64 // ranges scanned by closed iterators
	written  atomic.Int64 // keys, by Apply
	visible  atomic.Uint64
	horizon  atomic.Uint64
	overlays atomic.Pointer[overlays]
	expires  func(key []byte) bool // Options.Expires
	decided  atomic.Pointer[decided]
	pending  atomic.Pointer[pending]
	staged   stagedBatches

	apply struct {
		syncutil.Mutex
		applied    Position
		tombstones tombstoneBudget
		ramp       ramp
		hasDerived bool

		changes     Changes   // since TakeChanges
		uncollected Changes   // versions that Collect has not seen at or below its horizon
		backdated   backdated // the same for versions written by Batch.PutVersion
		journal     journal
	}
	open struct {
		syncutil.Mutex
		snapshots map[hlc.Timestamp]int // how many are open at each timestamp
	}
}

// Position is a place in the shard's history: the term of a record and the LSN right
// after it.
type Position struct {
	Term uint32
	LSN  wal.LSN
}

// Options configure a store.
type Options struct {
	FS         vfs.FS // vfs.Default if nil
	Dir        string
	CacheBytes int64        // block cache, 64 MiB if 0
	Logger     *slog.Logger // discards if nil
	// Failed, if not nil, is called once when a flush fails, for example on a full disk. The store accepts no
	// more writes after that.
	Failed func(error)
	// Transaction, if not nil, names the transaction that a prepared batch is a part of. All parts of
	// one must have the same outcome.
	Transaction func(gid string) string
	// Expires, if not nil, selects the keys that only readers of their commit need. Garbage collection removes such a
	// key like a tombstone, once the horizon has passed it.
	Expires func(key []byte) bool
	// Scheduler paces garbage collection. If it is nil, nothing does.
	Scheduler *throttle.Scheduler
	// Integrity, if not nil, learns of damaged files, and checks the store in the background.
	Integrity *integrity.Monitor
	// DerivedDamaged, if not nil, is called instead for a file that holds only derived data. It must not block, and
	// should lead to a call of DropDerived.
	DerivedDamaged func()

	readOnly      bool
	noCompactions bool                  // for tests
	separateBytes int                   // for tests: separateBytes if 0
	memTableBytes int                   // memTableBytes if 0
	tune          func(*pebble.Options) // for tests; may be nil
}

const (
	formatVersion     = 2
	formatOutOfLine   = 3 // from the first stub on
	formatPatches     = 4 // from the first patch on
	defaultCacheBytes = 64 << 20
	memTablesMax      = 4 // approximate limit of memtables in memory
	cachedMemTables   = 2 // Pebble takes memtables out of its cache: the active one and one being flushed
	flushesMerged     = 4 // overlapping flushes that trigger a compaction into the level below
	bloomBitsPerKey   = 10
)

var memTableBytes = threshold.Of("storage.memTableBytes", 16<<20, 512<<10, 4<<20)

// denseDeletions is the share of a block's bytes that deletions must reach before Pebble compacts the table early.
// It is above Pebble's default, because each resolved intent leaves a deletion beside its version. Those deletions
// slow no scan, but with the default they would make every flush rewrite the lower levels.
const denseDeletions = 0.9

// ErrFormat reports that a directory has a format that this version of Helios does not read.
var ErrFormat = errors.New("storage: unknown format version")

var (
	keyApplied = prefixOf(spaceNode, []byte("applied"))
	keyFormat  = prefixOf(spaceNode, []byte("format"))
	keyHorizon = prefixOf(spaceNode, []byte("horizon"))
)

// Open opens the store in a directory, or creates an empty one.
func Open(opts Options) (*Store, error) {
	s, files, err := openPebble(opts)
	if err != nil {
		return nil, err
	}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("open store %s: %w", opts.Dir, errors.Join(err, s.Close()))
	}
	opts.Integrity.Attach("store", files)
	return s, nil
}

// openPebble opens a store without interpreting its pairs, which suffices to copy them.
func openPebble(opts Options) (*Store, storeFiles, error) {
	if opts.FS == nil {
		opts.FS = vfs.Default
	}
	if opts.CacheBytes == 0 {
		opts.CacheBytes = defaultCacheBytes
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.separateBytes == 0 {
		opts.separateBytes = separateBytes
	}
	if opts.memTableBytes == 0 {
		opts.memTableBytes = memTableBytes
	}
	cache := pebble.NewCache(opts.CacheBytes + int64(cachedMemTables*opts.memTableBytes))
	defer cache.Unref()
	s := &Store{fs: opts.FS, dir: opts.Dir, logger: opts.Logger, flushes: newFlushTracker(opts), stall: newWriteStall()}
	s.watch = &damageWatch{opts: opts, closing: make(chan struct{}), changed: s.stall.wake}
	depth := valueDepthFor(opts.CacheBytes, openFiles(opts.CacheBytes, descriptorLimit()))
	s.separation = newSeparation(opts.separateBytes, depth, &s.outOfLine.used, &s.watch.seen)
	s.valueFiles = newValueFiles(opts.CacheBytes)
	options := s.pebbleOptions(opts, cache)
	err := checkFormat(opts.Dir, options.Clone())
	if err == nil {
		options.Experimental.CompactionScheduler = newCompactionScheduler() // one serves one database
		s.db, err = pebble.Open(opts.Dir, options)
	}
	if err != nil {
		return nil, storeFiles{}, fmt.Errorf("open store %s: %w", opts.Dir, s.watch.classifyOpen(err))
	}
	s.collector = opts.Scheduler.Worker("garbage collection", throttle.Maintenance)
	s.watch.db.Store(s.db)
	s.lists.budget = int(opts.CacheBytes / listCacheShare)
	s.staged.transaction, s.expires = opts.Transaction, opts.Expires
	s.refs.count.Store(1)
	s.open.snapshots = make(map[hlc.Timestamp]int)
	return s, storeFiles{s, options.MakeReaderOptions()}, nil
}

// pebbleOptions returns the options with which a store opens Pebble. Memtables are small, because every read
// searches all queued ones, and Pebble queues many after a start (see ramp). The format is explicit, because
// Pebble's default is its oldest. Large values go to separate files, because a lookup reads the block where
// its key would be, and must not pay for a neighbour of many megabytes.
func (s *Store) pebbleOptions(opts Options, cache *pebble.Cache) *pebble.Options {
	rewrites := &rewriteGuard{FS: readAheadFS{valueGuardFS{sectorGuardFS{opts.FS, s.watch}, s.watch}, s.valueFiles}, store: s}
	backoff := &compactionBackoff{FS: rewrites, closing: s.watch.closing}
	o := &pebble.Options{
		FS: markerFS{bufferedFS{backoff}}, Cache: cache, Comparer: comparer, ReadOnly: opts.readOnly, DisableTableStats: opts.readOnly,
		FormatMajorVersion:          pebbleFormat,
		DisableWAL:                  true,
		DisableAutomaticCompactions: opts.noCompactions,
		MaxOpenFiles:                openFiles(opts.CacheBytes, descriptorLimit()),
		MemTableSize:                uint64(opts.memTableBytes),
		MemTableStopWritesThreshold: 1 << 20,           // in effect no limit: see Store.commit
		L0CompactionThreshold:       2 * flushesMerged, // as Pebble counts
		L0StopWritesThreshold:       1 << 20,           // in effect no limit: see writeStall
		Logger:                      pebbleLogger{opts.Logger},
		BlockPropertyCollectors:     []func() pebble.BlockPropertyCollector{newCommitTimes},
	}
	compactions := max(1, throttle.Processors()/2) // Pebble adds them as its backlog grows
	o.CompactionConcurrencyRange = func() (lower, upper int) { return 1, compactions }
	o.EventListener = s.listener(backoff, rewrites)
	o.Experimental.ValueSeparationPolicy = s.separation.policy
	o.Experimental.SpanPolicyFunc = splitAtSpaces
	o.Experimental.NumDeletionsThreshold, o.Experimental.DeletionSizeRatioThreshold = math.MaxInt, denseDeletions
	s.blocks.configure(o)
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
	}
	if opts.tune != nil {
		opts.tune(o)
	}
	o.EnsureDefaults()
	return o
}

// listener returns the handlers of Pebble's events.
func (s *Store) listener(backoff *compactionBackoff, rewrites *rewriteGuard) *pebble.EventListener {
	return &pebble.EventListener{
		FlushBegin: func(info pebble.FlushInfo) {
			s.flushes.began(info)
			s.separation.flushBegins()
		},
		FlushEnd: func(info pebble.FlushInfo) {
			s.stall.due.Store(true)
			s.flushes.ended(info)
		},
		TableIngested: func(pebble.TableIngestInfo) { s.stall.due.Store(true) },
		CompactionBegin: func(info pebble.CompactionInfo) {
			s.blocks.compactionBegins(info)
			s.separation.compactionBegins(info)
		},
		CompactionEnd: func(info pebble.CompactionInfo) {
			s.blocks.compactionEnds(info)
			backoff.ended(info.Err)
			s.stall.wake()
		},
		BlobFileRewriteBegin: rewrites.begins,
		BlobFileRewriteEnd:   func(info pebble.BlobFileRewriteInfo) { backoff.ended(info.Err) },
		TableCreated: func(info pebble.TableCreateInfo) {
			throttle.NoteBulk()
			if info.Reason == "flushing" { // before the deletions become durable
				s.saveGarbage()
			}
			if info.Reason != "ingesting" {
				s.blocks.tableBegins(info.JobID)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			_ = s.watch.reportEvent(info) // the reader gets the error from Pebble
			backoff.delayRetry()
		},
		BackgroundError: func(err error) {
			if integrity.IsDamage(s.watch.classify(err)) {
				backoff.metDamage.Store(true)
			} else {
				s.flushes.background(err)
			}
		},
	}
}

// splitAtSpaces is the span policy that makes Pebble end a table at the bounds of the data and value spaces.
// Every flush contains the applied position, which sorts first. A table with both it and the newest rows
// would overlap all older tables, so reads would search it and compactions rewrite them.
func splitAtSpaces(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if len(first) == 0 || first[0] < spaceData {
		end = prefixOf(spaceData, nil)
	} else if first[0] == spaceData {
		end = prefixOf(spaceValues, nil)
	} else if first[0] == spaceValues {
		end = prefixOf(spaceDerived, nil)
	}
	return pebble.SpanPolicy{}, end, nil
}

// pebbleLogger forwards Pebble's messages to slog. Fatalf panics, because Pebble requires that it does not
// return: it is called when the disk has failed and memory no longer agrees with it.
type pebbleLogger struct{ *slog.Logger }

func (l pebbleLogger) Infof(format string, args ...any)  { l.Debug(fmt.Sprintf(format, args...)) }
func (l pebbleLogger) Errorf(format string, args ...any) { l.Error(fmt.Sprintf(format, args...)) }
func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.Error(fmt.Sprintf(format, args...))
	panic("storage: " + fmt.Sprintf(format, args...))
}

// load initializes an opened store from its format, applied position, horizon, prepared transactions and
// derived data.
func (s *Store) load() error {
	s.loadGarbage()
	if err := errors.Join(s.removeIngestFile(), s.outOfLine.load(s.db, s.watch)); err != nil {
		return err
	}
	format, found, err := s.read(keyFormat) // checkFormat has compared it
	if err != nil {
		return err
	}
	s.outOfLine.patched.Store(len(format) == 4 && binary.LittleEndian.Uint32(format) >= formatPatches)
	if !found {
		value := binary.LittleEndian.AppendUint32(nil, formatVersion)
		if err := s.db.Set(keyFormat, value, pebble.NoSync); err != nil {
			return err
		}
	}
	if value, found, err := s.read(keyApplied); err != nil {
		return err
	} else if found {
		var visible hlc.Timestamp
		if s.apply.applied, visible, err = decodeApplied(value); err != nil {
			return err
		}
		s.visible.Store(uint64(visible))
	}
	if err := errors.Join(s.loadPending(), s.loadDerived()); err != nil {
		return err
	}
	value, found, err := s.read(keyHorizon)
	if err != nil || !found {
		return err
	}
	if len(value) != 8 {
		return corrupt("horizon")
	}
	s.horizon.Store(binary.LittleEndian.Uint64(value))
	return nil
}

const appliedBytes = 20

func encodeApplied(p Position, visible hlc.Timestamp) (b [appliedBytes]byte) {
	binary.LittleEndian.PutUint32(b[:], p.Term)
	binary.LittleEndian.PutUint64(b[4:], uint64(p.LSN))
	binary.LittleEndian.PutUint64(b[12:], uint64(visible))
	return b
}

func decodeApplied(b []byte) (Position, hlc.Timestamp, error) {
	if len(b) != appliedBytes {
		return Position{}, 0, corrupt("applied")
	}
	le := binary.LittleEndian
	return Position{Term: le.Uint32(b), LSN: wal.LSN(le.Uint64(b[4:]))}, hlc.Timestamp(le.Uint64(b[12:])), nil
}

// read returns a copy of the value at a physical key.
func (s *Store) read(key []byte) (value []byte, found bool, err error) {
	if err := s.acquireCurrent(); err != nil {
		return nil, false, err
	}
	defer s.release()
	v, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, s.watch.classify(err)
	}
	value = append([]byte{}, v...)
	return value, true, closer.Close()
}

// Applied returns the position of the last record applied.
func (s *Store) Applied() Position {
	s.apply.Lock()
	defer s.apply.Unlock()
	return s.apply.applied
}

// DurableApplied returns the position up to which everything applied would survive a
// crash now: the log may be released below its LSN.
func (s *Store) DurableApplied() (p Position, err error) {
	it, err := s.newIter(&pebble.IterOptions{OnlyReadGuaranteedDurable: true})
	if err != nil {
		return Position{}, err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	if !it.SeekGE(keyApplied) || compare(it.Key(), keyApplied) != 0 {
		return Position{}, it.Error()
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return Position{}, err
	}
	p, _, err = decodeApplied(value)
	return p, err
}

// Visible returns the greatest timestamp of the records applied: a statement that reads
// at it sees every commit applied before.
func (s *Store) Visible() hlc.Timestamp { return hlc.Timestamp(s.visible.Load()) }

// Horizon returns the timestamp below which versions may be gone and reads are refused.
func (s *Store) Horizon() hlc.Timestamp { return hlc.Timestamp(s.horizon.Load()) }

// Stats are a store's sizes and counts.
type Stats struct {
	DiskBytes        uint64
	MemTables        int64 // active and queued
	MemTableBytes    uint64
	ReadAmp          int // tables that a point read may have to search
	CompactionsDebt  uint64
	CacheHits        int64
	CacheMisses      int64
	OpenSnapshots    int
	OldestSnapshot   hlc.Timestamp // 0 if none is open
	CompactionsCount int64
	DeadKeysRead     int64 // deleted keys that scans have walked over
	RangesScanned    int64 // each begins with a seek
	KeysWritten      int64 // keys that applied records have written or deleted in Pebble
}

// Size estimates the bytes on disk of the keys from lo up to hi.
func (s *Store) Size(lo, hi []byte) (bytes uint64, err error) {
	return s.sizeWith(lo, hi, s.sizeOfValues)
}

// sizeWith is Size with a given estimate of the out-of-line values.
func (s *Store) sizeWith(lo, hi []byte, ofValues func(lo, hi []byte) (uint64, error)) (bytes uint64, err error) {
	if err := s.acquire(); err != nil {
		return 0, err
	}
	defer s.release()
	if bytes, err = s.db.EstimateDiskUsage(prefixOf(spaceData, lo), endOf(spaceData, hi)); err != nil || !s.HasOutOfLine() {
		return bytes, s.watch.classify(err)
	}
	values, err := ofValues(lo, hi)
	if values > 0 && err == nil { // whole blocks of stubs at both ends would outweigh a few values
		bytes, _, err = s.estimateSpace(spaceData, lo, hi)
	}
	return bytes + values, s.watch.classify(err)
}

// Stats returns the store's sizes and counts, or zeros if it is closed. It is too costly to call for every
// statement.
func (s *Store) Stats() Stats {
	if s.acquire() != nil {
		return Stats{}
	}
	defer s.release()
	m := s.db.Metrics()
	oldest, _ := s.OldestSnapshot()
	s.open.Lock()
	defer s.open.Unlock()
	n := 0
	for _, count := range s.open.snapshots {
		n += count
	}
	return Stats{
		DiskBytes: m.DiskSpaceUsage(), MemTables: m.MemTable.Count, MemTableBytes: m.MemTable.Size, ReadAmp: m.ReadAmp(),
		CompactionsDebt: m.Compact.EstimatedDebt, CompactionsCount: m.Compact.Count,
		CacheHits: m.BlockCache.Hits, CacheMisses: m.BlockCache.Misses,
		OpenSnapshots: n, OldestSnapshot: oldest, DeadKeysRead: s.dead.read.Load(), RangesScanned: s.ranges.Load(),
		KeysWritten: s.written.Load(),
	}
}
