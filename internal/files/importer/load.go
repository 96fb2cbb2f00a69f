package importer

import (
	"context"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"
)

// load is one run over all sources: a reader cuts them into batches, and each worker loads one at a time.
type load struct {
	options *Options
	table   *table
	ledger  *ledger // nil if no progress is kept
	rejects *rejectFile

	// last is batch.loaded of the batch that was cut last. Only the reader uses it.
	last chan struct{}

	// turn is held exclusively by a batch that has deadlocked with another, which has some of its keys.
	turn sync.RWMutex
	mu   struct {
		sync.Mutex
		Progress
	}
}

func (l *load) run(ctx context.Context, sources []*source) (Result, error) {
	for _, s := range sources {
		if l.mu.Total += s.size(); s.touched {
			if err := s.verify(ctx, l.options); err != nil {
				return Result{}, err
			}
		}
	}
	if err := checkNumbers(ctx, sources, l.options); err != nil {
		return Result{}, err
	}
	jobs := l.options.Jobs
	if l.table.selfReference { // a row may need those before it
		jobs = 1
	}
	group, ctx := errgroup.WithContext(ctx)
	batches := make(chan *batch)
	for range jobs {
		group.Go(func() error { return (&worker{load: l}).run(ctx, batches) })
	}
	group.Go(func() error {
		defer close(batches)
		var number int64
		for _, s := range sources {
			records, err := l.read(ctx, s, number, batches)
			if err != nil {
				return err
			}
			number += records
		}
		return nil
	})
	err := group.Wait()
	return l.mu.Result, err
}

// read sends the batches of a source that are still to be loaded, and returns its number of records.
func (l *load) read(ctx context.Context, s *source, firstNumber int64, batches chan<- *batch) (int64, error) {
	if records, ok := s.complete(); ok {
		l.count(Result{Skipped: records}, s.size())
		return records, nil
	}
	if l.options.RowNumber != "" {
		s.firstNumber = firstNumber
	}
	r, err := s.open(ctx, l.options, firstNumber)
	if err != nil {
		return 0, err
	}
	defer r.close()
	m, err := newMapping(s, r.columns, l.table, l.options)
	if err != nil {
		return 0, err
	}
	for c := newCutter(r, s, l.options); ctx.Err() == nil; {
		b, err := c.cut()
		if err == io.EOF {
			return c.next, nil
		} else if err != nil {
			return 0, err
		}
		if earlier, ok := s.done[b.First]; ok && !earlier.covers(b.receipt) {
			return 0, s.errChanged()
		} else if ok {
			l.count(Result{Skipped: b.Count}, b.bytes)
			continue
		}
		if b.mapping = m; m.merge != nil { // any two batches may share a key, whose rows must be applied in order
			b.after, b.loaded = l.last, make(chan struct{})
			l.last = b.loaded
		}
		select {
		case batches <- b:
		case <-ctx.Done():
		}
	}
	return 0, ctx.Err()
}

func (l *load) count(r Result, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.Loaded += r.Loaded
	l.mu.Rejected += r.Rejected
	l.mu.Skipped += r.Skipped
	l.mu.Existing += r.Existing
	if l.mu.Done += bytes; r.Skipped > 0 {
		l.mu.Resumed += bytes
	}
	l.options.Progress(l.mu.Progress)
}

const badRowRemedy = "correct the row and run the command again, or pass --rejects FILE to set such rows aside"

// reject keeps bad rows, or returns the first as an error if there is no file for them.
func (l *load) reject(b *batch, bad []badRow) error {
	if len(bad) == 0 {
		return nil
	} else if l.rejects == nil {
		remedy := badRowRemedy
		if bad[0].duplicate && l.options.OnConflict == "" {
			remedy += ", or --on-conflict update or skip"
		}
		return fmt.Errorf("%s; %s", bad[0].describe(b.source), remedy)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rejects.keep(b, bad, l.options.Notice)
}
