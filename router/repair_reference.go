package router

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// References compares the copies of each reference table with that on the most complete shard and, with mend,
// makes them equal. Without a pending loss no shard is known to be more complete, so it lists a difference as
// a conflict and changes nothing. It implements repair.Shards.
func (x repairs) References(ctx context.Context, mend bool, pending []repair.Loss) (found []repair.Finding, err error) {
	isReference := func(rel *catalog.Relation) bool { return rel.Placement.Strategy == catalog.Reference }
	var shards []shardCatalog
	err = x.eachTable(isReference, func(rel *catalog.Relation) (err error) {
		f := repair.About(repair.References, x.p.r.Catalog(), rel, "")
		var copies referenceCopies
		err = x.retried(ctx, func() error {
			s, err := x.p.pinned(ctx, rel.Database)
			if err == nil && len(shards) != len(serving(s.m)) {
				shards, err = x.summaries(ctx, s.m, pending)
			}
			if err == nil {
				copies, err = readCopies(ctx, s, rel)
			} else {
				shards = nil
			}
			return err
		})
		if err != nil {
			return err
		}
		others := copies.differingFrom(shards[0].id)
		if f.Rows = copies.on(shards[0].id).Rows; len(others) > 0 { // the table may have got another placement since it was listed
			_, err = x.p.r.refreshCatalog(ctx)
			if now, ok := x.p.r.Catalog().ByOID(rel.OID); err != nil || !ok || !isReference(now) {
				return err
			}
			f.Result, f.Detail = repair.Planned, fmt.Sprintf("%s other rows than shard %d", shardsHave(others), shards[0].id)
		}
		switch {
		case len(others) > 0 && len(pending) == 0:
			name := sql.Name{rel.Schema, rel.Name}.String()
			f.Result, f.Inspect = repair.Conflict, "SELECT * FROM "+name
			f.Detail += fmt.Sprintf(", and no recorded loss says which are right (%s). Compare them on each primary, and choose by "+
				"helios repair --reference %s --from-shard N", copies, name)
		case len(others) > 0 && mend:
			f.Result = repair.Repaired
			f.Rows, err = x.copyReference(ctx, rel, shards[0], others)
		}
		if err == nil {
			found = append(found, f)
		}
		return err
	})
	return found, err
}

// CopyReference implements repair.Shards.
func (x repairs) CopyReference(ctx context.Context, rel *catalog.Relation, from cluster.ShardID) (int64, error) {
	if rel.Kind != catalog.KindTable || rel.Partitioned() || rel.Placement.Strategy != catalog.Reference {
		return 0, types.Errorf("42809", "%q is not a reference table", rel.Name)
	}
	m, err := x.p.r.clusterMap()
	if err != nil {
		return 0, err
	}
	shards, err := x.summaries(ctx, m, nil)
	if err != nil {
		return 0, clientError(err)
	}
	i := slices.IndexFunc(shards, func(s shardCatalog) bool { return s.id == from })
	if i < 0 {
		return 0, types.Errorf("22023", "shard %d does not serve in this cluster", from)
	}
	return x.copyReference(ctx, rel, shards[i], slices.DeleteFunc(slices.Clone(serving(m)), func(id cluster.ShardID) bool { return id == from }))
}

// referenceCopies has the row count and checksum of a reference table on each serving shard, in their order.
type referenceCopies []referenceCopy

type referenceCopy struct {
	shard cluster.ShardID
	exec.TableCheck
}

func readCopies(ctx context.Context, s *statement, rel *catalog.Relation) (referenceCopies, error) {
	copies, w := make(referenceCopies, len(serving(s.m))), s.newBatch()
	for i, id := range serving(s.m) {
		copies[i].shard = id
		addCheck(w, id, shardproto.CheckTable, nil, copies[i].Add, oidParam(rel.OID))
	}
	return copies, w.run(ctx, false)
}

// on returns a shard's copy, which is empty if the shard no longer serves.
func (c referenceCopies) on(shard cluster.ShardID) referenceCopy {
	if i := slices.IndexFunc(c, func(x referenceCopy) bool { return x.shard == shard }); i >= 0 {
		return c[i]
	}
	return referenceCopy{}
}

func (c referenceCopies) differingFrom(shard cluster.ShardID) (others []cluster.ShardID) {
	source := c.on(shard)
	for _, x := range c {
		if x.Rows != source.Rows || x.Sum != source.Sum {
			others = append(others, x.shard)
		}
	}
	return others
}

func (c referenceCopies) String() string {
	parts := make([]string, len(c))
	for i, x := range c {
		parts[i] = fmt.Sprintf("%d rows on shard %d", x.Rows, x.shard)
	}
	return strings.Join(parts, ", ")
}

// copyReference makes the copies of a reference table on others equal to that on source, and counts the
// rows that it changes. Writers of the table wait for one batch at a time.
func (x repairs) copyReference(ctx context.Context, rel *catalog.Relation, source shardCatalog, others []cluster.ShardID) (changed int64, err error) {
	for from, done := []byte(nil), false; !done; {
		var next []byte
		var n int64
		err := x.transaction(ctx, rel.Database, func(ctx context.Context, s *statement) error {
			if err := lockOnAll(ctx, s, remote.Statement{SQL: shardproto.LockTable, Params: []remote.Param{oidParam(rel.OID)}}); err != nil {
				return err
			}
			if err := x.checkNoNewLoss(ctx, source); err != nil {
				return err
			}
			list, err := (&walk{at: catalog.Cursor{Key: from}}).readOn(ctx, s, rel, []cluster.ShardID{source.id}, 0, walkRows, true)
			if err != nil {
				return err
			}
			if next, n, done = nil, 0, list[0].IsNull(); !done {
				next = list[0].AsBytes()
			}
			w := s.newBatch()
			for _, id := range others {
				params := []remote.Param{oidParam(rel.OID), bytesParam(from), bytesParam(next), param(rowListType, types.NewArray(types.ByteaOID, list[1:]))}
				w.add(id, remote.Statement{SQL: shardproto.ReplaceRows, Params: params, Result: remote.Binary}, nil, func(a answer) error {
					v, err := types.ParseBinary(types.T(types.Int8OID), a.rows[0][0])
					n += v.AsInt()
					return err
				})
			}
			return w.run(ctx, false)
		})
		if err != nil {
			return changed, err
		}
		from, changed = next, changed+n
	}
	return changed, nil
}

// checkNoNewLoss fails if source has lost commits since its summary, so that the next attempt chooses another
// source.
func (x repairs) checkNoNewLoss(ctx context.Context, source shardCatalog) error {
	text, err := x.p.r.queryValue(ctx, primaryOf(source.id), shardproto.SummarizeCatalog)
	if err != nil {
		return err
	}
	now, err := shardproto.ParseCatalogSummary(text)
	if err == nil && now.LostAt != source.LostAt {
		return types.Errorf("55000", "shard %d has lost commits during the repair", source.id)
	}
	return err
}
