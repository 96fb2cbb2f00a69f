package vecindex

// A move between shards, a backfill and a change of list write backdated versions, which may arrive after newer
// versions or the deletion of their row. An index remembers the deletions after its floor, and looks up earlier
// ones in the store, so that a backdated version never revives a deleted row.

// versionReader looks up the stored versions of entries, like ListStore.Entry. An index without a ListStore
// uses its Entries, if they implement it.
type versionReader interface {
	Entry(key []byte, at uint64) (op Op, ok bool, err error)
}

// versions returns a reader of the stored entries as they are before the change, or nil if there is none.
func (c *change) versions() (versionReader, error) {
	if c.v.disk != nil {
		return c.v.disk, nil
	}
	if c.entries == nil && c.x.entries != nil {
		entries, err := c.x.entries()
		if err != nil {
			return nil, err
		}
		c.entries = entries
	}
	reader, _ := c.entries.(versionReader)
	return reader, nil
}

func (c *change) closeVersions() {
	if c.entries != nil {
		_ = c.entries.Close() // its reads have reported their errors
	}
}

// forgottenDeletion looks in the store for a deletion, already dropped from memory, that hides an op's backdated
// version. It returns a tombstone for that deletion, or nil if there is none. The index must have all live rows in
// memory, and no row with the op's key.
func (c *change) forgottenDeletion(op Op) (*row, error) {
	if op.Loaded || op.Erase || op.Time >= c.v.floor {
		return nil, nil
	}
	store, err := c.versions()
	if store == nil {
		return nil, err
	}
	e, ok, err := store.Entry(op.Key, c.v.floor)
	if err != nil || !ok || !e.Delete {
		return nil, err
	}
	return tombstone(op.Key, e.Time), nil
}

// skipSuperseded handles an op that is older than newest, the newest version of its row, without applying it. If
// the store already has the op's version, the op only changes that version's list, which the index may ignore.
// Otherwise the index lacks a version that older snapshots see, so the view's floor rises to newest's commit time.
func (c *change) skipSuperseded(op Op, newest *row) error {
	known := op.Time >= newest.first || c.v.disk != nil // rows from a ListStore do not know their first version
	if known && newest.created > c.v.floor {
		store, err := c.versions()
		if store != nil {
			var e Op
			e, known, err = store.Entry(op.Key, op.Time)
			known = known && e.Time == op.Time
		}
		if err != nil {
			return err
		}
	}
	if !known {
		c.v.floor = max(c.v.floor, newest.created)
	}
	return nil
}

// delete applies the deletion of a row; old may be nil or already deleted. The index remembers the key's
// latest deletion in any case, because an older version may still arrive.
func (c *change) delete(op Op, old *row) {
	latest, first := op.Time, op.Time
	if old != nil {
		before := old.deleted.Load()
		if c.markDeleted(old, op.Time); before == Never || before == op.Time {
			return
		}
		latest, first = max(before, op.Time), old.first
	}
	r := tombstone(op.Key, latest)
	r.first = first
	c.x.mu.rows[r.key], c.x.mu.deletedRows = r, append(c.x.mu.deletedRows, r)
}

// tombstone returns a placeholder for a key that was deleted at a time, and is in no list.
func tombstone(key []byte, at uint64) *row {
	r := &row{key: string(key), created: at, first: at, moved: true}
	r.deleted.Store(at)
	return r
}
