package consensus

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/cluster"
)

// Replace stores a map that was rebuilt from the shards, whatever the store holds. It first deletes
// what belongs to an earlier history: reshard jobs, locks, and the counter of router incarnations,
// which restarts from the clock.
func (m Map) Replace(ctx context.Context, next *cluster.Map) error {
	if err := next.Validate(); err != nil {
		return err
	}
	for _, prefix := range []string{jobPrefix, movePrefix, lockPrefix, routersKey} {
		items, err := m.store.List(ctx, prefix)
		if err != nil {
			return err
		}
		for _, item := range items {
			if _, err := m.store.Swap(ctx, Write{key: item.Key, kind: remove, unconditional: true}); err != nil {
				return err
			}
		}
	}
	for {
		old, err := m.read(ctx)
		if err != nil && !errors.Is(err, ErrNoMap) {
			return err
		}
		if err := m.write(ctx, old, next); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}
