package integrity

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"
)

// Source is a set of files with checksums, such as the log or the store.
type Source interface {
	// Files lists the files that are in use.
	Files() ([]File, error)
	// Check reads a whole file, and reports damage to the monitor itself. It calls pace with the size of each read,
	// and gives up with that error. A file that is no longer in use passes.
	Check(name string, pace func(bytes int) error) error
}

// File is a file of a Source.
type File struct {
	Name  string
	Bytes int64
}

// Attach makes RunChecks cover a source, in place of an earlier one of that name.
func (m *Monitor) Attach(name string, source Source) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.sources[name] = source
}

// Suspect makes RunChecks begin a new pass now, without its pauses between files.
func (m *Monitor) Suspect() {
	if m != nil {
		signal(m.suspected)
	}
}

// CheckAge returns the time since the last complete pass began or, before the first, since the node's first start.
// It also returns the interval of RunChecks, which the age should not exceed.
func (m *Monitor) CheckAge() (age, interval time.Duration) {
	if m == nil {
		return 0, 0
	}
	return time.Since(time.Unix(m.checked.Load(), 0)), time.Duration(m.interval.Load())
}

// position is the content of checkFile. A pass visits the files in the order of their keys.
type position struct {
	Checked time.Time `json:"checked"`         // see CheckAge
	Began   time.Time `json:"began"`           // of the current pass, or the next
	After   string    `json:"after,omitempty"` // the key of the last file that this pass has read
}

const (
	// firstPassAfter delays the first pass of a data directory, whose files have just been written.
	firstPassAfter = time.Minute
	// slowestRate, in bytes a second, lets a pass over little data end long before its deadline.
	slowestRate = 1 << 20
	// batchBytes is how much is read between two calls of pace.
	batchBytes = 1 << 20
)

// RunChecks reads every file at least once in each interval, until ctx ends. A pass begins every half interval,
// and spreads its reads over most of that time. It continues after a restart. It calls pace after each batch of
// reads, with its cost.
func (m *Monitor) RunChecks(ctx context.Context, interval time.Duration, pace func(took time.Duration, bytes int) error) {
	m.interval.Store(int64(interval))
	c := checker{m: m, every: interval / 2, pace: pace}
	var err error
	if c.at, err = ReadNote[position](m.fs, m.path(checkFile)); err != nil {
		c.save(position{Checked: time.Now(), Began: time.Now().Add(min(firstPassAfter, c.every))})
	}
	m.checked.Store(c.at.Checked.Unix())
	if latest := time.Now().Add(c.every); c.at.Began.After(latest) { // the interval was shortened, or the clock set back
		c.at.Began = time.Now()
	}
	for ctx.Err() == nil {
		if c.pause(ctx, time.Until(c.at.Began)) && c.finishPass(ctx) {
			next := time.Now().Add(max(0, c.every-time.Since(c.at.Began)))
			c.hurried = false
			c.save(position{Checked: c.at.Began, Began: next})
		}
	}
}

// checker is the state of RunChecks.
type checker struct {
	m       *Monitor
	every   time.Duration
	pace    func(took time.Duration, bytes int) error
	at      position
	hurried bool // Suspect has begun this pass
}

func (c *checker) save(at position) {
	c.at = at
	c.m.checked.Store(at.Checked.Unix())
	if err := WriteNote(c.m.fs, c.m.path(checkFile), at); err != nil {
		c.m.log.Warn("could not record the position of the file check", "err", err)
	}
}

// pause waits, and reports whether the current pass goes on.
func (c *checker) pause(ctx context.Context, d time.Duration) bool {
	if c.hurried {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-c.m.suspected:
		c.at.Began, c.at.After, c.hurried = time.Now(), "", true
	case <-ctx.Done():
	}
	return false
}

// finishPass checks the remaining files of the current pass, and reports whether it has reached their end.
func (c *checker) finishPass(ctx context.Context) bool {
	files, bytes := c.remaining()
	for _, f := range files {
		err := c.check(f)
		if ctx.Err() != nil {
			return false
		}
		if err != nil && !IsDamage(err) {
			c.m.log.Warn("could not check a file", "file", f.key, "err", err)
		}
		c.save(position{c.at.Checked, c.at.Began, f.key})
		left := c.every*9/10 - time.Since(c.at.Began)
		perByte := min(float64(left)/float64(max(1, bytes)), float64(time.Second)/slowestRate)
		if bytes -= f.Bytes; !c.pause(ctx, time.Duration(perByte*float64(f.Bytes))) {
			return false
		}
	}
	return true
}

// check reads one file in paced batches.
func (c *checker) check(f sourceFile) error {
	began, unpaid := time.Now(), 0
	pay := func() error {
		err := c.pace(time.Since(began), unpaid)
		began, unpaid = time.Now(), 0
		return err
	}
	err := f.source.Check(f.Name, func(bytes int) error {
		if unpaid += bytes; unpaid < batchBytes {
			return nil
		}
		return pay()
	})
	return cmp.Or(err, pay())
}

type sourceFile struct {
	File
	key    string
	source Source
}

// remaining lists the files after the position, in order, and returns their total size. Files that are written
// later belong to the next pass.
func (c *checker) remaining() (files []sourceFile, bytes int64) {
	c.m.mu.Lock()
	sources := maps.Clone(c.m.mu.sources)
	c.m.mu.Unlock()
	for name, source := range sources {
		listed, err := source.Files()
		if err != nil {
			c.m.log.Warn("could not list the files to check", "of", name, "err", err)
		}
		for _, f := range listed {
			if key := name + "/" + f.Name; key > c.at.After {
				files, bytes = append(files, sourceFile{f, key, source}), bytes+f.Bytes
			}
		}
	}
	slices.SortFunc(files, func(a, b sourceFile) int { return cmp.Compare(a.key, b.key) })
	return files, bytes
}
