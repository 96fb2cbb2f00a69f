package router

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Placements changes the placement of tables while clients write them, and maintains ranges. All
// of its state is in the catalog, so any router can continue what another has begun. It is safe
// for concurrent use.
type Placements struct {
	r          *Router
	now        func() time.Time
	checkpoint time.Duration // between two writes of a copy's cursor to the catalog
	keep       time.Duration // how long a purged, retired table stays in the catalog
}

// NewPlacements returns the placement operations of a router.
func NewPlacements(r *Router) *Placements {
	return &Placements{r: r, now: time.Now, checkpoint: 5 * time.Second, keep: shardproto.SnapshotKept + time.Minute}
}

// ChangeOptions control an operation that may copy a table.
type ChangeOptions struct {
	DryRun        bool  // report the plan, and change nothing
	Wait          bool  // return only when the table has its new placement
	RowsPerSecond int64 // 0 is no limit
}

// Alter starts an online change of a table's placement. options are written as in ALTER TABLE … SET
// (options).
func (p *Placements) Alter(ctx context.Context, info *session.Info, table, options string, o ChangeOptions) error {
	rel, err := p.resolve(ctx, info, table)
	if err != nil {
		return err
	}
	parsed, err := parseOptions(options)
	if err != nil {
		return err
	}
	return p.change(ctx, info, rel, ddl.Step{Options: parsed}, o)
}

// parseOptions parses the text between the parentheses of ALTER TABLE … SET.
func parseOptions(options string) ([]sql.Option, error) {
	stmt, err := sql.ParseOne("ALTER TABLE t SET (" + options + ")")
	alter, ok := stmt.(*sql.AlterTable)
	if err != nil || !ok || len(alter.Cmds) != 1 {
		return nil, types.Errorf("22023", "invalid placement options: %q", options).
			WithHint("Write them as in ALTER TABLE … SET, for example $$shard_key = 'tenant_id'$$.")
	}
	return alter.Cmds[0].Options, nil
}

// resolve refreshes the catalog, and finds an ordinary table by name, which the session's user must own.
func (p *Placements) resolve(ctx context.Context, info *session.Info, table string) (*catalog.Relation, error) {
	if _, err := p.r.refreshCatalog(ctx); err != nil {
		return nil, clientError(err)
	}
	rel, err := p.r.ownTable(table, info)
	if err == nil && (rel.Kind != catalog.KindTable || rel.Hidden || rel.Virtual || rel.Materialized()) {
		return nil, types.Errorf("42809", "%q is not a table", rel.Name)
	}
	return rel, err
}

// change begins an online change of a table's placement to the options in step. Depending on o it only
// describes the change, or also waits for its end.
func (p *Placements) change(ctx context.Context, info *session.Info, rel *catalog.Relation, step ddl.Step, o ChangeOptions) error {
	step.Kind, step.Table, step.SearchPath, step.State.RowsPerSecond = ddl.BeginChange, rel.OID, info.SearchPath(), o.RowsPerSecond
	planned, err := p.simulate(p.r.Catalog(), step, inputSettings(info))
	if err != nil {
		return err
	}
	shadow := shadowIn(planned.Edit.Catalog(), rel.OID)
	if o.DryRun {
		p.describe(info, rel, shadow)
		return nil
	}
	if i := slices.IndexFunc(step.Options, func(o sql.Option) bool { return o.Name == "split_at" }); i >= 0 && !step.Reset {
		step.Options[i] = ddl.RangeOptions(shadow.Placement.SplitAt)[1] // shards lack the session's time zone
	}
	made, err := p.apply(ctx, step, info.LockTimeout())
	if err != nil || !o.Wait {
		return err
	}
	return p.await(ctx, info, shadowIn(made, rel.OID).OID)
}

// shadowIn returns the shadow table of a table whose placement is being changed in cat.
func shadowIn(cat *catalog.Catalog, table types.OID) *catalog.Relation {
	rel, _ := cat.ByOID(table)
	shadow, _ := cat.ByOID(rel.Placement.Shadow)
	return shadow
}

// describe sends the session notices about what a placement change would do, for a dry run.
func (p *Placements) describe(info *session.Info, rel, shadow *catalog.Relation) {
	sendNotice(info, "table %q would go from %s to %s", rel.Name, placementText(rel), placementText(shadow))
	if s := p.r.Catalog().Statistics(rel.OID); s != nil {
		sendNotice(info, "all rows would be copied: about %.0f rows, %d bytes", s.Rows, s.Bytes)
	} else {
		sendNotice(info, "all rows would be copied; ANALYZE the table for an estimate")
	}
	for i, x := range shadow.AllIndexes() {
		if x.Global != 0 {
			sendNotice(info, "%q would be a global unique index", rel.AllIndexes()[i].Name)
		}
	}
}

// placementText formats a table's placement, such as "hash (tenant_id)".
func placementText(rel *catalog.Relation) string {
	p := rel.Placement
	text := string(p.StrategyOption())
	separator := " ("
	for _, num := range append(slices.Clone(p.KeyColumns), p.ZoneColumn, p.VectorColumn) {
		if num != 0 {
			text, separator = text+separator+rel.Columns[num-1].Name, ", "
		}
	}
	if separator == ", " {
		text += ")"
	}
	return text
}

// inputSettings returns the session's settings for parsing values from text, such as its time zone.
func inputSettings(info *session.Info) *types.Settings {
	zone, _ := info.Setting("TimeZone")
	location, _ := types.LoadLocation(zone) // validated by SET
	return (&builtin.Context{Location: location, Settings: info.Setting, TxnStart: time.Now()}).IO()
}

func sendNotice(info *session.Info, format string, args ...any) {
	info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: fmt.Sprintf(format, args...)})
}

// await drives a placement change to its end, or waits while another router does. If the session is
// cancelled, the change goes on in the background.
func (p *Placements) await(ctx context.Context, info *session.Info, shadow types.OID) error {
	for {
		err := p.drive(ctx, shadow, func(rows int64) { sendNotice(info, "%d rows copied", rows) })
		if ctx.Err() != nil {
			return cancelled(ctx)
		}
		if err != nil && types.CodeOf(err) != "40001" { // else the router lost its lock
			return clientError(err)
		}
		cat := p.r.Catalog()
		if former, ok := cat.ByOID(shadow); ok && former.StorageID() != catalog.StorageID(shadow) {
			return nil // the table has taken the shadow's storage, even if it has since moved on
		}
		switch rel, ok := cat.ByStorage(catalog.StorageID(shadow)); {
		case !ok || rel.Retired():
			return types.Errorf("57014", "the placement change was aborted")
		case rel.Transition == nil:
			return nil
		}
		if err := sleep(ctx, time.Second); err != nil { // it is paused
			return cancelled(ctx)
		}
	}
}

// Pause suspends the backfill of a table's placement change. Writers go on writing both placements.
func (p *Placements) Pause(ctx context.Context, info *session.Info, table string) error {
	return p.control(ctx, info, table, ddl.SetTransition, func(t *catalog.Transition) { t.Paused = true })
}

// Resume continues a paused backfill in the background, with a new rate limit. A negative rowsPerSecond keeps
// the old one.
func (p *Placements) Resume(ctx context.Context, info *session.Info, table string, rowsPerSecond int64) error {
	return p.control(ctx, info, table, ddl.SetTransition, func(t *catalog.Transition) {
		if t.Paused = false; rowsPerSecond >= 0 {
			t.RowsPerSecond = rowsPerSecond
		}
	})
}

// Abort cancels a table's placement change, and leaves the table as it was.
func (p *Placements) Abort(ctx context.Context, info *session.Info, table string) error {
	return p.control(ctx, info, table, ddl.AbortChange, func(*catalog.Transition) {})
}

func (p *Placements) control(ctx context.Context, info *session.Info, table string, kind ddl.StepKind, edit func(*catalog.Transition)) error {
	rel, err := p.resolve(ctx, info, table)
	if err != nil {
		return err
	}
	if rel.Placement.Shadow == 0 {
		return types.Errorf("55000", "the placement of table %q is not being changed", rel.Name)
	}
	return p.transition(ctx, kind, rel.Placement.Shadow, rel.OID, info.LockTimeout(), edit)
}

// transition commits a step of the given kind for a shadow or retired table, after applying edit to its
// Transition and setting its source. It does so under the catalog lock, so that a checkpoint cannot undo a
// concurrent pause. limit is as for apply.
func (p *Placements) transition(ctx context.Context, kind ddl.StepKind, table, source types.OID, limit time.Duration, edit func(*catalog.Transition)) error {
	_, err := p.applyBuilt(ctx, limit, func(cat *catalog.Catalog) ddl.Step {
		step := ddl.Step{Kind: kind, Table: table}
		if rel, ok := cat.ByOID(table); ok && rel.Transition != nil {
			step.State = *rel.Transition
		}
		step.State.Source = source
		edit(&step.State)
		return step
	})
	return err
}

// simulate applies a step to a copy of a catalog, without touching the shards. It parses values with
// settings, which may be nil.
func (p *Placements) simulate(cat *catalog.Catalog, step ddl.Step, settings *types.Settings) (ddl.Change, error) {
	functions := &builtin.Context{}
	if settings != nil {
		*functions.IO() = *settings
	}
	return ddl.ApplyStep(cat, step, ddl.Env{Bind: binder.Env{Functions: p.r.Functions(), Builtin: functions}})
}

// A placement step waits for a table's lock only for stepLockWait, because new writers queue behind it. Then
// it lets them pass for stepLockRespite, and tries again.
const (
	stepLockWait    = 200 * time.Millisecond
	stepLockRespite = 300 * time.Millisecond
)

// apply commits a placement step on all shards, with retries, and returns the resulting catalog. It fails
// with 55P03 if it cannot get its locks within limit; 0 is no limit.
func (p *Placements) apply(ctx context.Context, step ddl.Step, limit time.Duration) (*catalog.Catalog, error) {
	return p.applyBuilt(ctx, limit, func(*catalog.Catalog) ddl.Step { return step })
}

// applyBuilt is Placements.apply for a step that build derives from the newest catalog, under the catalog
// lock.
func (p *Placements) applyBuilt(ctx context.Context, limit time.Duration, build func(*catalog.Catalog) ddl.Step) (*catalog.Catalog, error) {
	for start := time.Now(); ; {
		m, err := p.r.clusterMap()
		if err == nil {
			err = p.r.o.Repairs.AwaitCatalog(ctx, m)
		}
		if err != nil {
			return nil, err
		}
		tx := p.r.internal(0)
		made, err := p.applyIn(ctx, tx, build)
		if err == nil {
			tx.ddl = true
			if err = tx.Commit(ctx); err == nil {
				return made, nil
			}
			if code := types.CodeOf(err); code != "40001" && classify(err) != staleMap { // it may have committed
				return nil, clientError(err)
			}
		} else {
			err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
		}
		locked := types.CodeOf(err) == "55P03"
		switch {
		case locked && limit > 0 && time.Since(start) >= limit, !p.retryable(ctx, err):
			return nil, clientError(err)
		case locked:
			if err := sleep(ctx, stepLockRespite); err != nil {
				return nil, cancelled(ctx)
			}
		}
	}
}

func (p *Placements) applyIn(ctx context.Context, tx *Tx, build func(*catalog.Catalog) ddl.Step) (*catalog.Catalog, error) {
	if err := tx.onAll(ctx, shardproto.LockCatalog, true); err != nil {
		return nil, err
	}
	if _, err := p.r.refreshCatalog(ctx); err != nil {
		return nil, err
	}
	d := &definition{s: &statement{t: tx, r: p.r, settings: tx.settings()}, t: tx, before: p.r.Catalog()}
	step := build(d.before)
	step.Protocol = p.r.o.protocol()
	text, err := json.Marshal(step)
	if err != nil {
		return nil, err
	}
	if d.change, err = p.simulate(d.before, step, nil); err != nil {
		return nil, err
	}
	if err := errors.Join(d.renewMap(ctx), d.assignUnits(ctx)); err != nil {
		return nil, err
	}
	w := d.s.newBatch()
	for _, id := range serving(d.s.m) {
		w.add(id, lockTimeout(stepLockWait), nil, nil)
		w.add(id, remote.Statement{
			SQL: shardproto.PlacementStep, Params: []remote.Param{textParam(string(text)), bigParam(int64(d.s.m.Ownership))},
		}, nil, nil)
	}
	return d.change.Edit.Catalog(), w.run(ctx, false)
}

// retryable reports whether a transaction that failed with err may succeed when it runs again. If so, it
// first refreshes the map, catalog or timestamp that was outdated, and pauses briefly.
func (p *Placements) retryable(ctx context.Context, err error) bool {
	pause := 10 * time.Millisecond
	switch v := classify(err); {
	case ctx.Err() != nil:
		return false
	case v == newerVersion:
		p.r.observe(shardproto.TimestampOf(err))
	case v == staleSchema:
		_, _ = p.r.refreshCatalog(ctx) // a failure shows in the next attempt
	case v == staleMap || isTransient(err):
		_ = p.r.refreshMap(ctx, p.r.o.Map()) // as above
		pause = 100 * time.Millisecond
	case !slices.Contains([]string{"40001", "40P01", "55P03"}, types.CodeOf(err)):
		return false
	}
	return sleep(ctx, pause) == nil
}

// unitsOf returns the units in which a table may have rows, ascending.
func unitsOf(s *statement, rel *catalog.Relation) ([]placement.Unit, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil {
		return nil, err
	}
	var units []placement.Unit
	switch rel.Placement.Strategy {
	case catalog.Hash:
		for n := range s.m.SlotCount() {
			units = append(units, placement.Unit{N: uint32(n)})
		}
	case catalog.Single, catalog.Reference:
		u, _ := p.Key(nil)
		units = append(units, u)
	default:
		for _, c := range s.m.CellSets[rel.Space()].Cells {
			units = append(units, placement.Unit{Space: rel.Space(), N: c.Cell})
		}
		for _, u := range p.Units() { // a map that lacks one would hide its rows
			if _, err := s.owner(u); err != nil {
				return nil, err
			}
		}
	}
	return units, nil
}
