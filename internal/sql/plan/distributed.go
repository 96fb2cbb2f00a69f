package plan

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// Distribute turns a plan for one place into a plan for a router: the largest parts
// that shards can run become Gathers, the rest stays. The query itself is not changed.
func Distribute(q *Query) (*Query, error) { return distribute(context.Background(), q, nil) }

func distribute(ctx context.Context, q *Query, cat *catalog.Catalog) (_ *Query, err error) {
	out := *q
	out.distributed, out.memos, out.normal = nil, nil, nil
	o := optimizer.DistributeOptions{Normalized: q.normal, Statistics: cat, TypeNames: q.catalog, Spread: q.spread}
	if out.Root, out.Framed, err = optimizer.Distribute(ctx, q.Root, o); err != nil {
		return nil, err
	}
	out.direct, out.write = findDirect(&out), findPointWrite(&out)
	return &out, nil
}

// Distributed is Distribute, done once for each query that Bind gave and kept with it.
func (q *Query) Distributed() (*Query, error) { return q.DistributedContext(context.Background()) }

// DistributedContext is Distributed, and stops with SQLSTATE 57014 when ctx is done. Sessions share
// a query, so a failure is not kept.
func (q *Query) DistributedContext(ctx context.Context) (*Query, error) {
	return q.DistributedIn(ctx, nil)
}

// DistributedIn is DistributedContext. If the query was not planned for a router, its paths are chosen
// again with the statistics of cat, or with none if that is nil.
func (q *Query) DistributedIn(ctx context.Context, cat *catalog.Catalog) (*Query, error) {
	if q.distributed == nil { // a changed copy
		return distribute(ctx, q, cat)
	}
	if d := q.distributed.Load(); d != nil {
		return d, nil
	}
	d, err := distribute(ctx, q, cat)
	if err != nil {
		return nil, err
	}
	q.distributed.CompareAndSwap(nil, d)
	return q.distributed.Load(), nil
}
