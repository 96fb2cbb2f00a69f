package storage

import (
	"bytes"
	"context"
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/threshold"
)

const ingestFile = "ingest.tmp"

var (
	// bulkBytesMin is the size from which a record's out-of-line values are worth a table and its syncs.
	bulkBytesMin = threshold.Of("storage.bulkBytesMin", 1<<20, 2<<10, 64<<10)
	// ingestBlockBytes is the block size of ingested tables: a compromise between searches, which read single
	// values, and scans, which have no windows into tables.
	ingestBlockBytes = threshold.Of("storage.ingestBlockBytes", 16<<10, 512, 4<<10)
)

// ingest writes out-of-line values as a sorted table and links it into Pebble, so that they bypass memtables,
// flushes and compactions. It reports whether it did so. It declines if the values are too small in total or their
// keys do not ascend. It also declines if their key range already has out-of-line values, because overlapping
// tables would be compacted more often than flushed ones.
//
// The table is durable before the batch with the stubs. After a crash between the two, replaying the record
// writes the same keys again.
func (s *Store) ingest(values []heldValue) (done bool, err error) {
	size := 0
	for i, v := range values {
		if size += len(v.value); i > 0 && bytes.Compare(values[i-1].key, v.key) >= 0 {
			return false, nil
		}
	}
	if size < s.outOfLine.bulkBytes {
		return false, nil
	}
	if found, err := s.hasValues(values[0].key, values[len(values)-1].key); found || err != nil {
		return false, err
	}
	if err := s.syncFormat(); err != nil {
		return false, err
	}
	if err = s.writeTable(values); err == nil {
		err = s.ingestTable()
	}
	if err != nil {
		return false, errors.Join(err, s.removeIngestFile())
	}
	return true, nil
}

// syncFormat raises the store's format version and flushes it, once after Open, before the first table is ingested.
// An older release, which would ignore that table, then refuses to open the store.
func (s *Store) syncFormat() error {
	if s.outOfLine.formatSynced {
		return nil
	}
	err := s.outOfLine.raiseFormat(s.db)
	if err == nil {
		err = s.flush()
	}
	s.outOfLine.formatSynced = err == nil
	return err
}

// hasValues reports whether a key from first to last has an out-of-line value. Like every read it commits the
// coalesced records, so that none of their range deletions reaches Pebble after the ingestion and removes the
// ingested values.
func (s *Store) hasValues(first, last []byte) (bool, error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceValues, first), UpperBound: append(prefixOf(spaceValues, last), 0)})
	if err != nil {
		return false, err
	}
	found := it.First()
	return found, errors.Join(it.Error(), s.closeIter(it))
}

// createTable begins the uncompressed table that ingestTable links into Pebble.
func (s *Store) createTable(blockSize int) (*sstable.Writer, error) {
	file, err := s.fs.Create(s.fs.PathJoin(s.dir, ingestFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	return sstable.NewWriter(objstorageprovider.NewFileWritable(newBufferedFile(file)), sstable.WriterOptions{
		Comparer: comparer, TableFormat: s.db.TableFormat(), Compression: sstable.NoCompression,
		BlockSize: blockSize, BlockSizeThreshold: blockFillMin, IndexBlockSize: blockBytes, FilterPolicy: bloom.FilterPolicy(bloomBitsPerKey),
	}), nil
}

func (s *Store) ingestTable() error {
	return s.db.Ingest(context.Background(), []string{s.fs.PathJoin(s.dir, ingestFile)})
}

func (s *Store) writeTable(values []heldValue) error {
	w, err := s.createTable(ingestBlockBytes)
	if err != nil {
		return err
	}
	var key, stored []byte
	for _, v := range values {
		key, stored = v.ref.appendKey(key[:0], v.key), append(appendVersionHead(stored[:0], false, v.written), v.value...)
		if err = w.Set(key, stored); err != nil {
			break
		}
	}
	return errors.Join(err, w.Close())
}

func (s *Store) removeIngestFile() error {
	if err := s.fs.Remove(s.fs.PathJoin(s.dir, ingestFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
