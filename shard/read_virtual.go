package shard

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// catalogRowsOID is the OID of helios.catalog_rows, the shard's only virtual relation of its own.
const catalogRowsOID = 16400

// preparedXactsOID is the OID of pg_catalog.pg_prepared_xacts.
const preparedXactsOID = 12090

// LocksOID is the OID of pg_catalog.pg_locks.
const LocksOID = 12073

// ownRelations returns the shard's own virtual relations: only helios.catalog_rows, from which a router loads
// the catalog.
var ownRelations = sync.OnceValue(func() []*catalog.Relation {
	return []*catalog.Relation{{
		OID: catalogRowsOID, Schema: "helios", Name: "catalog_rows", Kind: catalog.KindTable, Virtual: true,
		Owner: catalog.SuperuserOID,
		Columns: []catalog.Column{
			{Num: 1, Name: "key", Type: types.T(types.ByteaOID)},
			{Num: 2, Name: "value", Type: types.T(types.ByteaOID)},
		},
	}}
})

// virtual scans a virtual relation, whose rows are computed and not stored.
func (e *Engine) virtual(ctx context.Context, t *Tx, n *ir.Scan, params []types.Value, filter func(types.Row) (bool, error)) (exec.Rows, error) {
	rows, err := e.virtualRows(ctx, t, n, params)
	if err != nil {
		return nil, err
	}
	var out []types.Row
	for _, row := range rows {
		shown := make(types.Row, len(n.Attrs))
		for i, a := range n.Attrs {
			switch a {
			case ir.AttrTableOID:
				shown[i] = types.Int(int64(n.Rel.OID))
			case ir.AttrSlot:
				shown[i] = types.Int(0)
			default:
				shown[i] = row[a]
			}
		}
		pass, err := filter(shown)
		if err != nil {
			return nil, err
		}
		if pass {
			out = append(out, shown)
		}
	}
	return exec.SliceRows(out), nil
}

func (e *Engine) virtualRows(ctx context.Context, t *Tx, n *ir.Scan, params []types.Value) ([]types.Row, error) {
	rel := n.Rel
	if rel.OID == catalogRowsOID {
		if !e.trusted(t.o.Info) {
			return nil, types.Errorf("42501", "permission denied for table catalog_rows")
		}
		return e.catalogRows()
	}
	if e.o.Views != nil {
		if rows, ok, err := e.o.Views(ctx, t.o.Info, rel); ok || err != nil {
			return rows, err
		}
	}
	switch rel.OID {
	case preparedXactsOID:
		return e.preparedRows(t)
	case LocksOID:
		return session.LockRows(t.Catalog().Database().OID, [][]session.Lock{e.lockList(), t.o.Info.TableLocks(t.o.Info.Context())}), nil
	}
	return e.view(t.o.Info.Catalog(t.Catalog())).RowsFor(n, params, t.o.Info)
}

// catalogRows returns the stored rows of the newest catalog, for helios.catalog_rows.
func (e *Engine) catalogRows() ([]types.Row, error) {
	stored, err := e.storedCatalog(e.store().Visible())
	var out []types.Row
	for _, x := range stored.Rows {
		out = append(out, types.Row{types.Bytes(x.Key), types.Bytes(x.Value)})
	}
	return out, err
}

// storedCatalog reads the catalog at a timestamp, as far as the log is applied.
func (e *Engine) storedCatalog(at hlc.Timestamp) (catalog.Stored, error) {
	sn := e.store().Snapshot(min(at, e.store().Visible()), skipIntents)
	defer sn.Close()
	mark, _, err := sn.Get(catalogcache.MarkKey)
	if err != nil {
		return catalog.Stored{}, sqlError(err)
	}
	out := catalog.Stored{Version: uint64(mark.Time)}
	it := sn.Scan([]byte{tablecodec.CatalogTag}, []byte{tablecodec.CatalogTag + 1}, false)
	defer it.Close()
	for it.Next() {
		v := it.Version()
		out.Rows = append(out.Rows, catalog.Change{Key: slices.Clone(v.Key[1:]), Value: slices.Clone(v.Value)})
	}
	return out, sqlError(it.Err())
}

// catalogText implements helios.catalog_at(timestamp). It returns the catalog that a snapshot sees, as JSON.
func (e *Engine) catalogText(_ context.Context, _ *conn, args []types.Value) (types.Value, error) {
	stored, err := e.storedCatalog(hlc.Timestamp(max(0, args[0].AsInt())))
	if err != nil {
		return types.Null, err
	}
	text, err := json.Marshal(stored)
	return types.Text(string(text)), err
}

// preparedRows returns the rows of pg_prepared_xacts: the transactions prepared here that, as far as this
// shard knows, are undecided. Those of clients appear under their own names. Those of routers have no
// transaction number, and belong to the routers' role.
func (e *Engine) preparedRows(t *Tx) ([]types.Row, error) {
	cat := t.Catalog()
	var out []types.Row
	for _, p := range e.txns.Undecided() {
		at := types.FromTime(p.At.Time())
		gid, err := twophase.ParseGID(p.GID)
		if err != nil || !gid.Own() {
			out = append(out, types.Row{types.Int(0), types.Text(p.GID), at, types.Text(RouterRole), types.Text(cat.Database().Name)})
			continue
		}
		row := types.Row{types.Int(int64(uint32(gid.Seq))), types.Text(gid.Name), at, types.Null, types.Null}
		if role, ok := cat.RoleByOID(types.OID(gid.Role)); ok {
			row[3] = types.Text(role.Name)
		}
		if database, ok := cat.DatabaseByOID(types.OID(gid.Database)); ok {
			row[4] = types.Text(database.Name)
		}
		out = append(out, row)
	}
	return out, nil
}
