package shard

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A shard that is the whole cluster needs no global unique indexes (internal/sql/ddl/global.go). Before a second shard
// joins, their hidden tables are created empty. From then on routers maintain them, and the node's direct
// clients can no longer write the indexed tables. Each is then backfilled online (ddl_backfill.go), and
// finally put into use.

// createGlobalIndexes creates the hidden tables of the global unique indexes of all databases, unless they
// exist.
func (t *Tx) createGlobalIndexes(ctx context.Context) error {
	if err := t.lockCatalog(ctx); err != nil {
		return err
	}
	before := t.Catalog()
	if !before.OneShard() {
		return nil
	}
	change, err := ddl.SpreadKeys(before, ddl.Env{
		Protocol: t.e.o.protocol(), User: t.o.Info.User(), SearchPath: []string{"public"}, Bind: binder.Env{Functions: t.e.Functions(), Builtin: &builtin.Context{}},
	})
	if err != nil {
		return err
	}
	return t.alter(ctx, before, change)
}

// globalBackfill backfills one global unique index.
type globalBackfill struct {
	s     *source
	tb    *table // the indexed table
	index *exec.Index
	keys  *table

	summaries storage.Layout // of the indexed table, if those have the key
}

func (s *source) newGlobalBackfill(ctx context.Context, tb *table, x *catalog.Index) (*globalBackfill, error) {
	cat := s.e.Catalog()
	hidden, ok := cat.ByOID(x.Global)
	if !ok {
		return nil, errIndexDropped
	}
	keys, err := s.e.table(ctx, cat, hidden)
	if err != nil {
		return nil, err
	}
	index, err := exec.CompileIndex(ctx, tb.Rel, x, tablecodec.IndexEnv(cat, tb.Rel))
	return &globalBackfill{s, tb, index, keys, tb.SummariesForIndex(cat, x)}, err
}

// fill writes the global index entry of a row's newest version, unless the row's writer already has. free is
// false if another transaction has locked the row or its entry.
func (f *globalBackfill) fill(ctx context.Context, key []byte) (free bool, err error) {
	if cluster.IsBorder(tablecodec.UnitOfRowKey(key)) {
		return true, nil
	}
	row, free, err := f.s.tryLockRow(ctx, f.tb, key, f.summaries)
	if row == nil || err != nil {
		return free, err
	}
	entry, err := f.index.KeyRow(row, tablecodec.UnitOfRowKey(key))
	if entry == nil || err != nil {
		return err == nil, err
	}
	unit, err := f.s.place(ctx, f.keys, entry)
	if err != nil {
		return false, err
	}
	at := tablecodec.RowKey(f.keys.Rel, unit, entry)
	if err := f.s.t.tx.Lock(ctx, at, txn.Update, txn.Skip, 0); err != nil {
		return false, ignoreSkipped(err)
	}
	if _, exists, err := f.s.t.tx.Newest(at); err != nil || exists {
		return err == nil, err
	}
	return true, f.s.store(ctx, f.keys, unit, at, entry)
}

// checkWriteNeedsRouter returns 0A000 for a write to a table that has a global unique index or an online placement
// change in progress, because routers maintain both. It admits routers and, while this is the only shard, the
// sessions on which its standbys forward statements.
func (e *Engine) checkWriteNeedsRouter(info *session.Info, rel *catalog.Relation) error {
	if !hasGlobalIndex(rel) && rel.Placement.Shadow == 0 || info.Login == RouterRole && e.seesWholeCluster(info) {
		return nil
	}
	if rel.Placement.Shadow != 0 {
		return types.Errorf("0A000", "writing table %q is not possible here while its placement is being changed", rel.Name).
			WithHint("Connect to a router.")
	}
	return types.Errorf("0A000", "writing table %q is not possible here: it has a global unique index, which routers maintain", rel.Name).
		WithHint("Connect to a router.")
}
