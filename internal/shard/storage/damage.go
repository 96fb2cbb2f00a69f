package storage

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// damageWatch turns Pebble's corruption errors into integrity errors, and reports them.
type damageWatch struct {
	opts    Options
	db      atomic.Pointer[pebble.DB] // nil until the store is open
	derived sync.Map                  // the paths of damaged files that hold only derived data
	damaged atomic.Bool               // some other file is damaged
	seen    atomic.Bool               // compactions may fail, because of either kind
	closing chan struct{}             // closed with the store, whose files then no longer count
	changed func()                    // called when seen is set
}

// failedBlock matches the text of a checksum error, which is the only place where Pebble names the block, or the
// file if that holds values.
var failedBlock = regexp.MustCompile(`file (\d+): block (\d+)/(\d+)`)

// classify returns err unchanged unless it means damage, which it reports and returns as an *integrity.Error.
func (w *damageWatch) classify(err error) error {
	if err == nil || integrity.IsDamage(err) || !pebble.IsCorruptionError(err) {
		return err
	}
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return w.reportEvent(*info)
	}
	path := w.opts.Dir
	if m := failedBlock.FindStringSubmatch(err.Error()); m != nil {
		path = w.opts.FS.PathJoin(w.opts.Dir, m[1]+valueFileExt)
		if _, err := w.opts.FS.Stat(path); err != nil {
			path = w.opts.FS.PathJoin(w.opts.Dir, m[1]+tableExt)
		}
	}
	return w.report(w.describe(path, err))
}

// reportEvent handles Pebble's DataCorruption event.
func (w *damageWatch) reportEvent(info pebble.DataCorruptionInfo) error {
	if isDerivedKey(info.Bounds.Start) {
		w.noteDerived(info.Path)
	}
	return w.report(w.describe(info.Path, info.Details))
}

// describe returns the damage that Pebble's error finds in a file.
func (w *damageWatch) describe(path string, err error) *integrity.Error {
	reason, _, _ := strings.Cut(err.Error(), "\n")
	e := &integrity.Error{File: path, Cause: fmt.Errorf("%w: %s", ErrCorrupt, reason)}
	if m := failedBlock.FindStringSubmatch(reason); m != nil {
		offset, _ := strconv.ParseInt(m[2], 10, 64) // both are digits
		length, _ := strconv.Atoi(m[3])
		e.Flip = locateInBlock(integrity.ReadRange(w.opts.FS, path, offset, min(length, integrity.FlipSpanMax)+blockTrailerBytes), offset)
	} else if strings.HasSuffix(path, tableExt) {
		e.Flip = locateInTableFooter(w.opts.FS, path)
	}
	return e
}

// report marks the node as damaged, unless the file can be rebuilt or the store is no longer in use. It returns e.
func (w *damageWatch) report(e *integrity.Error) error {
	select {
	case <-w.closing:
		return e
	default:
	}
	if w.usesOf(w.opts.FS.PathBase(e.File)) == usedByDerived {
		w.noteDerived(e.File)
	}
	if _, derived := w.derived.Load(e.File); !derived {
		w.opts.Integrity.Report(e)
		w.damaged.Store(true)
	}
	w.seen.Store(true)
	w.changed()
	return e
}

func (w *damageWatch) noteDerived(path string) {
	if w.opts.DerivedDamaged == nil {
		return
	}
	if _, known := w.derived.LoadOrStore(path, true); !known {
		w.opts.Logger.Warn("a file of derived data is damaged, and will be rebuilt", "file", path)
		w.opts.DerivedDamaged()
	}
}

func isDerivedKey(key []byte) bool { return len(key) > 0 && key[0] >= spaceDerived }

// fileUse says which tables need a file.
type fileUse int

const (
	usedByNone fileUse = iota // or it is a rewritten value file, which tables know by its first number
	usedByDerived
	usedByRows
)

// usesOf returns which of the current tables are stored in the named file, or keep values there.
func (w *damageWatch) usesOf(name string) (use fileUse) {
	db := w.db.Load()
	if db == nil {
		return usedByNone
	}
	levels, _ := db.SSTables() // only its options can make it fail
	for _, tables := range levels {
		for _, t := range tables {
			uses := name == fileName(uint64(t.BackingSSTNum), tableExt)
			for _, id := range t.GetBlobReferenceFiles() {
				uses = uses || name == fileName(uint64(id), valueFileExt)
			}
			if uses && !isDerivedKey(t.Smallest.UserKey) {
				return usedByRows
			} else if uses {
				use = usedByDerived
			}
		}
	}
	return use
}

const (
	tableExt     = ".sst"
	valueFileExt = ".blob"
)

func fileName(number uint64, ext string) string { return fmt.Sprintf("%06d%s", number, ext) }

// watchedIter is a Pebble iterator whose errors pass through a damageWatch.
type watchedIter struct {
	*pebble.Iterator
	watch *damageWatch
}

// open returns an iterator over a database or a snapshot of it.
func (w *damageWatch) open(from pebble.Reader, o *pebble.IterOptions) (watchedIter, error) {
	it, err := from.NewIter(o)
	return watchedIter{it, w}, w.classify(err)
}

func (it watchedIter) Error() error { return it.watch.classify(it.Iterator.Error()) }
func (it watchedIter) Close() error { return it.watch.classify(it.Iterator.Close()) }

func (it watchedIter) ValueAndErr() ([]byte, error) {
	value, err := it.Iterator.ValueAndErr()
	if err != nil {
		return nil, it.watch.classify(err)
	}
	return value, nil
}

// ignoreDamage returns nil for damage, which is reported already, and any other error unchanged. It is for reads
// that only select a faster way, so that a damaged store still applies its log.
func ignoreDamage(err error) error {
	if integrity.IsDamage(err) {
		return nil
	}
	return err
}

// classifyOpen is classify for an error of Open. Pebble does not mark a table that is missing or has the wrong size.
func (w *damageWatch) classifyOpen(err error) error {
	if e, ok := errors.AsType[*integrity.Error](err); ok {
		return w.report(e)
	}
	if err = w.classify(err); integrity.IsDamage(err) || !inconsistentTable.MatchString(err.Error()) {
		return err
	}
	return w.report(&integrity.Error{File: w.opts.Dir, Cause: errors.Join(ErrCorrupt, err)})
}

var inconsistentTable = regexp.MustCompile(`object size mismatch|unknown to the objstorage provider`)
