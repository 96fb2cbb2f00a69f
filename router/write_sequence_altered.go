package router

import (
	"context"
	"strconv"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// alteredSequence is a sequence that the running transaction has altered. Its shard counts by the committed definition,
// by which other sessions go on drawing.
type alteredSequence struct {
	r         *Router
	own       *catalog.Relation
	committed *catalog.Sequence
	from      blockIssuer
}

// next returns the next value by the transaction's definition. draw returns one by the committed definition.
func (a alteredSequence) next(ctx context.Context, draw func() (int64, error)) (v int64, err error) {
	q := a.own.Sequence
	if q.Increment == a.committed.Increment {
		v, err = draw()
	} else {
		v, err = a.step(ctx)
	}
	switch {
	case err != nil || v >= q.Min && v <= q.Max:
		return v, err
	case q.Cycle:
		return 0, a.unsupported()
	}
	return 0, types.Errorf("2200H", "nextval: reached the end of sequence \"%s\"", a.own.Name)
}

// step reserves enough values to cover one increment, so that nobody else has the result, and returns those beyond it.
func (a alteredSequence) step(ctx context.Context) (int64, error) {
	seq, step, old := a.own.OID, a.own.Sequence.Increment, a.committed.Increment
	if step < 0 != (old < 0) {
		return 0, a.unsupported()
	}
	b, err := lockCurrentBlock(ctx, a.r, seq, a.from)
	if err != nil {
		return 0, err
	}
	defer b.leave()
	if b.left > 0 {
		if err := a.r.giveBack(ctx, seq, b); err != nil {
			return 0, err
		}
	}
	state, err := a.r.querySequence(ctx, seq, shardproto.SequenceState)
	if err != nil {
		return 0, err
	}
	mark, _ := shardproto.ParseMark(state) // "" for a sequence that was never used
	count := step / old
	if step%old != 0 {
		count++
	}
	answer, err := a.r.querySequence(ctx, seq, shardproto.SequenceBlock, strconv.FormatInt(count, 10))
	if err != nil {
		return 0, err
	}
	if now, err := a.r.issuer(seq); err == nil && now != a.from { // the new primary may not know of the block
		return 0, errNewIssuer
	}
	block, ok := shardproto.ParseBlock(answer)
	if !ok || block.Count < count || block.Step != old || mark.Called && block.First < mark.Value != (old < 0) { // it ends or cycles
		return 0, a.unsupported()
	}
	v, end := block.First-old+step, block.First+(block.Count-1)*old
	if !mark.Called {
		v = block.First
	}
	_, err = a.r.querySequence(ctx, seq, shardproto.SequenceReturn, strconv.FormatInt(end, 10), strconv.FormatInt(v, 10))
	return v, err
}

func (a alteredSequence) unsupported() error {
	return types.Errorf("0A000", "sequence %q cannot turn or cycle in the transaction that has altered it", a.own.Name).
		WithHint("Commit the ALTER SEQUENCE first, or add RESTART to it.")
}
