package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// worker loads batches over one connection.
type worker struct {
	*load
	conn *pgclient.Conn // nil until it is needed

	// The current batch.
	data    []byte     // its valid rows in COPY's format
	starts  []int      // of each row in data, and of the end
	records []int      // of each row in the batch
	groups  []rowGroup // of each record of the batch
	doubt   Result     // what it did in an attempt whose commit may have succeeded
}

func (w *worker) run(ctx context.Context, batches <-chan *batch) error {
	defer w.disconnect()
	for b := range batches {
		w.data = slices.Grow(w.data[:0], batchBytesMax+batchBytesMax/8) // growing by append would copy it five times
		bad, err := w.encode(b)
		if err != nil {
			return err
		}
		if b.after != nil {
			select {
			case <-b.after:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		result, err := w.persist(ctx, b, bad)
		if err != nil {
			return err
		}
		if b.loaded != nil {
			close(b.loaded)
		}
		w.count(result, b.bytes)
		for _, record := range b.records {
			record.Release()
		}
	}
	return nil
}

func (w *worker) disconnect() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// encode converts a batch, and returns the rows that do not fit the table's types.
func (w *worker) encode(b *batch) (bad []badRow, err error) {
	w.data, w.starts, w.records, w.doubt = w.data[:0], append(w.starts[:0], 0), w.records[:0], Result{}
	for _, i := range w.order(b) {
		record, column := b.records[i], ""
		if w.data, column, err = b.appendRow(w.data, record); err == nil {
			w.starts, w.records = append(w.starts, len(w.data)), append(w.records, i)
			continue
		} else if isAmbiguity(err) {
			return nil, fmt.Errorf("%s: %w", b.source.where(record.Line, column), err)
		}
		if bad = append(bad, newBadRow(b, i, column, err)); w.rejects == nil {
			return nil, w.reject(b, bad)
		}
	}
	return bad, nil
}

// rowGroup identifies the records of a batch that the same statements can load.
type rowGroup struct {
	round int // how many earlier records of the batch have the same key
	shape shape
}

// order sets the groups of a batch's records, and returns their numbers in the order in which they are loaded. Each
// run of one group takes statements of its own, so it brings equal groups together unless rows depend on earlier
// ones. The records of one key keep their order.
func (w *worker) order(b *batch) []int {
	numbers := make([]int, len(b.records))
	first, rounds := map[shape]int{}, map[string]int{}
	w.groups = w.groups[:0]
	for i, record := range b.records {
		g := rowGroup{shape: b.shapeOf(record)}
		if _, seen := first[g.shape]; !seen {
			first[g.shape] = i
		}
		if key := b.keyOf(record); key != "" {
			g.round = rounds[key]
			rounds[key]++
		}
		numbers[i], w.groups = i, append(w.groups, g)
	}
	if b.merge != nil && !w.table.selfReference {
		slices.SortStableFunc(numbers, func(i, j int) int {
			x, y := w.groups[i], w.groups[j]
			return cmp.Or(x.round-y.round, first[x.shape]-first[y.shape])
		})
	}
	return numbers
}

// rowFault reports whether the server has refused a row for its values: by a type, a constraint, a size
// limit or a trigger. A key that two rows update counts too, since the halves of such a batch succeed.
func rowFault(err error) bool { return pgclient.HasCode(err, "21000", "22", "23", "54000", "P0") }

// persist loads a batch, and tries again after failures that pass, such as a failover.
func (w *worker) persist(ctx context.Context, b *batch, bad []badRow) (Result, error) {
	var failing time.Time
	careful, alone := false, false
	for backoff := retry.NewBackoff(50*time.Millisecond, 5*time.Second); ; {
		result, err := w.attempt(ctx, b, bad, careful, alone)
		if err == nil {
			return result, nil
		}
		passes := pgclient.Transient(err) && !pgclient.HasCode(err, "53100", "57014", "25006") || w.conn != nil && w.conn.IsClosed()
		w.disconnect() // which rolls back
		if failing.IsZero() {
			failing = time.Now()
		}
		switch {
		case ctx.Err() != nil:
			return Result{}, ctx.Err()
		case rowFault(err) && !careful:
			careful, failing = true, time.Time{}
			continue
		case pgclient.HasCode(err, "53300"):
			return Result{}, fmt.Errorf("%w: pass a smaller --jobs", err)
		case passes && w.ledger == nil && w.doubt != Result{} && !pgclient.HasCode(err, "40001", "40P01"):
			return Result{}, fmt.Errorf("%s: it is not known whether the %d rows from here were committed: %w", b.source.where(b.records[0].Line, ""), b.Count, err)
		case !passes || time.Since(failing) > patience:
			return Result{}, err
		}
		alone = alone || pgclient.HasCode(err, "40P01")
		if err := retry.Sleep(ctx, backoff.Next()); err != nil {
			return Result{}, err
		}
	}
}

// attempt runs a batch's transaction. A careful one isolates the rows that the server refuses. After an
// error the caller must disconnect.
func (w *worker) attempt(ctx context.Context, b *batch, bad []badRow, careful, alone bool) (result Result, err error) {
	lock := w.turn.RLocker()
	if alone {
		lock = &w.turn
	}
	lock.Lock()
	defer lock.Unlock()
	if claimed, err := w.begin(ctx, b); err != nil {
		return result, err
	} else if !claimed {
		return cmp.Or(w.doubt, Result{Skipped: b.Count}), w.conn.Run(ctx, "ROLLBACK")
	}
	if b.merge != nil {
		if err := w.conn.Run(ctx, b.merge.prepare); err != nil {
			return result, err
		}
	}
	if bad = slices.Clone(bad); !careful {
		result.Loaded, err = w.copyRows(ctx, b, 0, len(w.records))
	} else if err = w.conn.Run(ctx, "SET CONSTRAINTS ALL IMMEDIATE"); err == nil {
		result.Loaded, err = w.bisect(ctx, b, 0, len(w.records), &bad)
	}
	if err == nil && w.ledger != nil && result.Loaded != b.Count {
		err = w.ledger.setLoaded(ctx, w.conn, b, result.Loaded)
	}
	if err == nil {
		err = w.reject(b, bad) // before the commit, after which no run looks at these rows again
	}
	if err != nil {
		return result, err
	}
	if result.Rejected = int64(len(bad)); w.options.OnConflict == skip {
		result.Existing = b.Count - result.Loaded - result.Rejected
	}
	w.doubt = result
	return result, w.conn.Run(ctx, "COMMIT")
}

// begin starts a batch's transaction, and reports false if the batch has already been loaded.
func (w *worker) begin(ctx context.Context, b *batch) (claimed bool, err error) {
	if w.conn == nil {
		if w.conn, err = w.options.connect(ctx); err != nil {
			return false, err
		}
	}
	if err := w.conn.Run(ctx, "BEGIN ISOLATION LEVEL READ COMMITTED"); err != nil || w.ledger == nil {
		return true, err
	}
	return w.ledger.claim(ctx, w.conn, b)
}

// The binary format's signature with empty flags and extension, and its trailer.
const (
	binaryHeader  = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	binaryTrailer = "\xff\xff"
)

// copyRows sends the encoded rows from one number up to another, and returns how many the table took.
func (w *worker) copyRows(ctx context.Context, b *batch, from, to int) (loaded int64, err error) {
	for end := from; from < to && err == nil; from = end {
		for end < to && w.groups[w.records[end]] == w.groups[w.records[from]] {
			end++
		}
		var n int64
		n, err = w.copyRun(ctx, b, from, end)
		loaded += n
	}
	return loaded, err
}

// copyRun is copyRows for rows of one group.
func (w *worker) copyRun(ctx context.Context, b *batch, from, to int) (int64, error) {
	var data io.Reader = bytes.NewReader(w.data[w.starts[from]:w.starts[to]])
	if b.binary {
		data = io.MultiReader(strings.NewReader(binaryHeader), data, strings.NewReader(binaryTrailer))
	}
	tag, err := w.conn.PgConn().CopyFrom(ctx, data, b.copy)
	if err == nil && b.merge != nil {
		return b.merge.run(ctx, w.conn, b.mapping, w.groups[w.records[from]].shape)
	}
	return tag.RowsAffected(), err
}

// bisect loads rows under a savepoint, and halves a range that fails until single rows do. It does not
// rely on the line of COPY's error, which a router does not have for errors of its shards.
func (w *worker) bisect(ctx context.Context, b *batch, from, to int, bad *[]badRow) (loaded int64, err error) {
	err = w.conn.Attempt(ctx, func() (err error) {
		loaded, err = w.copyRows(ctx, b, from, to)
		return err
	})
	refusal, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case !rowFault(err) || to == from:
		return loaded, err
	case to-from == 1:
		if *bad = append(*bad, newBadRow(b, w.records[from], b.blamed(refusal), err)); w.rejects == nil {
			return 0, w.reject(b, *bad)
		}
		return 0, nil
	}
	middle := (from + to) / 2
	if loaded, err = w.bisect(ctx, b, from, middle, bad); err != nil {
		return 0, err
	}
	more, err := w.bisect(ctx, b, middle, to, bad)
	return loaded + more, err
}
