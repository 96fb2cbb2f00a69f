package autoplace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Cluster is what a Keeper observes and changes.
type Cluster interface {
	// Catalog returns the newest catalog, with the newest statistics.
	Catalog(ctx context.Context) (*catalog.Catalog, error)
	Map() *cluster.Map
	// Resharding reports whether a reshard job is open, or may be.
	Resharding(ctx context.Context) bool
	// Load has an entry for each active shard.
	Load(ctx context.Context) (Load, error)
	// Describe reads what the advisor needs of a database.
	Describe(ctx context.Context, database types.OID) (*advisor.Database, error)
	// Begin starts an automatic placement change, and does not wait for it.
	Begin(ctx context.Context, table types.OID, options string, rowsPerSecond int64) error
	// SetPaused pauses or resumes the copy of a table.
	SetPaused(ctx context.Context, table types.OID, paused bool) error
}

// Keeper takes tables out of their groups. It is for one goroutine, of one router at a time.
type Keeper struct {
	Cluster Cluster
	Store   consensus.Store
	Every   time.Duration // between two rounds

	hot map[types.OID]int // for how many rounds in a row a table has overloaded its shard
}

// hotRounds is how long a table must overload its shard, so that a burst moves nothing.
const hotRounds = 12

// round is the state of one round.
type round struct {
	*Keeper
	now    time.Time
	cat    *catalog.Catalog
	policy Policy
	log    Log
}

// Round does one round of work. After an error the next one goes on.
func (k *Keeper) Round(ctx context.Context, now time.Time) error {
	doc := LogIn(k.Store)
	log, revision, err := doc.Load(ctx)
	if err != nil {
		return err
	}
	r := &round{Keeper: k, now: now, log: Log{slices.Clone(log.Decisions)}}
	if r.cat, err = k.Cluster.Catalog(ctx); err != nil || revision == 0 && !r.cat.HasGroups() {
		return err
	}
	if r.policy, _, err = PolicyIn(k.Store).Load(ctx); err != nil {
		return err
	}
	r.policy = r.policy.WithDefaults()
	save := func() (err error) {
		if r.log.trim(); slices.Equal(r.log.Decisions, log.Decisions) {
			return nil
		}
		var swapped bool
		if revision, swapped, err = doc.Swap(ctx, r.log, revision); err == nil && !swapped {
			err = errors.New("another router has changed the placement decisions")
		}
		log.Decisions = slices.Clone(r.log.Decisions)
		return err
	}
	r.follow()
	undecided := r.decide(ctx)
	if err := save(); err != nil { // no change begins without its record
		return err
	}
	return errors.Join(undecided, r.act(ctx), save())
}

// follow brings the log up to date. Proposals are dropped once the keeper may act, which decides anew.
func (r *round) follow() {
	r.log.Decisions = slices.DeleteFunc(r.log.Decisions, func(d Decision) bool { return d.State == Proposed && r.policy.Mode == On })
	for i := range r.log.Decisions {
		if d := &r.log.Decisions[i]; d.State.open() || d.State == Proposed {
			d.follow(r.cat, r.now)
		}
	}
}

// decided reports whether a table needs no new decision now.
func (r *round) decided(table types.OID) bool {
	return slices.ContainsFunc(r.log.Decisions, func(d Decision) bool {
		return d.Table == table && (d.State.open() || d.State == Proposed || d.State == Failed && d.rests(r.now, r.Every))
	})
}

// decide records a decision for each table that is due, and for its relatives. A cluster of one shard has
// nowhere to spread them.
func (r *round) decide(ctx context.Context) error {
	m := r.Cluster.Map()
	active := slices.DeleteFunc(slices.Clone(m.Shards), func(s cluster.Shard) bool { return s.State != cluster.Active })
	if r.policy.Mode == Pause || len(active) < 2 {
		return nil
	}
	list := slices.DeleteFunc(candidates(r.cat, m, r.policy), func(c *candidate) bool { return r.decided(c.rel.OID) })
	failed := r.addOverloads(ctx, list)
	plans := map[types.OID]*advisor.Plan{}
	for _, c := range list {
		in := r.cat.In(c.rel.Database)
		if c.reason == "" || r.decided(c.rel.OID) || c.bytes < r.policy.TableBytes && r.shrinks(c.group) {
			continue
		}
		if plans[c.rel.Database] == nil {
			described, err := r.Cluster.Describe(ctx, in.Database().OID)
			if err != nil {
				failed = errors.Join(failed, err)
				continue
			}
			plans[c.rel.Database] = advisor.NewPlan(described, func(name sql.Name) bool {
				rel, ok := in.Relation(name[0], name[1])
				return ok && len(movable(in, rel)) > 0 && !r.decided(rel.OID)
			})
		}
		if plan, name := plans[c.rel.Database], (sql.Name{c.rel.Schema, c.rel.Name}); c.forced || !awaitsIndex(c.rel) || plan.Read(name) {
			r.record(in, c, plan.Leave(name))
		}
	}
	return failed
}

// shrinks reports whether a table is already leaving a group, which may end its trouble.
func (r *round) shrinks(g *Group) bool {
	return slices.ContainsFunc(r.log.Decisions, func(d Decision) bool {
		rel, ok := r.cat.ByOID(d.Table)
		return ok && d.State.open() && slices.ContainsFunc(stored(r.cat, rel), func(x *catalog.Relation) bool { return slices.Contains(g.Tables, x) })
	})
}

// awaitsIndex reports whether a table has vectors and no vector index. While nothing reads it, it is being
// loaded, and neither its metric nor its use is known.
func awaitsIndex(rel *catalog.Relation) bool {
	return slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return !c.Dropped && types.IsVector(c.Type.OID) }) &&
		!slices.ContainsFunc(rel.Indexes, (*catalog.Index).IsVector)
}

// addOverloads gives a reason to the candidates that have overloaded their shards for long enough.
func (r *round) addOverloads(ctx context.Context, list []*candidate) error {
	before := r.hot
	if r.hot = map[types.OID]int{}; !slices.ContainsFunc(list, func(c *candidate) bool { return c.reason == "" }) {
		return nil
	}
	load, err := r.Cluster.Load(ctx)
	if err != nil {
		return err
	}
	for _, c := range list {
		if reason := load.overload(r.cat, c, r.policy); reason != "" && c.reason == "" {
			if r.hot[c.rel.OID] = before[c.rel.OID] + 1; r.hot[c.rel.OID] >= hotRounds {
				c.reason = reason
			}
		}
	}
	return nil
}

// record adds the moves that a candidate has caused.
func (r *round) record(in *catalog.Catalog, c *candidate, moves []advisor.Move) {
	for _, m := range moves {
		rel, _ := in.Relation(m.Table[0], m.Table[1]) // the plan has asked for it
		d := Decision{
			At: r.now, Database: in.Database().Name, Name: strings.TrimPrefix(rel.Schema+"."+rel.Name, "public."), Table: rel.OID,
			Strategy: m.Strategy, Options: m.Options, Reason: m.Reason, State: Waiting, Since: r.now,
		}
		if rel.OID == c.rel.OID {
			d.Reason, d.Bytes = c.reason+" "+m.Reason, c.bytes
		}
		if r.policy.Mode == Propose {
			d.State = Proposed
		}
		r.log.Decisions = append(r.log.Decisions, d)
	}
}

// act passes the mode on to the change under way, or else begins the next one.
func (r *round) act(ctx context.Context) error {
	list := r.log.Decisions
	if i := slices.IndexFunc(list, func(d Decision) bool { return d.State == Copying || d.State == Paused }); i >= 0 {
		want := map[bool]State{true: Paused, false: Copying}[r.policy.Mode == Pause]
		if list[i].State == want {
			return nil
		}
		err := r.Cluster.SetPaused(ctx, list[i].Current, want == Paused)
		if err == nil {
			list[i].enter(want, r.now)
		}
		return err
	}
	if r.policy.Mode != On || !slices.ContainsFunc(list, func(d Decision) bool { return d.State == Waiting }) || r.busy(ctx) {
		return nil
	}
	for i := range list {
		if d := &list[i]; d.State == Waiting && !d.rests(r.now, r.Every) {
			if err := r.begin(ctx, d); err != nil || d.State == Copying {
				return err
			}
		}
	}
	return nil
}

// busy reports whether rows are being moved already.
func (r *round) busy(ctx context.Context) bool {
	for rel := range r.cat.Relations() {
		if rel.Placement.Shadow != 0 {
			return true
		}
	}
	return r.Cluster.Resharding(ctx)
}

// begin starts the change of a waiting decision's next table. The decision stays waiting if that table is in use.
func (r *round) begin(ctx context.Context, d *Decision) error {
	rel, _ := r.cat.ByOID(d.Table)
	next := movable(r.cat, rel)[0].OID
	switch err := r.Cluster.Begin(ctx, next, d.Options, r.policy.RowsPerSecond); {
	case err == nil:
		d.enter(Copying, r.now)
		d.Current, d.Error = next, ""
	case strings.HasPrefix(types.CodeOf(err), "55"): // locked, an index is being built, or a shard lacks a standby
		d.Error = types.AsError(err).Message
	case slices.Contains([]string{"0A", "22", "42"}, types.CodeOf(err)[:2]):
		d.enter(Failed, r.now)
		d.Error = types.AsError(err).Message
	default:
		return err
	}
	return nil
}
