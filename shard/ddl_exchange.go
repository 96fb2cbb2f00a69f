package shard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/purge"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// exchange is a shard's state during a change of a hash-placed table's primary key. The shard reads its rows from
// the table's old storage, which the DDL statement has retired. A router carries the rows whose new slot is on
// another shard to that shard, as stored bytes. Each shard sorts the rows that it keeps or receives, and writes
// them in key order. See docs/internals/storage.md.
type exchange struct {
	to     *table // the table under its new definition
	owned  []bool // whether the shard owns each slot
	kept   []bool // the columns that are not dropped
	placed []bool // the columns that place a row, or are part of its key
	row    types.Row
	buf    []byte

	from *readSnapshot
	old  *txn.Iterator   // nil after the last row
	rows *extsort.Sorter // the new keys, with the write time u64 and the stored row
}

var (
	// exchangeBytes is the number of bytes of old rows that one call reads.
	exchangeBytes = threshold.Of("shard.exchangeBytes", 1<<20, 512, 16<<10)
	// exchangeCheck is the number of keys that the final write stores between checks for cancellation.
	exchangeCheck = threshold.Of("shard.exchangeCheck", 4096, 2, 64)
)

// beginExchange implements helios.begin_exchange(table, retired storage id). It starts an exchange of the
// table's rows in the transaction, and opens a scan of the retired storage.
func beginExchange(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	t.dropExchange()
	_, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	prefix := tablecodec.TablePrefix(catalog.StorageID(a[1].AsInt()))
	_, retired, err := t.tx.Newest(purge.MarkerKey(prefix))
	if err != nil {
		return types.Null, err
	}
	_, committed := t.e.Catalog().ByStorage(tb.Rel.StorageID())
	if !retired || committed || tb.Rel.Placement.Strategy != catalog.Hash || tb.KeySpansUnits || len(tb.Vectors) > 0 {
		return types.Null, types.Errorf("55000", "the rows of table %q cannot be exchanged", tb.Rel.Name)
	}
	if err := coverTable(ctx, t, tb.Rel); err != nil { // nobody else knows the storage, so this succeeds
		return types.Null, err
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return types.Null, err
	}
	x := &exchange{
		to: tb, owned: make([]bool, t.e.opts.Slots), placed: make([]bool, len(tb.Types)), row: make(types.Row, len(tb.Types)),
		from: s.r, old: s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false), rows: newSorter(t.e.Shard, 1),
	}
	for slot := range x.owned {
		x.owned[slot] = t.e.ownsUnit(tb, uint32(slot))
	}
	for _, c := range tb.Rel.Columns {
		x.kept = append(x.kept, !c.Dropped)
	}
	for _, num := range tb.Rel.Placement.KeyColumns {
		x.placed[num-1] = true
	}
	for _, k := range tb.Rel.PrimaryKey.Keys {
		x.placed[k.Column-1] = true
	}
	t.exchange = x
	return types.Text(""), nil
}

var errNoExchange = types.Errorf("55000", "the transaction has not begun an exchange of rows")

// exchangeRows implements helios.exchange_rows(rows). It accepts rows that other shards have read, and
// returns the next of its own rows that belong on other shards, or NULL once it has returned all.
func exchangeRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	x := t.exchange
	if x == nil {
		return types.Null, errNoExchange
	}
	for rest := a[0].AsBytes(); len(rest) > 0; {
		var r shardproto.StoredRow
		var err error
		if r, rest, err = shardproto.CutStoredRow(rest); err == nil {
			err = cmp.Or(x.decode(r.Value, x.placed), x.keep(r))
		}
		if err != nil {
			return types.Null, err
		}
	}
	if x.old == nil {
		return types.Null, nil
	}
	out, err := x.read(ctx)
	return types.Bytes(out), err
}

// read reads the next batch of old rows and computes their new slots. It keeps those that stay on this shard,
// and returns the others, encoded.
func (x *exchange) read(ctx context.Context) (out []byte, err error) {
	x.from.ctx = ctx
	x.old.Heed(ctx)
	var value []byte
	for size := 0; size < exchangeBytes; {
		if !x.old.Next() {
			err, x.old = x.old.Close(), nil
			return out, err
		}
		old := x.old.Row()
		if size += len(old.Key) + len(old.Value); !x.owns(tablecodec.UnitOfRowKey(old.Key)) { // a move has copied it
			continue
		}
		if err := x.decode(old.Value, x.kept); err != nil {
			return nil, err
		}
		unit, err := x.to.Placer.Row(x.row)
		if err != nil {
			return nil, err
		}
		value = types.AppendRow(value[:0], x.to.Types, x.row) // without the row id
		if r := (shardproto.StoredRow{Written: old.Written, Slot: unit.N, Value: value}); !x.owns(r.Slot) {
			if out == nil {
				out = make([]byte, 0, exchangeBytes)
			}
			out = r.Append(out)
		} else if err := x.keep(r); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (x *exchange) owns(slot uint32) bool { return int(slot) < len(x.owned) && x.owned[slot] }

// decode decodes the columns that need selects into x.row. The values point into value.
func (x *exchange) decode(value []byte, need []bool) error {
	stored, err := types.DecodeRow(x.row, value, x.to.Types, need)
	for i := stored; i < len(x.row); i++ {
		if need[i] {
			x.row[i] = x.to.Missing[i]
		}
	}
	return err
}

// keep adds the row that was decoded last to the sorter, under its new key.
func (x *exchange) keep(r shardproto.StoredRow) error {
	key := tablecodec.AppendRowKey(x.buf[:0], x.to.Rel, r.Slot, x.row)
	x.buf = append(binary.BigEndian.AppendUint64(key, uint64(r.Written)), r.Value...)
	return x.rows.Add(x.buf[:len(key)], x.buf[len(key):])
}

// endExchange implements helios.end_exchange(). It writes the rows that the shard has kept or received, with
// their index entries. It checks only the primary key, since the rows already satisfy all other constraints.
func endExchange(ctx context.Context, t *Tx, _ []types.Value) (_ types.Value, err error) {
	x := t.exchange
	if x == nil {
		return types.Null, errNoExchange
	}
	defer t.dropExchange()
	if x.old != nil {
		return types.Null, types.Errorf("55000", "the exchange has not read all rows of table %q", x.to.Rel.Name)
	}
	entries := make([]*extsort.Sorter, len(x.to.Indexes))
	for i := range entries {
		entries[i] = newSorter(t.e.Shard, len(entries))
		defer func() { err = errors.Join(err, entries[i].Close()) }()
	}
	if err := x.writeRows(ctx, t, entries); err != nil {
		return types.Null, err
	}
	for _, sorted := range entries {
		if err := putSorted(ctx, t, sorted, func(_, value []byte) ([]byte, hlc.Timestamp, error) { return value, 0, nil }); err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), nil
}

// writeRows writes the sorted rows, and adds their entries to the sorter of each index.
func (x *exchange) writeRows(ctx context.Context, t *Tx, sorters []*extsort.Sorter) error {
	s, tb := &source{e: t.e, t: t}, x.to
	var last []byte
	var entries []tablecodec.Entry
	return putSorted(ctx, t, x.rows, func(key, dated []byte) (value []byte, written hlc.Timestamp, err error) {
		value, slot := dated[8:], tablecodec.UnitOfRowKey(key)
		if last == nil || slot != tablecodec.UnitOfRowKey(last) {
			err = s.registerWrite(ctx, tb, tb.Unit(slot))
		}
		if err := cmp.Or(err, x.decode(value, x.kept)); err != nil {
			return nil, 0, err
		}
		if bytes.Equal(key, last) {
			return nil, 0, exec.DuplicateKey(tb.Rel, exec.PrimaryKey(tb.Rel), x.row)
		}
		last = append(last[:0], key...)
		for i, index := range tb.Indexes {
			entries, err = tb.AppendEntries(entries[:0], index, slot, x.row)
			for _, e := range entries {
				err = cmp.Or(err, sorters[i].Add(e.Key, e.Value))
			}
			if err != nil {
				return nil, 0, err
			}
		}
		return value, hlc.Timestamp(binary.BigEndian.Uint64(dated)), nil
	})
}

// putSorted writes the keys of a sorter into the transaction, in order. It calls stored with each key and its value
// in the sorter, to get the value and the write time to store.
func putSorted(ctx context.Context, t *Tx, sorted *extsort.Sorter, stored func(key, value []byte) ([]byte, hlc.Timestamp, error)) error {
	if sorted.Bytes() == 0 {
		return nil
	}
	if err := cmp.Or(t.admitWrite(), t.e.space.admit(t.tx.Bytes()+sorted.Bytes())); err != nil {
		return err
	}
	keys := 0
	return t.tx.PutSorted(sorted.Bytes(), func(put txn.PutFunc) error {
		return sorted.Each(func(key, value []byte) error {
			if keys++; keys%exchangeCheck == 0 && ctx.Err() != nil {
				return context.Cause(ctx)
			}
			value, written, err := stored(key, value)
			if err != nil {
				return err
			}
			return put(key, value, written)
		})
	})
}

// dropExchange frees what the transaction's exchange holds, if it has one.
func (t *Tx) dropExchange() {
	x := t.exchange
	if x == nil {
		return
	}
	t.exchange = nil
	if x.old != nil {
		_ = x.old.Close() // its rows are not needed
	}
	x.from.close()
	_ = x.rows.Close() // the next start removes a file that stays
}
