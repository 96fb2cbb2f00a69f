package repair

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// About returns a Finding about a table, or about something of it that has a name.
func About(step Step, cat *catalog.Catalog, rel *catalog.Relation, name string) Finding {
	return Finding{Step: step, Result: Equal, Database: cat.In(rel.Database).Database().Name, Table: rel.Schema + "." + rel.Name, Name: name}
}

// eachDatabase calls f with a session in each database that has a table or sequence for which wanted holds.
func (r *Repairer) eachDatabase(ctx context.Context, step Step, wanted func(*catalog.Relation) bool, f func(*catalog.Catalog, *pgclient.Conn) ([]Finding, error)) (all []Finding, err error) {
	cat := r.o.Catalog()
	for _, d := range cat.Databases() {
		if !slices.ContainsFunc(slices.Collect(cat.In(d.OID).Relations()), wanted) {
			continue
		}
		conn, err := r.o.Connect(ctx, d.OID, "")
		if lasting(err) { // it accepts no connections
			all = append(all, Finding{Step: step, Result: Unchecked, Database: d.Name, Detail: serverMessage(err)})
			continue
		} else if err != nil {
			return all, err
		}
		found, err := f(cat.In(d.OID), conn)
		conn.Close()
		if all = append(all, found...); err != nil {
			return all, err
		}
	}
	return all, nil
}

// lasting reports whether a statement has failed for a reason of its own, and not of the cluster's.
// One such object must not keep a repair from ending.
func lasting(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	inFunction := strings.Contains(e.Where, "PL/pgSQL function") // which can raise any code
	return inFunction || !slices.Contains([]string{"08", "40", "53", "57", "58", "72"}, e.Code[:2])
}

// serverMessage words a lasting error. It leaves out the message of a data error, which may quote a row.
func serverMessage(err error) string {
	e, _ := errors.AsType[*pgconn.PgError](err)
	if strings.HasPrefix(e.Code, "2") {
		return "SQLSTATE " + e.Code
	}
	return e.Message
}

// sequences advances each sequence past the values in the columns that draw from it.
func (r *Repairer) sequences(ctx context.Context, mend bool) ([]Finding, error) {
	isSequence := func(rel *catalog.Relation) bool { return rel.Sequence != nil }
	return r.eachDatabase(ctx, Sequences, isSequence, func(cat *catalog.Catalog, conn *pgclient.Conn) (all []Finding, err error) {
		columns, err := conn.SerialColumns(ctx)
		if err != nil {
			return nil, err
		}
		for _, c := range columns {
			if sequence, err := cat.Resolve(nil, sql.Name{c.Sequence.Schema, c.Sequence.Name}); err != nil || !ownsPosition(cat, sequence) {
				continue
			}
			f := Finding{Step: Sequences, Result: Equal, Database: cat.Database().Name, Table: c.Table.Schema + "." + c.Table.Name, Name: c.Sequence.Name}
			furthest, err := conn.FurthestAhead(ctx, c, conn)
			if furthest != nil {
				f.Result, f.Detail = Planned, fmt.Sprintf("the sequence is behind the values of column %q", c.Column)
			}
			if furthest != nil && mend {
				f.Result, err = Repaired, conn.AdvanceSequence(ctx, c.Sequence, pgclient.Position{Value: *furthest, Called: true})
			}
			if lasting(err) {
				f.Result, f.Detail = Unchecked, serverMessage(err)
			} else if err != nil {
				return all, err
			}
			all = append(all, f)
		}
		return all, nil
	})
}

// ownsPosition reports whether a sequence alone supplies its values. A branch may share its parent's
// position, and regions draw interleaved values from one position each.
func ownsPosition(cat *catalog.Catalog, sequence *catalog.Relation) bool {
	return cat.MaySetSequence(sequence.OID) == nil && cat.RegionOf(sequence).Stripes() <= 1
}

// rule is a constraint with the query for the rows that break it.
type rule struct {
	name, query, detail string
	role                string // to run the query as, if it has the owner's expressions
}

// constraints counts the rows that break a constraint which spans shards. After a loss it also checks
// those of single rows, since a shard may have lost the statements that made its rows fit them.
func (r *Repairer) constraints(ctx context.Context, lost bool) ([]Finding, error) {
	whole := r.o.Catalog()
	hasRules := func(rel *catalog.Relation) bool { return len(rulesOf(whole, rel, lost)) > 0 }
	return r.eachDatabase(ctx, Constraints, hasRules, func(cat *catalog.Catalog, conn *pgclient.Conn) (all []Finding, err error) {
		owner := ownerSession{connect: r.o.Connect, database: cat.Database().OID}
		defer owner.close()
		for rel := range cat.Relations() {
			for _, x := range rulesOf(cat, rel, lost) {
				f := About(Constraints, cat, rel, x.name)
				if f.Rows, err = x.count(ctx, rel, conn, &owner); f.Rows > 0 {
					f.Result, f.Detail, f.Inspect = Conflict, fmt.Sprintf(x.detail, f.Rows), x.query
				} else if errors.Is(err, errTooSlow) {
					f.Result, f.Detail = Unchecked, err.Error()
				} else if lasting(err) {
					f.Result, f.Detail = Unchecked, serverMessage(err)
				} else if err != nil {
					return all, err
				}
				all = append(all, f)
			}
		}
		return all, nil
	})
}

// An owner's expression may never end, and a repair holds up all later ones. So it gets ownerTime, and ownerRowTime
// for each row of its table.
const ownerTime, ownerRowTime = time.Minute, time.Millisecond

var errTooSlow = errors.New("its expression has taken over a minute and a millisecond for each row")

// count returns the number of rows that break the rule. The superuser's session evaluates only Helios'
// own expressions.
func (x rule) count(ctx context.Context, rel *catalog.Relation, superuser *pgclient.Conn, owner *ownerSession) (rows int64, err error) {
	const count = "SELECT pg_catalog.count(*) FROM "
	query := count + "(" + x.query + ") AS broken"
	if x.role == "" {
		return pgclient.Value[int64](ctx, superuser, query)
	}
	all, err := pgclient.Value[int64](ctx, superuser, count+nameOf(rel))
	if err != nil {
		return 0, err
	}
	conn, err := owner.of(ctx, x.role)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, ownerTime+time.Duration(all)*ownerRowTime, errTooSlow)
	defer cancel()
	if rows, err = pgclient.Value[int64](ctx, conn, query); err != nil && ctx.Err() != nil {
		owner.close()
		return 0, context.Cause(ctx)
	}
	return rows, err
}

// ownerSession keeps one session at a time, of the owner whose expressions are being evaluated.
type ownerSession struct {
	connect  func(ctx context.Context, database types.OID, role string) (*pgclient.Conn, error)
	database types.OID
	role     string
	conn     *pgclient.Conn // nil if none is open
}

// of returns a session of a role, which is valid until the next call.
func (o *ownerSession) of(ctx context.Context, role string) (_ *pgclient.Conn, err error) {
	if o.conn == nil || o.role != role {
		o.close()
		o.role = role
		o.conn, err = o.connect(ctx, o.database, role)
	}
	return o.conn, err
}

func (o *ownerSession) close() {
	if o.conn != nil {
		o.conn.Close()
		o.conn = nil
	}
}

// rulesOf lists the constraints of a table that rows on different shards can break together, and after a
// loss also those that one shard enforces.
func rulesOf(cat *catalog.Catalog, rel *catalog.Relation, lost bool) (rules []rule) {
	if rel.Kind != catalog.KindTable || rel.Hidden || rel.Virtual || rel.Local() {
		return nil
	}
	for _, k := range rel.Constraints {
		if parent, ok := cat.ByOID(k.RefTable); ok && k.Kind == 'f' && k.Valid && k.Parent == 0 {
			rules = append(rules, rule{name: k.Name, query: orphansQuery(rel, parent, k), detail: "%d rows reference no row"})
		}
	}
	owner, ok := cat.RoleByOID(rel.Owner)
	if !ok || rel.Partitioned() || rel.Materialized() {
		return rules
	}
	for _, x := range rel.Indexes {
		if len(x.Excludes) > 0 && (lost || !excludesLocally(rel, x)) {
			rules = append(rules, rule{name: x.Name, query: excludedQuery(rel, x), detail: "%d rows conflict with another row", role: owner.Name})
		}
		if lost && x.Unique && x.Deferrable && !x.Filling { // its global index has room for equal keys
			rules = append(rules, rule{name: x.Name, query: DuplicatesQuery(rel, x), detail: "%d keys belong to several rows", role: owner.Name})
		}
	}
	if lost {
		rules = append(rules, rowRules(rel, owner.Name)...)
	}
	return rules
}

// rowRules lists a table's NOT NULL and CHECK constraints. num_nulls keeps the planner from trusting the former.
func rowRules(rel *catalog.Relation, owner string) (rules []rule) {
	from := "SELECT * FROM " + nameOf(rel) + " WHERE "
	key, _ := rel.PrimaryKey.Columns()
	var required []string
	for i := range rel.Columns {
		if c := &rel.Columns[i]; c.NotNull && !c.Dropped && !c.Hidden && !slices.Contains(key, c.Num) {
			required = append(required, "num_nulls("+sql.QuoteIdent(c.Name)+") > 0")
		}
	}
	if len(required) > 0 {
		rules = append(rules, rule{name: "(not null)", query: from + strings.Join(required, " OR "), detail: "%d rows have NULL in a NOT NULL column"})
	}
	for _, k := range rel.Constraints {
		if k.Kind == 'c' && k.Valid {
			rules = append(rules, rule{name: k.Name, query: from + "(" + k.Expr + ") IS FALSE", detail: "%d rows fail the check", role: owner})
		}
	}
	return rules
}

// excludesLocally reports whether the rows that an exclusion constraint compares are on one shard.
func excludesLocally(rel *catalog.Relation, x *catalog.Index) bool {
	p := rel.Placement
	equal := func(num int16) bool {
		i := slices.IndexFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == num })
		return i >= 0 && x.Excludes[i] == "="
	}
	return p.Strategy == catalog.Single || p.Strategy == catalog.Reference ||
		len(p.KeyColumns) > 0 && p.Strategy != catalog.Vector && p.Strategy != catalog.Geo && !slices.ContainsFunc(p.KeyColumns, func(num int16) bool { return !equal(num) })
}

func nameOf(rel *catalog.Relation) string { return sql.Name{rel.Schema, rel.Name}.String() }

func columnOf(rel *catalog.Relation, num int16) string {
	return sql.QuoteIdent(rel.Columns[num-1].Name)
}

func orphansQuery(child, parent *catalog.Relation, k catalog.Constraint) string {
	var present, equal []string
	for i, num := range k.Columns {
		own, key := "c."+columnOf(child, num), parent.Columns[k.RefColumns[i]-1]
		present = append(present, own+" IS NOT NULL")
		if child.Columns[num-1].Collation != key.Collation && key.Collation != "" {
			own += " COLLATE " + sql.QuoteIdent(key.Collation)
		}
		equal = append(equal, "p."+sql.QuoteIdent(key.Name)+" = "+own)
	}
	return fmt.Sprintf("SELECT c.* FROM %s AS c WHERE %s AND NOT EXISTS (SELECT FROM %s AS p WHERE %s)",
		nameOf(child), strings.Join(present, " AND "), nameOf(parent), strings.Join(equal, " AND "))
}

func keysOf(rel *catalog.Relation, x *catalog.Index) (keys []string) {
	for _, k := range x.Keys {
		if k.Column != 0 {
			keys = append(keys, columnOf(rel, k.Column))
		} else {
			keys = append(keys, "("+k.Expr+")")
		}
	}
	return keys
}

// excludedQuery selects the keys that conflict with more rows than their own.
func excludedQuery(rel *catalog.Relation, x *catalog.Index) string {
	var list, other, own []string
	for i, key := range keysOf(rel, x) {
		list = append(list, fmt.Sprintf("%s AS key%d", key, i+1))
		other = append(other, fmt.Sprintf("b.key%d %s a.key%[1]d", i+1, x.Excludes[i]))
		own = append(own, fmt.Sprintf("a.key%d %s a.key%[1]d", i+1, x.Excludes[i]))
	}
	rows := "SELECT " + strings.Join(list, ", ") + " FROM " + nameOf(rel)
	if x.Where != "" {
		rows += " WHERE " + x.Where
	}
	return fmt.Sprintf("SELECT a.* FROM (%s) AS a WHERE (SELECT pg_catalog.count(*) FROM (%[1]s) AS b WHERE %s) > (%s)::integer",
		rows, strings.Join(other, " AND "), strings.Join(own, " AND "))
}

// DuplicatesQuery returns the query for the keys that several rows have in a unique index.
func DuplicatesQuery(rel *catalog.Relation, x *catalog.Index) string {
	keys := strings.Join(keysOf(rel, x), ", ")
	where := "true"
	if !x.NullsNotDistinct {
		where = "num_nulls(" + keys + ") = 0"
	}
	if x.Where != "" {
		where += " AND (" + x.Where + ")"
	}
	return fmt.Sprintf("SELECT %s, count(*) FROM %s WHERE %s GROUP BY %[1]s HAVING count(*) > 1", keys, nameOf(rel), where)
}

// Damaged turns a shard's JSON list of shardproto.Damage into conflicts.
func Damaged(cat *catalog.Catalog, shard cluster.ShardID, answer []byte) (found []Finding, err error) {
	var list []shardproto.Damage
	err = json.Unmarshal(answer, &list)
	for _, d := range list {
		rel, ok := cat.ByOID(d.Table)
		if !ok {
			continue
		}
		f := About(Catalog, cat, rel, d.Name)
		f.Result, f.Once, f.Rows, f.Detail = Conflict, true, d.Rows, fmt.Sprintf("shard %d: %s", shard, d.Detail)
		f.Inspect = "SELECT * FROM " + nameOf(rel)
		if rel.Placement.Strategy == catalog.Hash {
			f.Inspect += fmt.Sprintf(" WHERE helios_slot IN (SELECT slot FROM helios.slots WHERE shard = %d)", shard)
		}
		if i := slices.IndexFunc(rel.Indexes, func(x *catalog.Index) bool { return x.Name == d.Name }); i >= 0 {
			f.Inspect = DuplicatesQuery(rel, rel.Indexes[i])
		}
		found = append(found, f)
	}
	return found, err
}
