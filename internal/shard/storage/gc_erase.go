package storage

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
)

// What garbage collection has deleted stays in the files in three ways, which Erase ends in turn:
//
//   - A table has the version, and a table above it has the deletion. A compaction of the range drops both.
//   - A table has reached the lowest level by a move, with the keys of its deletions. Or a value file has the value beside
//     live ones, which may belong to any range. The tables concerned are written again.
//   - An open iterator keeps a file that has been replaced.

// ErrFilesInUse reports that Erase has done its work, but that a reader keeps some of the former files.
var ErrFilesInUse = errors.New("storage: a reader keeps former files")

// rewriteRoundsMax bounds the attempts to rewrite a table. One fails if its compaction gets another job's policy.
const rewriteRoundsMax = 20

// EachSuperseded calls f for each version under a prefix that a newer one hides, with the commit times of both. It
// passes the time of a deletion that hides nothing as both.
func (s *Store) EachSuperseded(ctx context.Context, prefix OverlayPrefix, f func(from, until hlc.Timestamp)) (err error) {
	lo, hi := prefixOf(spaceData, prefix[:]), endOf(spaceData, keyAfterAll(prefix[:]))
	it, err := s.newIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	var key []byte
	var newer hlc.Timestamp
	for ok := it.First(); ok && ctx.Err() == nil; ok = it.Next() {
		n := split(it.Key())
		ts, isVersion := suffixTime(it.Key()[n:])
		if !isVersion {
			continue
		}
		if bytes.Equal(key, it.Key()[:n]) {
			f(ts, newer)
		} else if _, value, err := it.stub(); err != nil {
			return err
		} else if len(value) > 0 && value[0]&flagTombstone != 0 {
			f(ts, ts)
		}
		key, newer = append(key[:0], it.Key()[:n]...), ts
	}
	return errors.Join(context.Cause(ctx), it.Error())
}

// keyAfterAll returns the least key above all that have a prefix, or nil if there is none.
func keyAfterAll(prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] != 0xff {
			return append(bytes.Clone(prefix[:n-1]), prefix[n-1]+1)
		}
	}
	return nil
}

// Erase removes from the files all that has been deleted under some prefixes, of rows or of derived data, and all that is
// left of prepared transactions. It waits for readers of former files as long as patience, and then returns ErrFilesInUse.
func (s *Store) Erase(ctx context.Context, prefixes [][]byte, patience time.Duration) error {
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	if s.watch.seen.Load() {
		return corrupt("a store with a damaged file cannot be compacted")
	}
	spans := []physicalSpan{{prefixOf(spaceMeta, nil), prefixOf(spaceData, nil)}}
	for _, prefix := range prefixes {
		s.garbage.forget(prefix)
		for _, space := range []byte{spaceData, spaceValues, spaceDerived} {
			spans = append(spans, physicalSpan{prefixOf(space, prefix), endOf(space, keyAfterAll(prefix))})
		}
	}
	s.saveGarbage()
	if err := s.flush(); err != nil {
		return err
	}
	unfrozen, err := await(ctx, patience, func() (bool, error) { return s.db.Metrics().Snapshots.Count == 0, nil })
	if err != nil {
		return err
	}
	former := map[string]bool{}
	for _, step := range []func(context.Context, []physicalSpan) error{s.compactSpans, s.rewriteLeftovers} {
		if err := s.addFiles(former); err != nil {
			return err
		}
		if err := step(ctx, spans); err != nil {
			return err
		}
	}
	gone, err := await(ctx, patience, func() (bool, error) { return s.areGoneOrLive(former) })
	if err == nil && !(gone && unfrozen) {
		return ErrFilesInUse
	}
	return err
}

// physicalSpan is a range of physical keys.
type physicalSpan struct{ lo, hi []byte }

// forget drops the regions under a prefix, whose bounds are keys of deleted rows.
func (l *garbageLedger) forget(prefix []byte) {
	l.Lock()
	defer l.Unlock()
	maps.DeleteFunc(l.regions, func(name string, _ *garbage) bool { return strings.HasPrefix(name, string(prefix)) })
	l.dirty = true
}

// await polls a condition for some time, and reports whether it came true.
func await(ctx context.Context, patience time.Duration, done func() (bool, error)) (bool, error) {
	for limit := time.Now().Add(patience); ; {
		if ok, err := done(); ok || err != nil || time.Now().After(limit) {
			return ok, err
		}
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return false, context.Cause(ctx)
		}
	}
}

// compactSpans compacts one table of the lowest level at a time, so that it needs little space.
func (s *Store) compactSpans(ctx context.Context, spans []physicalSpan) error {
	for _, span := range spans {
		bounds := s.splitAtTables(span.lo, span.hi)
		for i := range len(bounds) - 1 {
			if err := s.compact(ctx, bounds[i], bounds[i+1], false); err != nil {
				return err
			}
		}
	}
	return nil
}

// rewriteLeftovers rewrites the lowest tables in some spans that have deletions, and all tables that refer to a value file
// with garbage.
func (s *Store) rewriteLeftovers(ctx context.Context, spans []physicalSpan) error {
	files, err := s.liveFiles()
	if err != nil {
		return err
	}
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return s.watch.classify(err)
	}
	moved := map[uint64]bool{}
	for _, t := range levels[len(levels)-1] {
		overlaps := func(span physicalSpan) bool {
			return compare(t.Smallest.UserKey, span.hi) < 0 && compare(t.Largest.UserKey, span.lo) >= 0
		}
		moved[uint64(t.FileNum)] = t.Properties.NumDeletions > 0 && slices.ContainsFunc(spans, overlaps)
	}
	for range rewriteRoundsMax {
		due := s.boundsOfTables(func(t *pebble.SSTableInfo) bool {
			wasted := false
			for _, id := range t.GetBlobReferenceFiles() {
				wasted = wasted || files.unreferenced[uint64(id)] > 0
			}
			return wasted || moved[uint64(t.FileNum)]
		})
		if len(due) == 0 {
			return nil
		}
		for _, bounds := range due {
			if err := s.rewriteTable(ctx, bounds); err != nil {
				return err
			}
		}
	}
	return errors.New("storage: compactions keep passing over files with deleted data")
}

// boundsOfTables returns the first and the last key of some tables.
func (s *Store) boundsOfTables(selects func(*pebble.SSTableInfo) bool) (bounds []physicalSpan) {
	levels, _ := s.db.SSTables() // only its options can make it fail
	for _, level := range levels {
		for i := range level {
			if t := &level[i]; selects(t) {
				bounds = append(bounds, physicalSpan{t.Smallest.UserKey, t.Largest.UserKey})
			}
		}
	}
	return bounds
}

// rewriteTable makes Pebble write a table again. Pebble does that only to merge it with another, so the store deletes a
// key within the table's bounds, or one on each side. No pair has a suffix of their lengths.
func (s *Store) rewriteTable(ctx context.Context, bounds physicalSpan) error {
	prefix := split(bounds.lo)
	after := append(bytes.Clone(bounds.lo), byte(len(bounds.lo)-prefix+1))
	absent := [][]byte{after}
	if compare(after, bounds.hi) >= 0 {
		absent = append(absent, append(bytes.Clone(bounds.lo[:prefix-2]), 0, 1))
	}
	for _, key := range absent {
		if err := s.db.Delete(key, pebble.NoSync); err != nil {
			return err
		}
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.compact(ctx, bounds.lo, after, false)
}

// fileSet describes the files of one state of the store.
type fileSet struct {
	names        map[string]bool
	unreferenced map[uint64]int64 // by the ID of a value file: the bytes of its values to which no table refers
}

// liveFiles returns the current files. Only Pebble's version has the sizes of references, and it is valid only while an
// iterator holds it.
func (s *Store) liveFiles() (fileSet, error) {
	for {
		version := s.db.DebugCurrentVersion()
		it, err := s.db.NewIter(nil)
		if err != nil {
			return fileSet{}, err
		}
		if version != s.db.DebugCurrentVersion() {
			_ = it.Close() // it has read nothing
			continue
		}
		files := fileSet{map[string]bool{}, map[uint64]int64{}}
		for f := range version.BlobFiles.All() {
			files.names[fileName(uint64(f.Physical.FileNum), valueFileExt)] = true
			files.unreferenced[uint64(f.FileID)] = int64(f.Physical.ValueSize)
		}
		for i := range version.Levels {
			for t := range version.Levels[i].All() {
				files.names[fileName(uint64(t.TableBacking.DiskFileNum), tableExt)] = true
				for _, ref := range t.BlobReferences {
					files.unreferenced[uint64(ref.FileID)] -= int64(ref.ValueSize)
				}
			}
		}
		return files, it.Close()
	}
}

// addFiles adds the names of the tables and value files in the store's directory to a set.
func (s *Store) addFiles(names map[string]bool) error {
	all, err := s.fs.List(s.dir)
	for _, name := range all {
		if strings.HasSuffix(name, tableExt) || strings.HasSuffix(name, valueFileExt) {
			names[name] = true
		}
	}
	return err
}

// areGoneOrLive removes from a set the files that are deleted or in use by the current state, and reports whether those
// were all.
func (s *Store) areGoneOrLive(names map[string]bool) (bool, error) {
	live, err := s.liveFiles()
	if err != nil {
		return false, err
	}
	present := map[string]bool{}
	if err := s.addFiles(present); err != nil {
		return false, err
	}
	maps.DeleteFunc(names, func(name string, _ bool) bool { return live.names[name] || !present[name] })
	return len(names) == 0, nil
}
