package vecstore

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// EachRow calls f with the newest version of each row of a table. It takes a new snapshot for each
// chunk of rows, so that a long scan does not hold back garbage collection. It fails if the host
// stops serving as primary.
func EachRow(ctx context.Context, host Host, table catalog.StorageID, f func(storage.Version) error) error {
	return eachChosen(ctx, host, table, nil, func() (bool, error) { return true, nil }, f)
}

// eachChosen is EachRow for the rows at which choose returns true. It reads no out-of-line value of others. It begins at the
// key from, which lacks the table's prefix.
func eachChosen(ctx context.Context, host Host, table catalog.StorageID, from []byte, choose func() (bool, error), f func(storage.Version) error) error {
	prefix := tablecodec.TablePrefix(table)
	for lo := slices.Concat(prefix, from); lo != nil; {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if err := host.Serving(); err != nil {
			return err
		}
		var err error
		lo, err = scanChunk(host.Store(), lo, tablecodec.PrefixEnd(prefix), func(hlc.Timestamp) (bool, error) { return choose() }, f)
		if err != nil {
			return err
		}
	}
	return nil
}

// rowCount counts a table's rows a chunk at a time, on any node. The zero value has counted none.
type rowCount struct {
	rows int64
	from []byte // where the next chunk starts; nil before the first and after the last
	done bool
}

func (c *rowCount) step(store *storage.Store, table catalog.StorageID) error {
	prefix, rows := tablecodec.TablePrefix(table), int64(0)
	if c.from == nil {
		c.from = prefix
	}
	count := func(hlc.Timestamp) (bool, error) { rows++; return false, nil }
	next, err := scanChunk(store, c.from, tablecodec.PrefixEnd(prefix), count, nil)
	if err == nil {
		c.rows, c.from, c.done = c.rows+rows, next, next == nil
	}
	return err
}

// chunkRows is the number of rows that EachRow reads from one snapshot.
var chunkRows = threshold.Of("vecstore.chunkRows", 10_000, 16, 512)

// chooser decides by its commit time whether a scan wants a row version.
type chooser func(hlc.Timestamp) (bool, error)

// scanChunk returns the key at which the next chunk starts, or nil after the last one.
func scanChunk(store *storage.Store, lo, hi []byte, choose chooser, f func(storage.Version) error) (next []byte, err error) {
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan(lo, hi, false)
	defer it.Close()
	it.Summaries(storage.AnyLayout)
	for n := 0; it.Next(); n++ {
		v := it.Version()
		if n == chunkRows {
			return slices.Clone(v.Key), nil
		}
		chosen, err := choose(v.Time)
		if chosen {
			if v.Value, err = it.Whole(); err == nil {
				err = f(v)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, it.Err()
}
