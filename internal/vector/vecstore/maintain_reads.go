package vecstore

import (
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// vectorReader reads the vectors of one step with few iterators. It is not safe for concurrent use.
type vectorReader struct {
	host     Host
	t        *tablecodec.Table
	x        *tablecodec.Index
	versions *storage.Lookup // nil before the first row
	reads    int             // with versions
}

// lookupReads is after how many rows a vectorReader releases the files and memtables that it pins.
var lookupReads = threshold.Of("vecstore.lookupReads", 1024, 2, 64)

// load implements vecindex.Load. The index asks only for versions that nothing has superseded.
func (r *vectorReader) load(key string, at uint64) (vector []float32, ok bool, err error) {
	if r.reads++; r.versions != nil && r.reads < lookupReads {
		if vector, ok, err = vectorAt(r.versions, r.t, r.x, nil, key, at); ok || err != nil {
			return vector, ok, err
		}
	}
	r.close()
	// The applier updates the index before the store. Wait for it, or a list of new rows
	// would yield an empty sample and count as impossible to train.
	r.host.PauseApply()()
	if r.versions, err = r.host.Store().Lookup(); err != nil {
		return nil, false, err
	}
	return vectorAt(r.versions, r.t, r.x, nil, key, at)
}

func (r *vectorReader) close() {
	if r.versions != nil {
		r.versions.Close() // its reads have reported their errors
	}
	r.versions, r.reads = nil, 0
}

// vectorAt reads the vector of a row's version of commit time at, into a buffer that may be nil.
func vectorAt(versions *storage.Lookup, t *tablecodec.Table, x *tablecodec.Index, buf []float32, key string, at uint64) ([]float32, bool, error) {
	v, ok, err := versions.Committed(append(tablecodec.TablePrefix(t.Rel.StorageID()), key...), hlc.Timestamp(at))
	if err != nil || !ok {
		return nil, false, err
	}
	vector, _, err := t.StoredVector(x, buf, v.Value)
	return vector, vector != nil, err
}

// loadAlone returns a Load that opens an iterator for each row, and so is safe for concurrent use. It may miss a row that
// the applier is storing.
func (v *Indexes) loadAlone(t *tablecodec.Table, x *tablecodec.Index) vecindex.Load {
	return func(key string, at uint64) ([]float32, bool, error) {
		versions, err := v.host.Store().Lookup()
		if err != nil {
			return nil, false, err
		}
		defer versions.Close() // its read reports its error
		return vectorAt(versions, t, x, nil, key, at)
	}
}

// counting returns a Load that adds its calls to a counter.
func counting(load vecindex.Load, calls *atomic.Int64) vecindex.Load {
	return func(key string, at uint64) ([]float32, bool, error) {
		calls.Add(1)
		return load(key, at)
	}
}
