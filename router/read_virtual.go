package router

import (
	"context"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Scan reads a virtual relation, such as one of pg_catalog, on the router. Stored tables are read through
// Gather.
func (s *statement) Scan(ctx context.Context, env *exec.Env, n *ir.Scan) (exec.Rows, error) {
	if !n.Rel.Virtual {
		return nil, types.Errorf("XX000", "a router was asked to scan %q", n.Rel.Name)
	}
	filter, err := exec.CompileFilter(ctx, n.Filter, env)
	if err != nil {
		return nil, err
	}
	rows, err := s.virtualRows(ctx, n, env.Params)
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
				shown[i] = types.Null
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

func (s *statement) virtualRows(ctx context.Context, n *ir.Scan, params []types.Value) ([]types.Row, error) {
	rel, info := n.Rel, s.t.o.Info
	if s.r.o.Virtual != nil {
		if rows, ok, err := s.r.o.Virtual(ctx, info, rel); ok || err != nil {
			return rows, err
		}
	}
	if rel.Schema == "pg_catalog" && rel.Name == "pg_prepared_xacts" {
		return s.r.preparedRows(ctx, s.m)
	}
	if rel.Schema == "pg_catalog" && rel.Name == "pg_locks" {
		locks, err := s.r.Locks(ctx)
		if err != nil && ctx.Err() == nil {
			info.Notice(&types.Error{Code: "01000", Severity: "WARNING", Message: "the locks of a shard that does not answer are left out"})
			err = nil
		}
		return session.LockRows(s.t.Catalog().Database().OID, append(locks, info.TableLocks(ctx))), err
	}
	return s.r.viewOf(info.Catalog(s.t.Catalog())).RowsFor(n, params, info)
}

// Scans returns each relation's scan and row counts, summed over all shards. A statement that asks several
// shards may count as one scan on each of them.
func (r *Router) Scans(ctx context.Context) (map[types.OID]catalog.ScanCount, error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	out := map[types.OID]catalog.ScanCount{}
	for _, id := range serving(m) {
		text, err := r.queryValue(ctx, endpoint{shard: id, anyNode: true}, shardproto.Scans)
		if err != nil {
			return nil, clientError(err)
		}
		for line := range strings.Lines(text) {
			n, err := shardproto.ParseScanCount(line)
			if err != nil {
				return nil, types.Errorf("XX000", "a shard gave %q as a count of scans: %w", line, err)
			}
			all := out[n.Relation]
			out[n.Relation] = catalog.ScanCount{Scans: all.Scans + n.Scans, Rows: all.Rows + n.Rows}
		}
	}
	return out, nil
}
