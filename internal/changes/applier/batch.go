package applier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// batch holds changes that are not written yet.
type batch struct {
	changes []change // in the source's order
	targets []*target
	tables  map[*target][]int // positions in changes
	bytes   int
}

func (b *batch) add(t *target, c change, bytes int) {
	if b.tables == nil {
		b.tables = map[*target][]int{}
	}
	if b.tables[t] == nil {
		b.targets = append(b.targets, t)
	}
	b.tables[t] = append(b.tables[t], len(b.changes))
	b.changes, b.bytes = append(b.changes, c), b.bytes+bytes
}

func (b *batch) has(table pgclient.Name) bool {
	return slices.ContainsFunc(b.targets, func(t *target) bool { return t.table.Name == table })
}

// errNoRow reports an update or delete that did not find its row.
var errNoRow = errors.New("row not found")

// write applies and empties the batch, and returns the changes that found no row.
//
// It first writes each table's net changes in sets. That loses their order, which can violate a
// unique index, so after any failure it applies them one by one, which also finds the change at
// fault. Triggers must see every change, so their tables take the second way at once.
func (b *batch) write(ctx context.Context, conn *pgclient.Conn) (missed []change, err error) {
	defer func() {
		clear(b.changes)
		*b = batch{changes: b.changes[:0]}
	}()
	if len(b.changes) > 1 && !slices.ContainsFunc(b.targets, func(t *target) bool { return t.table.Triggers }) {
		if err := conn.Attempt(ctx, func() error { return b.writeSets(ctx, conn) }); err == nil || pgclient.Transient(err) {
			return nil, err
		}
	}
	for _, c := range b.changes {
		switch err := (writer{c.target, conn}).one(ctx, c); {
		case errors.Is(err, errNoRow):
			missed = append(missed, c)
		case pgclient.Transient(err):
			return nil, err
		case err != nil:
			return nil, &Error{c.lsn, fmt.Errorf("%s: %w", c, err)}
		}
	}
	return missed, nil
}

func (b *batch) writeSets(ctx context.Context, conn *pgclient.Conn) (err error) {
	for _, t := range b.targets {
		for rest := b.tables[t]; len(rest) > 0 && err == nil; {
			if net, n := b.net(t, rest); n > 1 {
				err, rest = writer{t, conn}.sets(ctx, net), rest[n:]
			} else {
				err, rest = writer{t, conn}.one(ctx, b.changes[rest[0]]), rest[1:]
			}
		}
	}
	return err
}

// netChange is the effect of successive changes of one key. Fields that do not apply are nil.
type netChange struct{ deleted, updated, inserted row }

// absorb adds a later change, unless it contradicts the earlier ones.
func (n *netChange) absorb(c change) bool {
	switch {
	case c.before == nil && (n.inserted != nil || n.updated != nil), c.before != nil && n.deleted != nil && n.inserted == nil:
		return false
	case c.before == nil:
		n.inserted = c.after
	case c.after == nil && n.inserted != nil:
		n.inserted = nil
	case c.after == nil:
		n.deleted, n.updated = c.before, nil
	case n.inserted != nil:
		n.inserted = c.after.over(n.inserted)
	case n.updated != nil:
		n.updated = c.after.over(n.updated)
	default:
		n.updated = c.after
	}
	return true
}

// net folds the first n of a table's changes into one for each key. It stops before an update of the key, and
// in a table without a unique key before anything but an insert.
func (b *batch) net(t *target, positions []int) (net []netChange, n int) {
	index := map[string]int{}
	var key []byte
	for n, at := range positions {
		c := b.changes[at]
		if c.before != nil && (!t.unique || c.after != nil && slices.ContainsFunc(t.key, c.alters)) {
			return net, n
		}
		if !t.unique {
			net = append(net, netChange{inserted: c.after})
			continue
		}
		key = key[:0]
		for _, k := range t.key {
			key = append(append(key, c.keyed()[k].Data...), 0)
		}
		i, seen := index[string(key)]
		if !seen {
			i, net = len(net), append(net, netChange{})
			index[string(key)] = i
		}
		if !net[i].absorb(c) {
			return net, n
		}
	}
	return net, len(positions)
}

// alters reports whether an update changes a column of the key.
func (c change) alters(k int) bool {
	return c.before[k].DataType != c.after[k].DataType || !bytes.Equal(c.before[k].Data, c.after[k].Data)
}
