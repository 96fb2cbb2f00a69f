package shard

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/record"
	"github.com/heliosdb/helios/internal/tablecodec"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/wal"
)

// Tail follows the log for what it does to moving units, from when it is made: a copy that is
// begun afterwards, and then takes what the Tail gives, holds what this shard holds. It has to
// be there first, as a copy leaves out what is prepared and not decided. It is used by one
// goroutine.
type Tail struct {
	s        *Shard
	moving   map[placement.Unit]bool
	from     wal.LSN
	prepared map[string][]storage.Version // by gid, commit time still to come
}

// NewTail begins to follow units.
func NewTail(s *Shard, units []placement.Unit) (*Tail, error) {
	t := &Tail{s: s, moving: map[placement.Unit]bool{}, prepared: map[string][]storage.Version{}}
	for _, u := range units {
		t.moving[u] = true
	}
	state, err := s.store().Freeze()
	if err != nil {
		return nil, err
	}
	t.from = state.At().LSN
	err = state.Intents(t.inside, func(in storage.Intent) {
		t.prepared[in.GID] = append(t.prepared[in.GID], in.At(0))
	})
	return t, errors.Join(err, state.Close())
}

// Run calls emit with where the Tail begins, and after every applied record with its end and
// the versions it made in the moving units, none of them perhaps, until ctx ends or emit fails.
// While emit waits nothing more is read.
func (t *Tail) Run(ctx context.Context, emit func(end uint64, versions []storage.Version) error) error {
	r, err := t.s.log.ReadFrom(t.from)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := emit(uint64(t.from), nil); err != nil {
		return err
	}
	for {
		rec, err := r.Next(ctx)
		if err != nil {
			return err
		}
		if err := t.s.waitApplied(ctx, rec.End()); err != nil {
			return err
		}
		versions, err := t.read(rec)
		if err != nil {
			return err
		}
		if err := emit(uint64(rec.End()), versions); err != nil {
			return err
		}
	}
}

func (t *Tail) inside(key []byte) bool {
	if len(key) < 9 || key[0] != tablecodec.RowTag {
		return false
	}
	n := tablecodec.UnitOfRowKey(key)
	return t.moving[placement.Unit{N: n}] && !t.s.ownSpace(key) || t.moving[placement.Unit{Space: uint32(tablecodec.TableOfRowKey(key)), N: n}]
}

// ownSpace tells whether a row's unit is one of its table's own, not a slot.
func (s *Shard) ownSpace(key []byte) bool {
	rel, ok := s.Catalog().ByOID(tablecodec.TableOfRowKey(key))
	return ok && (rel.Placement.Strategy == "range" || rel.Placement.Strategy == "geo" || rel.Placement.Strategy == "vector" || rel.Placement.Strategy == "reference")
}

func (t *Tail) read(rec wal.Record) ([]storage.Version, error) {
	txn, err := record.Decode(rec)
	if err != nil {
		return nil, err
	}
	ts := hlc.Timestamp(rec.Time)
	switch rec.Type {
	case wal.TypeTxn, wal.TypeIngest, wal.TypeDecision:
		return t.changed(txn.Batch, ts), nil
	case wal.TypePrepare:
		t.prepared[txn.GID] = t.changed(txn.Batch, 0)
	case wal.TypeResolve:
		return t.resolved(txn.GID, ts), nil
	}
	return nil, nil
}

// resolved gives the versions of a prepared transaction; none when it was aborted.
func (t *Tail) resolved(gid string, ts hlc.Timestamp) []storage.Version {
	versions := t.prepared[gid]
	delete(t.prepared, gid)
	if ts == 0 {
		return nil
	}
	for i := range versions {
		versions[i].Time = ts
		if versions[i].WriteTime == 0 {
			versions[i].WriteTime = ts
		}
	}
	return versions
}

func (t *Tail) changed(b *storage.Batch, ts hlc.Timestamp) []storage.Version {
	var out []storage.Version
	for op := range b.Ops() {
		v := storage.Version{Key: op.Key, Value: op.Value, Time: ts, WriteTime: ts, Tombstone: op.Tombstone}
		switch op.Kind {
		case storage.OpPut, storage.OpDelete:
		case storage.OpPutMoved, storage.OpDeleteMoved:
			v.WriteTime = op.WriteTime
		case storage.OpVersion:
			v.Time, v.WriteTime = op.Time, max(op.WriteTime, 0)
			if v.WriteTime == 0 {
				v.WriteTime = v.Time
			}
		default:
			continue
		}
		if t.inside(op.Key) {
			out = append(out, v)
		}
	}
	return out
}
