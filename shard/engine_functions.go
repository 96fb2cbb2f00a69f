package shard

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// RouterFunction builds a SQL function in schema helios that only routers and superusers may call. name
// excludes the schema.
func RouterFunction(name string, ret types.OID, args []types.OID, f func(ctx context.Context, args []types.Value) (types.Value, error)) *builtin.Func {
	return function(name, ret, args, func(ctx context.Context, _ *conn, args []types.Value) (types.Value, error) { return f(ctx, args) })
}

func function(name string, ret types.OID, args []types.OID, f func(ctx context.Context, c *conn, args []types.Value) (types.Value, error)) *builtin.Func {
	return contextFunction(name, ret, args, func(ctx context.Context, l *lookup, args []types.Value) (types.Value, error) {
		return f(ctx, l.c, args)
	})
}

func contextFunction(name string, ret types.OID, args []types.OID, f func(ctx context.Context, l *lookup, args []types.Value) (types.Value, error)) *builtin.Func {
	return &builtin.Func{
		Name: "helios." + name, Args: args, Ret: ret, Strict: true, Volatility: 'v', Kind: 'f',
		Eval: func(b *builtin.Context, args []types.Value) (types.Value, error) {
			l, ok := session.EngineCatalog(b.Catalog).(*lookup)
			if !ok || !l.e.trusted(l.c.info) {
				return types.Null, types.Errorf("42501", "permission denied for function helios.%s", name)
			}
			ctx := b.Ctx
			if ctx == nil {
				ctx = l.e.ctx
			}
			return f(ctx, l, args)
		},
	}
}

// txFunction builds an internal SQL function that runs f in the caller's transaction, and fails without one.
func txFunction(name string, ret types.OID, args []types.OID, f func(context.Context, *Tx, []types.Value) (types.Value, error)) *builtin.Func {
	return function(name, ret, args, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
		t := c.tx()
		if t == nil {
			return types.Null, types.Errorf("25P01", "helios.%s needs a transaction", name)
		}
		v, err := f(ctx, t, a)
		if err != nil {
			return types.Null, sqlError(err)
		}
		return v, nil
	})
}

// primaryQuery builds an internal SQL function that only a serving primary answers, because the caller treats
// anything missing from the answer as absent. f must be safe to repeat.
func primaryQuery(name string, ret types.OID, args []types.OID, f func(ctx context.Context, c *conn, args []types.Value) (types.Value, error)) *builtin.Func {
	return contextFunction(name, ret, args, func(ctx context.Context, l *lookup, args []types.Value) (v types.Value, err error) {
		err = l.e.pipeline.AsPrimary(func() (err error) {
			v, err = f(ctx, l.c, args)
			return err
		})
		return v, err
	})
}

// ownFunctions returns all internal functions that routers and other shards call. They are plain SQL
// functions, so that an operator can call them too.
func (e *Engine) ownFunctions() []*builtin.Func {
	return slices.Concat(e.statementFunctions(), e.outcomeFunctions(), e.sequenceFunctions(), e.moveFunctions(), e.progressFunctions(), e.digestFunctions(), e.advisoryFunctions(), e.indexFunctions(), outdatedFunctions(), e.analyzeFunctions(), e.compareFunctions(), e.checkFunctions(), e.borderFunctions(), rosterFunctions(e), usageFunctions(e), transitionFunctions(e), historyFunctions(e), notificationFunctions(e), definitionFunctions(), repairFunctions(e))
}

// statementFunctions returns the SQL functions that accompany a router's statements: they set the statement
// context, and report snapshots, lock waits, and the catalog and map versions.
func (e *Engine) statementFunctions() []*builtin.Func {
	text, big := types.TextOID, types.Int8OID
	return []*builtin.Func{
		function("ctx", types.VoidOID, []types.OID{text}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			return types.Text(""), e.setContext(ctx, c, a[0].AsText())
		}),
		primaryQuery("visible", big, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			return types.Int(int64(e.Visible())), nil
		}),
		primaryQuery("snapshot", text, []types.OID{big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			view, err := e.View(ctx, hlc.Timestamp(max(0, a[0].AsInt())))
			return types.Text(view), err
		}),
		primaryQuery("lock_waits", text, []types.OID{text}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			e.StillRunning(strings.Fields(a[0].AsText()))
			return types.Text(e.LockWaits()), nil
		}),
		primaryQuery("wait_writers", types.VoidOID, []types.OID{types.OIDOID}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			return types.Text(""), e.WaitWriters(ctx, types.OID(a[0].AsInt()))
		}),
		function("read_definition", types.VoidOID, []types.OID{types.OIDOID}, func(_ context.Context, c *conn, a []types.Value) (types.Value, error) {
			if t := c.tx(); t != nil {
				t.last.reads.Key(relationRowKey(types.OID(a[0].AsInt())))
			}
			return types.Text(""), nil
		}),
		gateFunction(),
		eraseFunction(e.Shard),
		awaitSnapshotFunction(),
		function("hold_snapshot", types.VoidOID, []types.OID{text, big}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			e.HoldForRouter(a[0].AsText(), hlc.Timestamp(max(0, a[1].AsInt())))
			return types.Text(""), e.pipeline.Serving()
		}),
		function("catalog_version", big, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			return types.Int(int64(e.Catalog().Version())), nil
		}),
		function("catalog_changes", text, []types.OID{text}, e.catalogChanges),
		function("catalog_at", text, []types.OID{big}, e.catalogText),
		function("map_version", big, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			e.mu.Lock()
			defer e.mu.Unlock()
			return types.Int(int64(e.mu.adopted)), nil
		}),
		function("lock_catalog", types.VoidOID, nil, func(ctx context.Context, c *conn, _ []types.Value) (types.Value, error) {
			t := c.tx()
			if t == nil {
				return types.Null, types.Errorf("25P01", "helios.lock_catalog needs a transaction")
			}
			return types.Text(""), t.lockCatalog(ctx)
		}),
	}
}

// outcomeFunctions returns the SQL functions that look up, decide and forget the outcomes of distributed
// transactions, mainly for recovery.
func (e *Engine) outcomeFunctions() []*builtin.Func {
	text, big := types.TextOID, types.Int8OID
	return []*builtin.Func{
		function("outcome", text, []types.OID{text, big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			o, err := e.Outcome(ctx, a[0].AsText(), hlc.Timestamp(max(0, a[1].AsInt())))
			return types.Text(o.String()), err
		}),
		function("resolve", text, []types.OID{text}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			o, err := e.Decide(ctx, a[0].AsText())
			return types.Text(o.String()), err
		}),
		function("abandon", text, []types.OID{text}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			o, err := e.Abandon(ctx, a[0].AsText())
			return types.Text(o.String()), err
		}),
		function("session_outcome", text, []types.OID{big, big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			o, err := e.SessionOutcome(ctx, uint64(a[0].AsInt()), hlc.Timestamp(max(0, a[1].AsInt())))
			return types.Text(o.String()), err
		}),
		primaryQuery("session_rows", big, []types.OID{big, big}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			return types.Int(e.txns.SessionRows(uint64(a[0].AsInt()), hlc.Timestamp(max(0, a[1].AsInt())))), nil
		}),
		function("finish_prepared", text, []types.OID{text, types.BoolOID, types.OIDOID, types.OIDOID, text}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			participants, err := shardproto.ParseShards(a[4].AsText())
			if err != nil {
				return types.Null, err
			}
			gid, o, err := e.FinishOwn(ctx, Ending{
				Name: a[0].AsText(), Commit: a[1].AsBool(), Database: types.OID(a[2].AsInt()), Role: types.OID(a[3].AsInt()), Participants: participants,
			})
			return types.Text(shardproto.Finished{GID: gid, Outcome: o}.String()), err
		}),
		function("forget", types.VoidOID, []types.OID{text}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			e.Heard(strings.Split(a[0].AsText(), ","))
			return types.Text(""), e.pipeline.Serving()
		}),
	}
}

// sequenceFunctions returns the SQL functions with which routers allocate, return, set and read the values of
// sequences.
func (e *Engine) sequenceFunctions() []*builtin.Func {
	text, big, oid := types.TextOID, types.Int8OID, types.OIDOID
	return []*builtin.Func{
		function("sequence_block", text, []types.OID{oid, big, types.Int4OID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			if !e.seesWholeCluster(c.info) {
				return types.Null, errNeedsRouter("nextval")
			}
			first, n, step, err := e.SequenceBlock(ctx, types.OID(a[0].AsInt()), a[1].AsInt(), int(a[2].AsInt()))
			return types.Text(shardproto.Block{First: first, Count: n, Step: step}.String()), err
		}),
		function("sequence_set", types.VoidOID, []types.OID{oid, text, types.Int4OID}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			m, err := shardproto.ParseMark(a[1].AsText())
			if err = cmp.Or(err, checkCounter(e.Catalog(), types.OID(a[0].AsInt()))); err != nil {
				return types.Null, err
			}
			return types.Text(""), e.SetSequence(ctx, types.OID(a[0].AsInt()), m.Value, m.Called, int(a[2].AsInt()))
		}),
		primaryQuery("sequence_lease", big, []types.OID{oid, big, big, types.Int4OID}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			term := time.Duration(a[2].AsInt()) * time.Millisecond
			epoch, err := e.sequences.Lease(types.OID(a[0].AsInt()), uint32(a[1].AsInt()), term, int(a[3].AsInt()))
			return types.Int(epoch), err
		}),
		function("sequence_return", types.VoidOID, []types.OID{oid, big, big, types.Int4OID}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			return types.Text(""), e.ReturnSequence(ctx, types.OID(a[0].AsInt()), a[1].AsInt(), a[2].AsInt(), int(a[3].AsInt()))
		}),
		primaryQuery("sequence_state", text, []types.OID{oid, types.Int4OID}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			state, err := e.SequenceState(types.OID(a[0].AsInt()), int(a[1].AsInt()))
			return types.Text(state), cmp.Or(err, checkCounter(e.Catalog(), types.OID(a[0].AsInt())))
		}),
	}
}

// moveFunctions returns the SQL functions that run the steps of a move or a training on its source and target
// shards.
func (e *Engine) moveFunctions() []*builtin.Func {
	text, big, oid := types.TextOID, types.Int8OID, types.OIDOID
	return []*builtin.Func{
		function("strays", types.BoolOID, []types.OID{oid, types.Int4OID, types.VectorOID}, e.strays),
		function("set_placement", types.VoidOID, []types.OID{oid, text, types.Int4OID, types.ByteaOID, big}, e.setPlacement),
		function("seal", big, []types.OID{text, text, big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			if err != nil {
				return types.Null, err
			}
			epochs, err := parseEpochs(a[1].AsText())
			if err != nil {
				return types.Null, err
			}
			lsn, err := e.Seal(ctx, units, epochs, time.Duration(a[2].AsInt())*time.Millisecond)
			return types.Int(int64(lsn)), err
		}),
		function("reads_off", big, []types.OID{text, big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			if err != nil {
				return types.Null, err
			}
			ts, err := e.ReadsOff(ctx, units, time.Duration(a[1].AsInt())*time.Millisecond)
			return types.Int(int64(ts)), err
		}),
		function("owns", types.BoolOID, []types.OID{text}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			return types.Bool(err == nil && e.Owns(units)), err
		}),
		function("drop_units", types.VoidOID, []types.OID{text}, dropUnitsCall(e.Shard)),
		function("drop_units", types.VoidOID, []types.OID{text, types.Int8OID}, dropUnitsCall(e.Shard)),
	}
}

// sequences implements the sequence and size functions for one session, on a shard that is the whole cluster.
type sequences struct {
	e   *Engine
	cat *catalog.Catalog
	c   *conn
}

func (q *sequences) relation(seq types.OID) (*catalog.Relation, error) {
	rel, ok := q.cat.ByOID(seq)
	if !ok || rel.Sequence == nil {
		return nil, types.Errorf("42P01", "sequence with OID %d does not exist", seq)
	}
	return q.cat.NewestCounterOf(rel, q.e.Catalog()), nil
}

// Nextval implements nextval: it allocates the sequence's next value and remembers it for the session.
func (q *sequences) Nextval(seq types.OID) (int64, error) {
	if !q.e.seesWholeCluster(q.c.info) {
		return 0, errNeedsRouter("nextval")
	}
	rel, err := q.relation(seq)
	if err != nil {
		return 0, err
	}
	ctx := q.c.info.Context()
	first, err := q.cat.RegionOf(rel).Draw(rel, func() (int64, error) { return q.e.sequences.Next(ctx, rel) })
	if ctx.Err() != nil { // the value is skipped, which is harmless
		return 0, context.Cause(ctx)
	}
	if err != nil {
		return 0, err
	}
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	q.c.mu.current[seq], q.c.mu.last = first, seq
	return first, nil
}

// Currval implements currval: it returns the sequence's last value in this session.
func (q *sequences) Currval(seq types.OID) (int64, error) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	v, ok := q.c.mu.current[seq]
	if !ok {
		rel, _ := q.cat.ByOID(seq)
		name := strconv.Itoa(int(seq))
		if rel != nil {
			name = rel.Name
		}
		return 0, types.Errorf("55000", "currval of sequence %q is not yet defined in this session", name)
	}
	return v, nil
}

// Lastval implements lastval: it returns the session's last value of any sequence.
func (q *sequences) Lastval() (int64, error) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	if q.c.mu.last == 0 {
		return 0, types.Errorf("55000", "lastval is not yet defined in this session")
	}
	return q.c.mu.current[q.c.mu.last], nil
}

// Setval implements setval: the sequence continues after value or, if called is false, with value.
func (q *sequences) Setval(seq types.OID, value int64, called bool) error {
	rel, err := q.relation(seq)
	if err != nil {
		return err
	}
	if err := q.cat.MaySetSequence(seq); err != nil {
		return err
	}
	if value < rel.Sequence.Min || value > rel.Sequence.Max {
		return types.Errorf("22003", "setval: value %d is out of bounds for sequence %q (%d..%d)", value, rel.Name, rel.Sequence.Min, rel.Sequence.Max)
	}
	if err := q.e.SetSequence(q.c.info.Context(), rel.OID, value, called, 0); err != nil || !called {
		return err
	}
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	q.c.mu.current[seq] = value
	return nil
}

// StateOf returns a sequence's current value, and whether that value has been issued.
func (q *sequences) StateOf(seq types.OID) (value int64, called bool, err error) {
	if !q.e.seesWholeCluster(q.c.info) {
		return 0, false, errNeedsRouter("to read a sequence")
	}
	rel, err := q.relation(seq)
	if err != nil {
		return 0, false, err
	}
	state, err := q.e.SequenceState(rel.OID, 0)
	if err != nil || state == "" {
		return rel.Sequence.Start, false, err
	}
	m, err := shardproto.ParseMark(state)
	return m.Value, m.Called, err
}

// NextID returns a transaction ID, which comes from the same source as row IDs, or 0 if there is none.
func (q *sequences) NextID() int64 {
	id, _ := q.e.o.NextRowID(q.c.info.Context())
	return id
}

// errNeedsRouter returns the error (0A000) for an operation that needs a router because the cluster has several
// shards.
func errNeedsRouter(what string) *types.Error {
	return types.Errorf("0A000", "%s is not possible on one shard of several", what).
		WithHint("Connect to a router.")
}
