// Package branchpush sends a branch to a database of another server, through a pipeline.
package branchpush

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/logical"
	"github.com/heliosdb/helios/sql"
)

// Push makes a destination's tables equal to a branch's.
type Push struct {
	Branch      string
	Source      string // a superuser's URL of any database of the branch's cluster
	Destination string
	Follow      bool // go on until the context ends
	Overwrite   bool // also if this is the first push
	Notice      func(string)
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
	from, err := connect(ctx, p.Source)
	if err != nil {
		return done, err
	}
	defer from.Close()
	version, err := p.version(ctx, from)
	if err != nil {
		return done, err
	}
	to, err := connect(ctx, p.Destination)
	if err != nil {
		return done, fmt.Errorf("destination: %w", err)
	}
	defer to.Close()
	pushed, err := pgclient.Rows[schemaVersion](ctx, to, "SELECT branched_at, schema_changes FROM "+records+" WHERE branch = $1", p.Branch)
	if err != nil && !pgclient.HasCode(err, "42P01", "3F000") {
		return done, fmt.Errorf("destination: %w", err)
	}
	pipeline := logical.Pipeline{
		Source: withDatabase(p.Source, p.Branch), Destination: p.Destination, Overwrite: p.Overwrite || len(pushed) > 0, Notice: p.Notice,
		Name: fmt.Sprintf("branch_%x", xxhash.Sum64String(p.Branch)),
	}
	_, err = applier.Store{Conn: to, Name: "pipeline_" + pipeline.Name}.Load(ctx)
	if followed := err == nil; followed && len(pushed) > 0 && pushed[0].BranchedAt == version.BranchedAt {
		if p.Follow {
			return done, pipeline.Run(ctx)
		}
		if err := catchUp(ctx, pipeline); err != nil {
			return done, err
		}
		pushed[0] = version
	}
	if err == nil {
		if err := pipeline.Drop(ctx); err != nil {
			return done, err
		}
	}
	if done, err = p.copy(ctx, from, to, pipeline, pushed, version); err != nil || !p.Follow {
		return done, err
	}
	pipeline.Overwrite = true
	return done, pipeline.Run(ctx)
}

func connect(ctx context.Context, address string) (*pgclient.Conn, error) {
	server, err := pgclient.Parse(address, "helios branch push")
	if err != nil {
		return nil, err
	}
	return server.Connect(ctx)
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

// catchUp applies what the stream of an earlier --follow still holds, definitions included.
func catchUp(ctx context.Context, pipeline logical.Pipeline) error {
	running, err := pipeline.Start(ctx)
	if err != nil {
		return err
	}
	return cmp.Or(running.CatchUp(ctx), running.Stop())
}

// copy brings schema and rows up to date. A definition that the old rows violate waits for the new ones.
func (p Push) copy(ctx context.Context, from, to *pgclient.Conn, pipeline logical.Pipeline, pushed []schemaVersion, version schemaVersion) (done logical.Copied, err error) {
	var waiting []schemacopy.Statement
	if len(pushed) > 0 {
		if pushed[0].BranchedAt != version.BranchedAt {
			pushed[0].Changes = 0 // it was merged since
		}
		if waiting, err = p.definitions(ctx, from, to, pushed[0].Changes, version.Changes); err != nil {
			return done, err
		}
		if waiting, err = p.define(ctx, to, waiting, version, false); err != nil {
			return done, err
		}
	}
	if done, err = pipeline.Copy(ctx); err != nil {
		return done, err
	}
	_, err = p.define(ctx, to, waiting, version, true)
	return done, err
}

// definitions returns some of the branch's definitions, as the destination runs them.
func (p Push) definitions(ctx context.Context, from, to *pgclient.Conn, after, upTo int) (out []schemacopy.Statement, err error) {
	type logged struct {
		Text       string
		SearchPath []string
	}
	rows, err := pgclient.Rows[logged](ctx, from, "SELECT new #>> '{}', key -> 'search_path' FROM helios.diff($1) OFFSET $2::int LIMIT $3::int", p.Branch, after, upTo-after)
	for _, d := range rows {
		tree, err := sql.ParseOne(d.Text)
		if err != nil {
			return nil, err
		}
		if new(schemacopy.Rules).Rewrite(tree, to.Helios) {
			out = append(out, schemacopy.Statement{Text: sql.Print(tree), SearchPath: d.SearchPath})
		}
	}
	return out, err
}

// define runs definitions and records the version in one transaction. Unless it is the last call, it
// returns those that the rows violate.
func (p Push) define(ctx context.Context, to *pgclient.Conn, list []schemacopy.Statement, version schemaVersion, last bool) (waiting []schemacopy.Statement, err error) {
	err = to.Transaction(ctx, func() error {
		for _, s := range list {
			if err := s.Run(ctx, to, p.Notice); !last && pgclient.HasCode(err, "22", "23") {
				p.Notice("to run after the rows: " + s.Text)
				waiting = append(waiting, s)
			} else if err != nil {
				return fmt.Errorf("destination: %w", err)
			}
		}
		err := to.Run(ctx, "CREATE SCHEMA IF NOT EXISTS helios_push; CREATE TABLE IF NOT EXISTS "+records+
			" (branch text PRIMARY KEY, branched_at text NOT NULL, schema_changes integer NOT NULL)")
		if err != nil {
			return err
		}
		return to.Run(ctx, "INSERT INTO "+records+" VALUES ($1, $2, $3) ON CONFLICT (branch) DO UPDATE SET branched_at = $2, schema_changes = $3",
			p.Branch, version.BranchedAt, version.Changes)
	})
	return waiting, err
}
