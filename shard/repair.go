package shard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// repairFunctions returns the SQL functions with which package repair mends this shard's catalog and
// reference tables, and restores its rows.
func repairFunctions(e *Engine) []*builtin.Func {
	text, raw := types.TextOID, types.ByteaOID
	return []*builtin.Func{
		primaryQuery("catalog_summary", text, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			summary, err := summarizeCatalog(e.Catalog())
			if lost := e.lostSpans(); len(lost) > 0 {
				summary.LostAfter, summary.LostAt = lost[len(lost)-1].After, lost[len(lost)-1].Floor
			}
			return types.Text(summary.String()), err
		}),
		txFunction("adopt_catalog", text, []types.OID{text, types.Int8OID}, adoptCatalog),
		txFunction("replace_rows", types.Int8OID, []types.OID{types.OIDOID, raw, raw, types.ArrayOf(raw)}, replaceRows),
		function("restore_rows", text, []types.OID{text, raw}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			var from shardproto.RestoredTable
			if err := json.Unmarshal([]byte(a[0].AsText()), &from); err != nil {
				return types.Null, types.Errorf("22023", "invalid description of restored rows: %w", err)
			}
			r := restoring{e: e, from: from}
			damage, err := r.run(ctx, a[1].AsBytes())
			if err != nil {
				return types.Null, sqlError(err)
			}
			return damageText(damage)
		}),
	}
}

func damageText(list []shardproto.Damage) (types.Value, error) {
	text, err := json.Marshal(list)
	return types.Text(string(text)), err
}

func summarizeCatalog(cat *catalog.Catalog) (shardproto.CatalogSummary, error) {
	summary := shardproto.CatalogSummary{Version: cat.Version()}
	rows, err := cat.Rows()
	for _, row := range rows {
		if row.Key[0] != catalog.StatisticsKey {
			summary.Digest += exec.SumRow(slices.Concat(row.Key, row.Value))
		}
	}
	return summary, err
}

// replaceRows implements helios.replace_rows(table, from, to, rows). It makes a range of a reference table's
// primary keys hold exactly the given rows, and returns how many rows it wrote or deleted. An empty to is the end
// of the table. The caller has locked the table. The old rows that it overwrites or deletes are saved in a
// savedRowsFile before it returns.
func replaceRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	s, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	if tb.Placer.Spread() {
		return types.Null, types.Errorf("42809", "%q is not a reference table", tb.Rel.Name)
	}
	wanted := map[string]types.Row{}
	for _, stored := range a[3].AsArray().Elems {
		row, err := tb.Decode(stored.AsBytes(), nil)
		if err != nil {
			return types.Null, err
		}
		wanted[string(tablecodec.RowKey(tb.Rel, 0, row))] = row
	}
	if err := cmp.Or(t.admitWrite(), s.registerWrite(ctx, tb, tb.Unit(0))); err != nil {
		return types.Null, err
	}
	unique, _ := t.e.clock.Next()
	saved := newSavedRowsFile(t.e.opts, tb.Rel.OID, tb.Rel, uint64(unique))
	changed, err := eraseUnwanted(ctx, t, tb, [2][]byte{a[1].AsBytes(), a[2].AsBytes()}, wanted, saved)
	if err = errors.Join(err, saved.close()); err != nil {
		return types.Null, err
	}
	for _, row := range wanted {
		if err := s.writeShadowRow(ctx, tb, row, false); err != nil {
			return types.Null, err
		}
	}
	return types.Int(changed + int64(len(wanted))), nil
}

// eraseUnwanted deletes the rows in a primary key range that wanted lacks, and returns their number. It removes
// from wanted the rows that are already stored unchanged. It adds to saved each row that it deletes, and each that
// differs from its counterpart in wanted.
func eraseUnwanted(ctx context.Context, t *Tx, tb *table, keys [2][]byte, wanted map[string]types.Row, saved *savedRowsFile) (erased int64, err error) {
	from, to := keys[0], keys[1]
	s, err := t.newestSource(ctx)
	if err != nil {
		return 0, err
	}
	defer s.r.close()
	prefix := tablecodec.UnitPrefix(tb.Rel.StorageID(), 0)
	end := tablecodec.PrefixEnd(prefix)
	if len(to) > 0 {
		end = slices.Concat(prefix, to)
	}
	it := s.view().Scan(slices.Concat(prefix, from), end, false)
	defer it.Close()
	for it.Next() {
		key := slices.Clone(it.Row().Key)
		have, err := tb.Decode(it.Row().Value, nil)
		if err != nil {
			return 0, err
		}
		want, kept := wanted[string(key)]
		if kept && bytes.Equal(tb.Encode(have), tb.Encode(want)) {
			delete(wanted, string(key))
			continue
		}
		if err := saved.add(have); err != nil {
			return 0, err
		}
		if kept {
			continue
		}
		if err := t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
			return 0, err
		}
		if err := s.erase(tb, key); err != nil {
			return 0, err
		}
		erased++
	}
	return erased, it.Err()
}
