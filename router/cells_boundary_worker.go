package router

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// copier keeps the copies of one table's border rows. It may be lost at any time: the next one goes
// through all rows once more.
//
// Outline:
//
//	empty the border cells that are in force no more; later take them off the map
//	if the table has no borders, or they no longer fit: learn them; cluster map: their
//	    cells; catalog: the borders, so that changes of rows remove copies from here on
//	wait on each shard for the transactions that had written to the table before
//	each cell, some rows in a transaction: lock those that get a copy and are newer
//	    than the last pass, write their copies
//	statistics: searches may count on copies
type copier struct {
	t       trainer
	emptied map[uint32]time.Time // former border cells, and when

	first    uint32           // of the borders whose writers were waited for
	analyzed int64            // the statistics of the last pass over all rows
	learned  int64            // those with which it learned last
	since    map[uint32]int64 // by cell: rows up to this time have their copies
	next     time.Time        // of the next pass, unless there are new statistics
}

const (
	// restFactor is how many times as long as a pass over a table has taken the next one waits.
	restFactor = 20
	// writersPatience is how long the keeper waits for writers at one look.
	writersPatience = 10 * time.Second
	// copyTries bounds how often one transaction of a copier is tried.
	copyTries = 20
)

// tendBorders does what the copies of a table need; calm says that it is not being loaded.
func (k *CellKeeper) tendBorders(ctx context.Context, table types.OID, calm bool) error {
	c := k.copiers[table]
	if c == nil {
		c = &copier{t: trainer{r: k.r}, emptied: map[uint32]time.Time{}}
	}
	rel, ok := k.r.Catalog().ByOID(table)
	if !ok {
		return nil
	}
	c.t.rel, k.copiers[table] = rel, c
	if err := c.sweep(ctx, k.keep); err != nil {
		return err
	}
	known := k.r.Catalog().Statistics(table)
	if rel.Placement.Copies == 0 || rel.Placement.State != catalog.Trained || known == nil || known.Rows < 2*learnMin {
		return nil
	}
	m, p, err := c.look()
	if err != nil {
		return err
	}
	if b := p.Borders(); b == nil || !b.InPlace(m.CellSets[c.t.rel.Space()]) || c.t.rel.Placement.BordersTerms != termsOf(m) {
		if !calm {
			return nil
		}
		if err := c.learn(ctx, known); err != nil {
			return err
		}
	}
	if k.trialDue(c.t.rel) { // rows that are young no more are taken to have their copies
		c.next = time.Time{}
	}
	return c.keepUp(ctx, known, k.rest)
}

// look takes the table and the map as they are now.
func (c *copier) look() (*cluster.Map, *placement.Placer, error) {
	if err := c.t.look(c.t.rel.OID); err != nil {
		return nil, nil, err
	}
	m, err := c.t.r.clusterMap()
	if err != nil {
		return nil, nil, err
	}
	p, err := c.t.r.placer(m, c.t.rel)
	return m, p, err
}

// learn puts new borders in force. Their cells have numbers that none had before, so that copies of
// former ones are out of everybody's reach.
func (c *copier) learn(ctx context.Context, known *catalog.Statistics) error {
	t := &c.t
	c.learned = known.Analyzed
	return t.r.training(ctx, t.rel.OID, func(ctx context.Context) error {
		sample, _, err := t.sample(ctx)
		if err != nil {
			return err
		}
		m, p, err := c.look()
		if err != nil || t.rel.Placement.State != catalog.Trained || t.rel.Placement.Copies == 0 || len(sample) < learnMin {
			return err
		}
		part, err := t.r.partitioner(m, t.rel, p)
		if err != nil {
			return err
		}
		set := m.CellSets[t.rel.Space()]
		first := max(cluster.FirstBorder, set.Cells[len(set.Cells)-1].Cell+1)
		b, err := vectorpart.LearnBorders(part.Set(), set, sample, t.rel.Placement.Copies, first)
		if err != nil {
			return types.Errorf("22000", "cannot choose boundary replicas for table %q: %w", t.rel.Name, err)
		}
		if err := c.deal(ctx, b); err != nil {
			return err
		}
		t.r.log.Info("cells", "table", t.rel.Name, "what", fmt.Sprintf("%d boundary replica cells, from a sample of %d vectors", b.Len(), len(sample)))
		return t.define(ctx, remote.Statement{SQL: shardproto.SetBorders, Params: []remote.Param{
			oidParam(t.rel.OID), param(types.T(types.Int4OID), types.Int(int64(t.rel.Placement.Generation))),
			bigParam(int64(termsOf(m))), bytesParam(b.Encode()),
		}})
	})
}

// deal puts border cells on the map, as it is after the time that learning took.
func (c *copier) deal(ctx context.Context, b *vectorpart.Borders) error {
	m, err := c.t.r.clusterMap()
	if err != nil {
		return err
	}
	set := m.CellSets[c.t.rel.Space()]
	shards, ok := b.Owners(set)
	if !ok || set.Cells[len(set.Cells)-1].Cell >= b.First {
		return types.Errorf("40001", "the cells changed while boundary replicas were being chosen")
	}
	set.Cells = slices.Clone(set.Cells)
	for i, id := range shards {
		set.Cells = append(set.Cells, cluster.CellOwner{Cell: b.First + uint32(i), Owner: cluster.Owner{Shard: id, Epoch: 1}})
	}
	return c.t.r.o.AssignUnits(ctx, c.t.rel.Space(), set)
}

// keepUp makes the copies that are missing: of all rows if the borders or the statistics are new,
// else of those written since the last pass, after a rest.
func (c *copier) keepUp(ctx context.Context, known *catalog.Statistics, rest time.Duration) error {
	_, p, err := c.look()
	if err != nil || p.Borders() == nil || p.Borders().Len() == 0 {
		return err
	}
	b := p.Borders()
	if c.first != b.First {
		if err := c.waitWriters(ctx); err != nil {
			return err
		}
		c.first, c.since = b.First, nil
	}
	whole := c.since == nil || c.analyzed != known.Analyzed
	if whole {
		c.since = map[uint32]int64{}
	} else if known.Copied == b.First && time.Now().Before(c.next) {
		return nil
	}
	began, all := time.Now(), tally{}
	for _, u := range p.Units()[placement.UntrainedCells:] {
		if err := c.pass(ctx, u.N, &all); err != nil {
			return err
		}
	}
	c.analyzed, c.next = known.Analyzed, time.Now().Add(rest*time.Since(began))
	if whole && float64(all.copies) > b.Share*float64(all.rows) && c.learned != known.Analyzed {
		return c.learn(ctx, known) // the rows have drifted to the borders
	}
	if known.Copied == b.First || all.busy > all.rows/100 {
		return nil
	}
	return c.complete(ctx, known, b.First)
}

// waitWriters waits for those who may change a row without a thought of its copy. Once all shards
// have the borders nobody else begins to.
func (c *copier) waitWriters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writersPatience)
	defer cancel()
	r := c.t.r
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	version := r.Catalog().Version()
	for _, id := range serving(m) {
		for {
			text, err := r.ask(ctx, primaryOf(id), shardproto.CatalogVersion)
			if err != nil {
				return err
			}
			if has, err := shardproto.ParseTimestamp(text); err == nil && uint64(has) >= version {
				break
			}
			if err := sleep(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return c.t.waitWriters(ctx)
}

// tally counts the rows of a pass: all, those that were copied, and those that were being changed.
type tally struct{ rows, copies, busy int }

// pass makes the copies of one cell's rows.
func (c *copier) pass(ctx context.Context, cell uint32, all *tally) error {
	var from []byte
	began, busy := int64(0), all.busy
	for {
		var found placement.BorderRows
		err := c.transact(ctx, func(ctx context.Context, s *statement) error {
			found = placement.BorderRows{}
			err := c.call(ctx, s, cell, shardproto.BorderRows, func(raw []byte) error { return json.Unmarshal(raw, &found) },
				bigParam(int64(c.first)), bigParam(int64(cell)), bytesParam(from), bigParam(c.since[cell]))
			if err != nil {
				return err
			}
			w := s.newWork()
			if err := w.addCopies(shardproto.PutCopies, c.t.rel, found.Copies); err != nil {
				return err
			}
			return w.run(ctx, false)
		})
		if err != nil {
			return err
		}
		if from == nil {
			began = found.At
		}
		all.rows, all.copies, all.busy = all.rows+found.Rows, all.copies+len(found.Copies), all.busy+found.Busy
		if from = found.Next; from == nil {
			break
		}
	}
	if all.busy == busy { // else their writers may roll back, and leave them as old as they are
		c.since[cell] = began
	}
	return nil
}

// call calls a function of the table on the shard of a cell.
func (c *copier) call(ctx context.Context, s *statement, cell uint32, query string, got func([]byte) error, params ...remote.Param) error {
	id, err := s.owner(placement.Unit{Space: c.t.rel.Space(), N: cell})
	if err != nil {
		return err
	}
	w := s.newWork()
	st := remote.Statement{SQL: query, Params: append([]remote.Param{oidParam(c.t.rel.OID)}, params...), Result: remote.Binary}
	w.add(id, st, nil, func(a answer) error { return got(a.rows[0][0]) })
	return w.run(ctx, false)
}

// transact runs work in a transaction, again if it meets a change that another look is beyond.
func (c *copier) transact(ctx context.Context, work func(context.Context, *statement) error) error {
	for tries := 1; ; tries++ {
		err := c.once(ctx, work)
		if err == nil || tries == copyTries || !c.t.again(ctx, err) {
			return err
		}
	}
}

func (c *copier) once(ctx context.Context, work func(context.Context, *statement) error) error {
	r := c.t.r
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	tx := r.internal(c.t.rel.Database)
	s := &statement{t: tx, r: r, m: m, settings: tx.settings(), schema: r.Catalog().Version()}
	working, done := s.watched(ctx)
	defer s.cancel(nil)
	defer done()
	if err := deadlocked(working, work(working, s)); err != nil {
		return errors.Join(err, tx.Rollback(ctx))
	}
	return tx.Commit(ctx)
}

// complete notes in the statistics that the rows which they tell of have their copies, unless there
// are newer ones by now.
func (c *copier) complete(ctx context.Context, known *catalog.Statistics, first uint32) error {
	return c.t.r.noteInStatistics(ctx, known.Table, func(s *catalog.Statistics) bool {
		s.Copied = first
		return s.Analyzed == known.Analyzed
	})
}

// sweep empties the border cells that are in force no more, and takes them off the map when no
// snapshot needs them. The last one stays: the next ones are numbered from there.
func (c *copier) sweep(ctx context.Context, keep time.Duration) error {
	m, err := c.t.r.clusterMap()
	if err != nil {
		return err
	}
	cells := m.CellSets[c.t.rel.Space()].Cells
	if len(cells) == 0 || !cluster.IsBorder(cells[len(cells)-1].Cell) {
		return nil
	}
	p, err := c.t.r.placer(m, c.t.rel)
	if err != nil {
		return err
	}
	var gone []uint32
	for i, o := range cells {
		if !cluster.IsBorder(o.Cell) || p.Borders().Has(o.Cell) {
			delete(c.emptied, o.Cell)
			continue
		}
		if since, ok := c.emptied[o.Cell]; !ok {
			if err := c.empty(ctx, o.Cell); err != nil {
				return err
			}
			c.emptied[o.Cell] = time.Now()
		} else if time.Since(since) > keep && i < len(cells)-1 {
			gone = append(gone, o.Cell)
			delete(c.emptied, o.Cell)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	return c.t.r.training(ctx, c.t.rel.OID, func(ctx context.Context) error { return c.t.dropCells(ctx, gone) })
}

// empty removes the copies of a border cell.
func (c *copier) empty(ctx context.Context, cell uint32) error {
	for more := true; more; {
		err := c.transact(ctx, func(ctx context.Context, s *statement) error {
			return c.call(ctx, s, cell, shardproto.ClearCopies, func(raw []byte) error {
				n, err := types.ParseBinary(types.T(types.Int8OID), raw)
				more = err == nil && n.AsInt() > 0
				return err
			}, bigParam(int64(cell)))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
