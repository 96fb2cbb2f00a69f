package shard

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// manyRows is the number of rows from which an INSERT takes the bulk path, which locks all keys first and
// then checks for duplicates in one pass.
var manyRows = threshold.Of("shard.manyRows", 64, 2, 16)

// insertMany is the bulk path of INSERT. It checks for duplicate keys in key order, but stores the rows and
// reports errors in the order given.
func (s *source) insertMany(ctx context.Context, t *table, rows []types.Row) (out []types.Row, err error) {
	if _, committed := s.e.Catalog().ByStorage(t.Rel.StorageID()); !committed && s.t.defines(t.Rel) { // nobody else can write there
		if err := coverTable(ctx, s.t, t.Rel); err != nil {
			return nil, err
		}
	}
	n := &newRows{rows: rows, units: make([]uint32, len(rows))}
	if _, hidden := t.Rel.RowID(); hidden {
		n.rows = make([]types.Row, len(rows))
		for i, row := range rows {
			if n.rows[i], err = s.e.fillHidden(ctx, t.Rel, row); err != nil {
				return nil, err
			}
		}
	}
	if err := s.placeMany(ctx, t, n); err != nil {
		return nil, err
	}
	if err := s.lockAndCheckMany(ctx, n); err != nil {
		return nil, err
	}
	for i, row := range n.rows {
		if n.exists != nil && n.exists[i] {
			return nil, s.duplicate([]byte(n.keys[i]), exec.DuplicateKey(t.Rel, exec.PrimaryKey(t.Rel), row))
		}
		if err := s.storeEntries(ctx, t, n.units[i], row, s.t.o.Info.Login == RouterRole); err != nil {
			return nil, err
		}
		if err := s.t.tx.PutNew(n.keys[i], n.encode(t, row)); err != nil {
			return nil, err
		}
		if s.events == nil && !s.movesRows() {
			continue
		}
		key := []byte(n.keys[i])
		if err := errors.Join(s.events.inserted(key), s.markMoved(t, key, arrival)); err != nil {
			return nil, err
		}
		s.events.nextRow()
	}
	return n.rows, nil
}

// newRows is a batch of rows being inserted, with the unit and key of each.
type newRows struct {
	rows   []types.Row
	units  []uint32
	keys   []string
	exists []bool // whether an existing row, or an earlier one in the batch, has the key; nil if none does
	buf    []byte // holds the encoded rows
	last   int    // length of the last encoded row
}

// encode returns a row's stored form. Many rows share one allocation.
func (n *newRows) encode(t *table, row types.Row) []byte {
	const piece = 16 << 10
	if likely := min(n.last+n.last/8, piece); cap(n.buf)-len(n.buf) < max(piece/8, likely) { // outgrowing a piece would copy it
		n.buf = make([]byte, 0, max(piece, 8*likely))
	}
	at := len(n.buf)
	n.buf = types.AppendRow(n.buf, t.Types, row)
	n.last = len(n.buf) - at
	return n.buf[at:len(n.buf):len(n.buf)]
}

// placeMany computes the unit and key of each new row.
func (s *source) placeMany(ctx context.Context, t *table, n *newRows) (err error) {
	var all []byte
	ends := make([]int, len(n.rows))
	for i, row := range n.rows {
		if n.units[i], err = s.place(ctx, t, row); err != nil {
			return err
		}
		all = tablecodec.AppendRowKey(all, t.Rel, n.units[i], row)
		ends[i] = len(all)
	}
	n.keys = make([]string, len(n.rows))
	text, from := string(all), 0
	for i, end := range ends {
		n.keys[i], from = text[from:end], end
	}
	return nil
}

// lockAndCheckMany locks the keys of new rows, and marks the duplicates in n.exists.
func (s *source) lockAndCheckMany(ctx context.Context, n *newRows) (err error) {
	order := make([]int, len(n.keys))
	for i := range order {
		order[i] = i
	}
	sorted := n.keys
	if !slices.IsSorted(sorted) {
		slices.SortStableFunc(order, func(a, b int) int { return strings.Compare(n.keys[a], n.keys[b]) })
		sorted = make([]string, len(order))
		for i, at := range order {
			sorted[i] = n.keys[at]
		}
	}
	if err := s.t.tx.LockNew(ctx, slices.Compact(slices.Clone(sorted))); err != nil {
		return err
	}
	there, err := s.t.tx.Exists()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, there.Close()) }()
	for i, key := range sorted {
		exists := i > 0 && sorted[i-1] == key
		if !exists {
			if exists, err = there.Row([]byte(key)); err != nil {
				return err
			}
		}
		if exists {
			if n.exists == nil {
				n.exists = make([]bool, len(order))
			}
			n.exists[order[i]] = true
		}
	}
	return nil
}
