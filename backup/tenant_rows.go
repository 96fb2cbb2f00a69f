package backup

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// tenantSource is a table or partition of the backup that may have rows of a tenant.
type tenantSource struct {
	rel    *catalog.Relation // at the restored point
	format *tableFormat
	key    *catalog.Column
	tenant types.Value

	row  types.Row // scratch space of has, as is need
	need []bool
}

// has reports whether a stored row belongs to the tenant.
func (s *tenantSource) has(stored []byte) (bool, error) {
	at := s.key.Num - 1
	if s.row == nil {
		s.row, s.need = make(types.Row, len(s.format.types)), make([]bool, len(s.format.types))
		s.need[at] = true
	}
	n, err := types.DecodeRow(s.row, stored, s.format.types, s.need)
	if err != nil {
		return false, fmt.Errorf("table %s: %w", s.format.name, err)
	}
	v := s.row[at]
	if int(at) >= n {
		v = s.format.missing[at]
	}
	if v.IsNull() {
		return false, nil
	}
	if s.key.Type.OID == types.BPCharOID {
		return strings.TrimRight(v.AsText(), " ") == strings.TrimRight(s.tenant.AsText(), " "), nil
	}
	return types.Compare(v, s.tenant) == 0, nil
}

// slotIn returns the slot that has the tenant's rows in the snapshot, unless they may be anywhere.
func (s *tenantSource) slotIn(old *catalog.Relation, slots int) (slot uint32, ok bool) {
	if old == nil || slots == 0 || old.Placement.Strategy != catalog.Hash || old.Placement.OneSlot ||
		!slices.Equal(old.Placement.KeyColumns, []int16{s.key.Num}) || !sameColumnValues(old, s.rel, s.key.Num) {
		return 0, false
	}
	placer, err := placement.For(old, slots)
	if err != nil {
		return 0, false
	}
	unit, ok := placer.Key([]types.Value{s.tenant})
	return unit.N, ok
}

// extract reads the archive again, now with the tenant's rows, and writes those that the point has to the file.
func (t *tenantRestore) extract(ctx context.Context) error {
	state, err := t.state.r.readState(ctx, t.state.at, t.reporter, t.filter())
	if err != nil {
		return err
	}
	defer state.close()
	t.begin("reading the tenant's rows", int64(len(t.tables)))
	out, offset := bufio.NewWriterSize(t.spool, 1<<20), int64(0)
	for _, table := range t.tables {
		table.offset = offset
		write := func(data []byte) error {
			table.bytes += int64(len(data))
			_, err := out.Write(data)
			return t.spoolError(err)
		}
		if err := table.extract(ctx, state, write); err != nil {
			return err
		}
		offset += table.bytes
		t.result.Tables, t.result.Rows = t.result.Tables+1, t.result.Rows+table.sum.Rows
		t.advance(1, table.sum.Rows)
	}
	return t.spoolError(out.Flush())
}

func (t *tenantRestore) spoolError(err error) error {
	if err != nil {
		return fmt.Errorf("cannot write a temporary file; set TMPDIR to a directory with more space: %w", err)
	}
	return nil
}

// filter leaves the rows of other tables and tenants out of a state.
func (t *tenantRestore) filter() rowFilter {
	sources := map[types.OID]*tenantSource{}
	for _, table := range t.tables {
		for _, s := range table.sources {
			sources[s.rel.OID] = s
		}
	}
	return func(rel *catalog.Relation, row []byte) rowUse {
		s := sources[rel.OID]
		switch {
		case s == nil && rel.Placement.Shadow == 0: // see folder.applyCatalog
			return ignoreRow
		case s == nil || len(row) == 0:
			return keepRow
		}
		if own, err := s.has(row); own || err != nil || !sameColumnValues(rel, s.rel, s.key.Num) {
			return keepRow
		}
		return hideRow // it may have been the tenant's before
	}
}

// extract passes the tenant's rows to write, as a binary COPY.
func (t *tenantTable) extract(ctx context.Context, state *state, write func([]byte) error) error {
	if err := write([]byte(copyHeader)); err != nil {
		return err
	}
	var tuple []byte
	for _, s := range t.sources {
		rows, row := state.table(s.rel.OID), make(types.Row, len(s.format.types))
		add := func(stored []byte) error {
			own, err := s.has(stored)
			if !own {
				return err
			}
			if tuple, err = s.format.appendTuple(tuple[:0], stored, row); err != nil {
				return err
			}
			t.sum.Add(xxhash.Sum64(tuple))
			return write(tuple)
		}
		slot, known := s.slotIn(rows.baseRel, state.slots)
		err := state.eachPiece(ctx, rows, func(p piece) error {
			p.chunks = slices.DeleteFunc(p.chunks, func(ref chunkRef) bool { return known && (slot < ref.firstUnit || slot > ref.lastUnit) })
			return state.eachRow(ctx, rows, p, add)
		})
		if err != nil {
			return err
		}
	}
	return write([]byte{0xff, 0xff})
}
