package feed

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/types"
)

// Difference is a row that was stored since a branch point. Its stored rows may be equal.
type Difference struct {
	Key      []byte        // the encoded primary key
	Old, New []byte        // nil where the row does not exist
	Written  hlc.Timestamp // not above the branch point if the row was only moved, converted or backfilled
}

// Diff calls f with the rows of a table that were written after a branch point and up to a pinned
// timestamp, by primary key. It continues through failovers and moves. Old is complete only for a
// table of the branch.
func Diff(ctx context.Context, source history.Source, table types.OID, point, until hlc.Timestamp, f func(Difference) error) error {
	var done []byte
	for {
		m, err := openMerger(ctx, source, history.Request{Table: table, After: point, Until: until, Diff: true})
		if err == nil {
			var d Difference
			for d, err = nextDifference(ctx, m); err == nil && d.Key != nil; d, err = nextDifference(ctx, m) {
				if bytes.Compare(d.Key, done) <= 0 {
					continue
				}
				if err := f(d); err != nil {
					m.close()
					return err
				}
				done = d.Key
			}
			m.close()
		}
		if err == nil {
			return nil
		}
		if err := source.Recover(ctx, err); err != nil {
			return err
		}
	}
}

// nextDifference combines the items of one primary key, which has one for each unit that the row was in.
func nextDifference(ctx context.Context, m *merger) (d Difference, err error) {
	for it, ok := m.current(); ok && err == nil; it, ok = m.current() {
		_, key, _ := it.Row()
		if d.Key != nil && !bytes.Equal(key, d.Key) {
			break
		}
		if d.Key = key; it.Old != nil {
			d.Old = it.Old
		}
		if written := hlc.Timestamp(binary.BigEndian.Uint64(it.New)); len(it.New) > 8 {
			d.New, d.Written = it.New[8:], written
		} else if d.New == nil { // otherwise the row has only left this unit
			d.Written = max(d.Written, written)
		}
		err = m.advance(ctx)
	}
	return d, err
}
