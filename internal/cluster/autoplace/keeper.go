package autoplace

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql/catalog"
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
	// Statements returns what all processes have recorded of a database.
	Statements(ctx context.Context, database types.OID) ([]workload.Statement, error)
	// FreeBytes returns the disk space that a shard's primary may still fill, or 0 if that is not known.
	FreeBytes(ctx context.Context, id cluster.ShardID) int64
	// Begin starts an automatic placement change, and does not wait for it.
	Begin(ctx context.Context, table types.OID, options string, rowsPerSecond int64) error
	// SetPaused pauses or resumes the copy of a table.
	SetPaused(ctx context.Context, table types.OID, paused bool) error
}

// Keeper takes tables out of their groups, and reviews those that have left. It is for one goroutine, of one router at a time.
type Keeper struct {
	Cluster Cluster
	Store   consensus.Store
	Every   time.Duration           // between two rounds
	Reserve func(bytes int64) error // see advisor.Input

	hot     map[types.OID]int    // for how many rounds in a row a table has overloaded its shard
	rounds  int                  // in which it could have reviewed
	streaks map[types.OID]streak // as of the last review
	slow    map[types.OID]int    // by database: the rounds for which its statements are not planned
}

// hotRounds is how long a table must overload its shard, so that a burst moves nothing.
const hotRounds = 12

// A round plans for at most planTime, which leaves it time to save and act. A database whose statements have used
// that up rests for slowRounds, so that it keeps neither the others waiting nor a processor busy.
const planTime, slowRounds = 30 * time.Second, 60

// round is the state of one round.
type round struct {
	*Keeper
	now        time.Time
	cat        *catalog.Catalog
	policy     Policy
	log        Log
	held       Log // the tables that are due, and cannot be placed yet
	heldBefore []Decision
	shards     int                            // that are active
	advisors   map[types.OID]*advisor.Advisor // by database
	planning   types.OID                      // the database that was last planned for in time
	late       func() bool                    // reports whether planTime has run out
}

// Round does one round of work. After an error the next one goes on.
func (k *Keeper) Round(ctx context.Context, now time.Time) error {
	doc := LogIn(k.Store)
	log, revision, err := doc.Load(ctx)
	if err != nil {
		return err
	}
	r := &round{Keeper: k, now: now, heldBefore: log.Decisions, advisors: map[types.OID]*advisor.Advisor{}}
	r.log.Decisions = slices.DeleteFunc(slices.Clone(log.Decisions), Decision.isHeld)
	if r.cat, err = k.Cluster.Catalog(ctx); err != nil || revision == 0 && !Watches(r.cat) {
		return err
	}
	if r.policy, _, err = PolicyIn(k.Store).Load(ctx); err != nil {
		return err
	}
	r.policy = r.policy.WithDefaults()
	save := func() (err error) {
		r.log.trim()
		next := Log{slices.Concat(r.log.Decisions, r.held.Decisions)}
		if slices.EqualFunc(next.Decisions, log.Decisions, func(a, b Decision) bool { return reflect.DeepEqual(a, b) }) {
			return nil
		}
		var swapped bool
		if revision, swapped, err = doc.Swap(ctx, next, revision); err == nil && !swapped {
			err = errors.New("another router has changed the placement decisions")
		}
		log = next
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
	r.shards = len(slices.DeleteFunc(slices.Clone(m.Shards), func(s cluster.Shard) bool { return s.State != cluster.Active }))
	if r.policy.Mode == Pause || r.shards < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, planTime)
	defer cancel()
	r.late = func() bool { return ctx.Err() != nil }
	defer r.noteSlow()
	list := slices.DeleteFunc(candidates(r.cat, m, r.policy), func(c *candidate) bool { return r.decided(c.rel.OID) })
	failed := r.addOverloads(ctx, list)
	for _, c := range list {
		if c.reason == "" || r.decided(c.rel.OID) || c.bytes < r.policy.TableBytes && r.shrinks(c.group) {
			continue
		}
		if a, err := r.advisorOf(ctx, c.rel.Database); err != nil {
			failed = errors.Join(failed, err)
			r.hold(c, "its statements could not be planned: "+err.Error())
		} else if lacking := r.lackingEvidence(ctx, c, a); lacking != "" {
			r.hold(c, lacking)
		} else {
			r.record(c.rel, c.reason, c.bytes, a.Spread(c.rel.OID, r.mayMove))
			failed = errors.Join(failed, a.Err())
		}
	}
	return errors.Join(failed, r.review(ctx))
}

// noteSlow counts down the rests of databases, and begins one for the database that has used up planTime.
func (r *round) noteSlow() {
	before := r.slow
	r.slow = map[types.OID]int{}
	for database, rounds := range before {
		if rounds > 1 {
			r.slow[database] = rounds - 1
		}
	}
	if r.late() && len(r.advisors) > 0 {
		r.slow[r.planning] = slowRounds
	}
}

// advisorOf returns the round's advisor for a database.
func (r *round) advisorOf(ctx context.Context, database types.OID) (*advisor.Advisor, error) {
	if r.late() || r.slow[database] > 0 {
		return nil, errors.New("planning the recorded statements takes too long")
	}
	r.planning = database
	if a := r.advisors[database]; a != nil {
		return a, a.Err()
	}
	in := r.cat.In(database)
	statements, err := r.Cluster.Statements(ctx, in.Database().OID)
	if err != nil {
		return nil, err
	}
	a, err := advisor.New(ctx, advisor.Input{
		Catalog: in, Statements: statements, Shards: r.shards, ReferenceBytes: max(r.policy.TableBytes/referenceShare, 1), Reserve: r.Reserve,
		CountsChanges: true,
	})
	r.advisors[database] = a // also after an error, to show that planning has begun
	return a, err
}

// mayMove reports whether a table may move for the sake of another.
func (r *round) mayMove(rel *catalog.Relation) bool {
	return (rel.Managed() || len(movable(r.cat, rel)) > 0) && !r.decided(rel.OID)
}

// shrinks reports whether a table is already leaving a group, which may end its trouble.
func (r *round) shrinks(g *Group) bool {
	return slices.ContainsFunc(r.log.Decisions, func(d Decision) bool {
		rel, ok := r.cat.ByOID(d.Table)
		return ok && d.State.open() && slices.ContainsFunc(advisor.Leaves(r.cat, rel), func(x *catalog.Relation) bool { return slices.Contains(g.Tables, x) })
	})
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
				c.reason, c.forced = reason, true
			}
		}
	}
	return nil
}

// record adds the moves that a table has caused for a reason. bytes is its size, if the reason rests on that.
func (r *round) record(cause *catalog.Relation, reason string, bytes int64, moves []advisor.Move) {
	if r.late() { // the moves may rest on a part of the statements
		return
	}
	for _, m := range moves {
		rel, _ := r.cat.ByOID(m.Table.OID)
		d := Decision{
			At: r.now, Database: r.cat.In(rel.Database).Database().Name, Name: strings.TrimPrefix(rel.Schema+"."+rel.Name, "public."), Table: rel.OID,
			Strategy: string(m.Strategy), Options: m.Options, Reason: m.Reason, State: Waiting, Since: r.now, Again: rel.Managed(),
		}
		if rel.OID == cause.OID {
			d.Reason, d.Bytes = strings.TrimSpace(reason+" "+m.Reason), bytes
		}
		d.Candidates = m.Candidates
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
	left, _ := d.remaining(r.cat, rel)
	if len(left) == 0 { // the next round ends the decision
		return nil
	}
	next, options := left[0].OID, d.Options+", managed = true"
	switch err := r.Cluster.Begin(ctx, next, options, r.policy.RowsPerSecond); {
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
