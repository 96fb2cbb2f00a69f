// Package branchpush sends a branch to a database of another server, through a pipeline.
package branchpush

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/logical"
)

// Push makes a destination's tables equal to a branch's.
type Push struct {
	Branch      string
	Source      string // a superuser's URL of any database of the branch's cluster
	Destination string
	Follow      bool // go on until the context ends
	Overwrite   bool // replace rows that no push of the branch has written
	TrustRoles  bool // as logical.Pipeline.TrustSourceRoles
	Notice      func(string)
	Health      func(error) // as of a logical.Pipeline
}

// records is the destination's table of the branches that were pushed to it.
const records = "helios_push.branches"

// schemaVersion identifies the schema of a branch.
type schemaVersion struct {
	BranchedAt string
	Changes    int
}

// Run pushes. A later push replays the branch's new definitions, and sends only the rows that differ.
func (p Push) Run(ctx context.Context) (done logical.Copied, err error) {
	from, err := connect(ctx, p.Source, pgclient.Server.Connect)
	if err != nil {
		return done, err
	}
	defer from.Close()
	version, err := p.version(ctx, from)
	if err != nil {
		return done, err
	}
	to, err := connect(ctx, p.Destination, pgclient.Server.ConnectReplica)
	if err != nil {
		return done, fmt.Errorf("destination: %w", err)
	}
	defer to.Close()
	pushed, err := p.load(ctx, to)
	if err != nil {
		return done, fmt.Errorf("destination: %w", err)
	}
	pipeline := logical.Pipeline{
		Source: withDatabase(p.Source, p.Branch), Destination: p.Destination, Overwrite: true, Notice: p.Notice, Health: p.Health,
		Name: fmt.Sprintf("branch_%x", xxhash.Sum64String(p.Branch)), TrustSourceRoles: p.TrustRoles,
	}
	_, err = applier.Store{Conn: to, Name: "pipeline_" + pipeline.Name}.Load(ctx)
	if followed := err == nil; followed && pushed != nil && pushed.BranchedAt == version.BranchedAt {
		if p.Follow {
			return done, pipeline.Run(ctx)
		}
		if err := p.endFollowing(ctx, pipeline, to, pushed, version); err != nil {
			return done, err
		}
	} else if followed {
		if err := pipeline.Drop(ctx); err != nil {
			return done, err
		}
	}
	if done, err = p.copy(ctx, from, to, pushed, version); err != nil || !p.Follow {
		return done, err
	}
	return done, pipeline.Run(ctx)
}

const application = "helios branch push"

func connect(ctx context.Context, address string, open func(pgclient.Server, context.Context) (*pgclient.Conn, error)) (*pgclient.Conn, error) {
	server, err := pgclient.Parse(address, application)
	if err != nil {
		return nil, err
	}
	return open(server, ctx)
}

// withDatabase changes the database of a URL or a key=value string.
func withDatabase(address, database string) string {
	if u, err := url.Parse(address); err == nil && u.Scheme != "" {
		query := u.Query()
		query.Del("dbname")
		u.Path, u.RawQuery = "/"+database, strings.ReplaceAll(query.Encode(), "+", "%20")
		return u.String()
	}
	return address + " dbname='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(database) + "'"
}

func (p Push) version(ctx context.Context, from *pgclient.Conn) (v schemaVersion, err error) {
	text, err := pgclient.Value[string](ctx, from, feature.Query)
	if err != nil {
		return v, err
	}
	enabled, err := feature.Parse(text)
	if err := cmp.Or(err, enabled.Require(feature.BranchPush, "helios branch push")); err != nil {
		return v, err
	}
	found, err := pgclient.Rows[schemaVersion](ctx, from, "SELECT branched_at::text, schema_changes FROM helios.branches WHERE branch = $1", p.Branch)
	if err != nil || len(found) == 0 {
		return v, cmp.Or(err, fmt.Errorf("branch %q does not exist", p.Branch))
	}
	return found[0], nil
}

// endFollowing drops the pipeline of an earlier --follow, and records what it has brought as pushed. It leaves the
// pipeline in place if the destination then differs from the branch, and that may not be overwritten.
func (p Push) endFollowing(ctx context.Context, pipeline logical.Pipeline, to *pgclient.Conn, pushed *record, version schemaVersion) error {
	branch, err := connect(ctx, pipeline.Source, pgclient.Server.Connect)
	if err != nil {
		return err
	}
	defer branch.Close()
	const attempts = 3 // the branch may be written meanwhile
	for attempt := 1; ; attempt++ {
		if err := catchUp(ctx, pipeline); err != nil {
			return err
		}
		tables, err := branch.Tables(ctx)
		if err == nil {
			pushed.Digests, err = readDigests(ctx, to, tables)
		}
		if err == nil && !p.Overwrite {
			err = digests{}.checkUnchanged(ctx, branch, pushed.Digests, tables)
		}
		if err == nil {
			break
		}
		if !errors.Is(err, ErrChanged) || attempt == attempts {
			return err
		}
	}
	pushed.schemaVersion = version
	if err := p.store(ctx, to, *pushed); err != nil {
		return err
	}
	return pipeline.Drop(ctx)
}

// catchUp applies what the stream of an earlier --follow still holds, definitions included.
func catchUp(ctx context.Context, pipeline logical.Pipeline) error {
	running, err := pipeline.Start(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(running.CatchUp(ctx), running.Stop())
}

// errSchemaMoved reports a definition between the reading of the version and the snapshot.
var errSchemaMoved = errors.New("the branch's schema changed while the push began: push again")

// copy brings schema and rows up to date, from one snapshot in one transaction. pushed is nil at the first push.
func (p Push) copy(ctx context.Context, from, to *pgclient.Conn, pushed *record, version schemaVersion) (done logical.Copied, err error) {
	source, err := pgclient.Parse(withDatabase(p.Source, p.Branch), application)
	if err != nil {
		return done, err
	}
	branch, err := source.Connect(ctx)
	if err != nil {
		return done, err
	}
	defer branch.Close()
	if err := branch.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return done, err
	}
	snapshot, err := pgclient.Value[string](ctx, branch, "SELECT pg_export_snapshot()")
	if err != nil {
		return done, err
	}
	definitions, err := p.definitions(ctx, from, pushed, version)
	if now, versionErr := p.version(ctx, from); err != nil || now != version {
		return done, cmp.Or(err, versionErr, errSchemaMoved)
	}
	tables, err := branch.Tables(ctx)
	objects, objectsErr := schemacopy.ReadInventory(ctx, branch)
	if err = cmp.Or(err, objectsErr); err != nil {
		return done, err
	}
	trust, err := schemacopy.ReadTrust(ctx, source, p.TrustRoles)
	if err != nil {
		return done, err
	}
	if !to.Helios {
		if definitions, err = p.commitLabels(ctx, to, definitions); err != nil {
			return done, fmt.Errorf("destination: %w", err)
		}
	}
	done.Tables = len(tables)
	err = to.Transaction(ctx, func() error {
		if pushed != nil && !p.Overwrite {
			if err := pushed.guard(ctx, branch, to, tables); err != nil {
				return err
			}
		}
		replay := schemacopy.Replay{Conn: to, Rules: new(schemacopy.Rules), Notice: p.Notice, MayDrop: pushed.had(), Trust: trust}
		load := applier.Load{From: branch, To: to, Tables: tables, Rules: replay.Rules, Notice: p.Notice}
		load.Overwrite, load.TrustRoles = p.Overwrite || pushed != nil, p.TrustRoles
		if err := define(ctx, &replay, definitions); err != nil {
			return fmt.Errorf("destination: %w", err)
		}
		if err := load.ReadSchema(ctx, source, snapshot); err != nil {
			return err
		}
		if done.Deleted, done.Sent, err = load.Run(ctx); err != nil {
			return err
		}
		if err := replay.Finish(ctx, func(t pgclient.Name) bool { return slices.Contains(tables, t) }); err != nil {
			return fmt.Errorf("destination: %w", err)
		}
		err := pgclient.CopySequences(ctx, branch, to) // Finish may have created some
		left, leftErr := readDigests(ctx, to, tables)
		if err = cmp.Or(err, leftErr); err != nil {
			return err
		}
		return p.store(ctx, to, record{version, slices.Collect(maps.Values(objects)), left})
	})
	return done, err
}

func define(ctx context.Context, replay *schemacopy.Replay, definitions []history.Definition) error {
	for _, d := range definitions {
		if err := replay.Add(d); err != nil {
			return err
		}
	}
	return replay.Apply(ctx)
}

// commitLabels runs ALTER TYPE … ADD VALUE ahead of the push, because PostgreSQL lets no transaction use
// a label that it has added. It returns the other definitions. Enumerated types and schemas are created
// here too, but nothing passes a statement that changes what their names mean. It can be repeated.
func (p Push) commitLabels(ctx context.Context, to *pgclient.Conn, list []history.Definition) (rest []history.Definition, err error) {
	var early []schemacopy.Statement
	labels, barrier := false, false
	for _, d := range list {
		tree, err := sql.ParseOne(d.Statement)
		if err != nil {
			return nil, err
		}
		hoist, kind := false, ""
		switch s := tree.(type) {
		case *sql.AlterEnum:
			hoist, barrier = s.Old == "", barrier || s.Old != ""
			labels = labels || hoist && !barrier
		case *sql.CreateEnum:
			hoist = true
		case *sql.CreateSchema:
			hoist = s.Elements == nil && s.Owner == ""
		case *sql.Drop:
			kind = s.Kind
		case *sql.Rename:
			kind = s.Kind
		case *sql.AlterTable:
			kind = s.Kind
		}
		if barrier = barrier || kind == "type" || kind == "schema"; hoist && !barrier {
			early = append(early, schemacopy.Statement{Text: d.Statement, SearchPath: d.SearchPath, Optional: true})
		} else {
			rest = append(rest, d)
		}
	}
	if !labels {
		return list, nil
	}
	return rest, to.Transaction(ctx, func() (err error) {
		for i := 0; i < len(early) && err == nil; i++ {
			err = early[i].Run(ctx, to, p.Notice)
		}
		return err
	})
}

// definitions returns the branch's definitions since a push.
func (p Push) definitions(ctx context.Context, from *pgclient.Conn, pushed *record, version schemaVersion) (list []history.Definition, err error) {
	if pushed == nil {
		return nil, nil
	}
	after := pushed.Changes
	if pushed.BranchedAt != version.BranchedAt {
		after = 0 // it was merged since
	}
	type logged struct {
		Text       string
		SearchPath []string
		Role       string
		Settings   map[string]string
	}
	rows, err := pgclient.Rows[logged](ctx, from, `SELECT new #>> '{}', key -> 'search_path', key ->> 'role', key -> 'settings'
		FROM helios.diff($1, false) OFFSET $2::int LIMIT $3::int`, p.Branch, after, version.Changes-after)
	for _, d := range rows {
		list = append(list, history.Definition{Statement: d.Text, SearchPath: d.SearchPath, Role: d.Role, Settings: d.Settings})
	}
	return list, err
}

// record is a row of records.
type record struct {
	schemaVersion
	Objects []history.Object // of the branch; nil after a push by an earlier version
	Digests digests          // of the destination's tables as the push left them; likewise
}

// had returns what the branch's definitions may drop, or nil for everything.
func (r *record) had() func(history.Object) bool {
	if r == nil || r.Objects == nil {
		return nil
	}
	return func(o history.Object) bool { return slices.Contains(r.Objects, o) }
}

// load returns nil if the branch was never pushed.
func (p Push) load(ctx context.Context, to *pgclient.Conn) (*record, error) {
	found, err := pgclient.Rows[record](ctx, to,
		"SELECT branched_at, schema_changes, to_jsonb(b) -> 'objects', to_jsonb(b) -> 'digests' FROM "+records+" b WHERE branch = $1", p.Branch)
	if len(found) > 0 {
		return &found[0], err
	} else if pgclient.HasCode(err, "42P01", "3F000") {
		return nil, nil
	}
	return nil, err
}

func (p Push) store(ctx context.Context, to *pgclient.Conn, r record) error {
	objects, err := json.Marshal(append([]history.Object{}, r.Objects...))
	sums, sumsErr := json.Marshal(r.Digests)
	if err = cmp.Or(err, sumsErr); err == nil {
		err = to.Run(ctx, "CREATE SCHEMA IF NOT EXISTS helios_push; CREATE TABLE IF NOT EXISTS "+records+
			" (branch text PRIMARY KEY, branched_at text NOT NULL, schema_changes integer NOT NULL); "+
			"ALTER TABLE "+records+" ADD IF NOT EXISTS objects jsonb, ADD IF NOT EXISTS digests jsonb")
	}
	if err != nil {
		return err
	}
	return to.Run(ctx, "INSERT INTO "+records+` VALUES ($1, $2, $3, $4::jsonb, $5::jsonb) ON CONFLICT (branch)
		DO UPDATE SET branched_at = $2, schema_changes = $3, objects = $4::jsonb, digests = $5::jsonb`,
		p.Branch, r.BranchedAt, r.Changes, string(objects), string(sums))
}
