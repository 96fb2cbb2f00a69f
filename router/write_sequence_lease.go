package router

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

// blockLease is the router's right to hand out the values of its block without asking the sequence's shard. A setval
// through another router waits until it has expired, and the next renewal then drops the block.
type blockLease struct {
	epoch  string // in which the block was reserved
	expiry time.Time
}

func (l *blockLease) valid() bool { return time.Now().Before(l.expiry) }

// renew takes a lease for a term, which may be 0, and reports whether the sequence has been set since the last one.
func (l *blockLease) renew(ctx context.Context, r *Router, seq types.OID, term time.Duration) (set bool, err error) {
	asked, holder := time.Now(), strconv.FormatUint(uint64(r.o.Incarnation), 10)
	epoch, err := r.querySequence(ctx, seq, shardproto.SequenceLease, holder, strconv.FormatInt(term.Milliseconds(), 10))
	if err != nil {
		l.expiry = time.Time{}
		return false, err
	}
	set = epoch != l.epoch
	l.epoch, l.expiry = epoch, asked.Add(term)
	return set, nil
}

// endLease ends the router's lease on the block of a sequence, so that its own setval does not wait for that.
func endLease(ctx context.Context, r *Router, seq types.OID) error {
	b, err := r.lockBlock(ctx, seq)
	if err != nil {
		return err
	}
	defer b.leave()
	if !b.lease.valid() {
		return nil
	}
	set, err := b.lease.renew(ctx, r, seq, 0)
	if set {
		b.left = 0
	}
	return err
}

// lockCurrentBlock is lockBlock for a caller that draws from the given primary, or returns errNewIssuer. It empties a
// block that another primary has issued, or that a setval has outdated.
func lockCurrentBlock(ctx context.Context, r *Router, seq types.OID, from blockIssuer) (*sequenceBlock, error) {
	if err := r.o.Repairs.AwaitSequences(ctx, r.o.Map()); err != nil {
		return nil, err
	}
	b, err := r.lockBlock(ctx, seq)
	if err != nil {
		return nil, err
	}
	if now, err := r.issuer(seq); err != nil || now != from { // the caller must first await the new term's repair
		b.leave()
		return nil, cmp.Or(err, errNewIssuer)
	}
	set := false
	if _, committed := r.Catalog().Counter(seq); committed && (!b.lease.valid() || b.from != from) {
		if set, err = b.lease.renew(ctx, r, seq, shardproto.SequenceLeaseTerm); err != nil {
			b.leave()
			return nil, err
		}
	}
	if set || !b.fresh && b.from != from {
		b.left = 0
	}
	return b, nil
}
