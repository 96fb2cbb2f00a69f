package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// RestoreOptions select what to restore. The zero value is everything, at the latest point.
type RestoreOptions struct {
	Until    Point  // 0 is the latest
	Database string // only this database; with Table, the default is the URL's
	As       string // the database's name in the target
	Table    string // only this table, as SQL names it; the default schema is public
	Shard    uint16 // only the rows of this shard, which has lost its disks, into the cluster of the backup
	Reporter
}

// Restored is the result of Restore.
type Restored struct {
	At        Point
	Databases []string // as named in the target
	Tables    int
	Rows      int64
}

// Restore loads a backup into the running cluster or standalone server at a superuser's URL.
//
// A target database must be empty or absent. It refuses connections until all rows have been read
// back and compared. After a failure it stays closed, and the same call resumes the restore. A single
// table is restored in one transaction, into a database that does not have it. A single shard serves
// again when Restore returns, and the routers then reconcile it with the others; Restored counts all
// rows that were read.
func (r *Repository) Restore(ctx context.Context, url string, o RestoreOptions) (Restored, error) {
	if o.As != "" && o.Database == "" && o.Table == "" {
		return Restored{}, errors.New("a new name needs the database or table to restore")
	}
	s, err := newServer(url, catalogcopy.LoaderName, o.Reporter)
	if err != nil {
		return Restored{}, err
	}
	conn, err := s.connect(ctx, "")
	if err != nil {
		return Restored{}, err
	}
	defer disconnect(conn)
	state, err := r.readState(ctx, o.Until, s.reporter)
	if err != nil {
		return Restored{}, err
	}
	defer state.close()
	job := &restorer{server: s, state: state, conn: conn, result: Restored{At: state.at}}
	if o.Shard != 0 {
		err = shardRestorer{restorer: job}.run(ctx, o)
	} else if o.Table != "" {
		err = job.restoreTable(ctx, cmp.Or(o.Database, s.config.Database), o.As, o.Table)
	} else {
		err = job.restoreDatabases(ctx, o.Database, o.As)
	}
	return job.result, err
}

// restorer is the state of one Restore.
type restorer struct {
	*server
	state  *state
	conn   *pgx.Conn // in the URL's database
	result Restored
}

func (r *restorer) export(name string) (*catalogcopy.Objects, error) {
	var names []string
	for _, d := range r.state.cat.Databases() {
		if d.Name == name {
			return catalogcopy.Export(r.state.cat, d.OID)
		}
		names = append(names, d.Name)
	}
	return nil, fmt.Errorf("the backup has no database %q at %s; it has %s", name, r.state.at, strings.Join(names, ", "))
}

// requests returns the import of one database, or of all if name is "".
func (r *restorer) requests(name, as string) (all []catalogcopy.Request, err error) {
	id := fmt.Sprintf("%s/%d/", r.state.r.id, uint64(r.state.at))
	if name != "" {
		objects, err := r.export(name)
		if err != nil {
			return nil, err
		}
		objects.KeepUsedRoles()
		return []catalogcopy.Request{{Database: cmp.Or(as, name), Objects: objects, ID: id + name}}, nil
	}
	for _, d := range r.state.cat.Databases() {
		objects, err := catalogcopy.Export(r.state.cat, d.OID)
		if err != nil {
			return nil, err
		}
		builtin := slices.Contains([]types.OID{catalog.Template0OID, catalog.Template1OID, catalog.PostgresOID}, d.OID)
		if !builtin || !catalogcopy.Empty(r.state.cat.In(d.OID)) || len(objects.Extensions)+len(d.Settings) > 0 {
			all = append(all, catalogcopy.Request{Database: d.Name, Objects: objects, ID: id + d.Name, MergeRoles: true})
		}
	}
	return all, nil
}

// restoreDatabases begins all imports in one transaction and finishes them in another, so that one
// target that is not empty changes nothing, and all databases open together.
func (r *restorer) restoreDatabases(ctx context.Context, name, as string) error {
	requests, err := r.requests(name, as)
	if err != nil {
		return err
	}
	if err := pgx.BeginFunc(ctx, r.conn, func(pgx.Tx) error { return r.beginImports(ctx, r.conn, requests) }); err != nil {
		return err
	}
	for _, request := range requests {
		r.result.Databases = append(r.result.Databases, request.Database)
	}
	for _, request := range requests {
		if err == nil {
			err = r.loadDatabase(ctx, request)
		}
	}
	if err == nil {
		err = pgx.BeginFunc(ctx, r.conn, func(pgx.Tx) error { return importStage(ctx, r.conn, catalogcopy.Finish, requests) })
	}
	if err != nil {
		r.notice("the restore is incomplete, and these databases refuse connections until it is run again: %s", strings.Join(r.result.Databases, ", "))
	}
	return err
}

func importStage(ctx context.Context, conn *pgx.Conn, stage catalogcopy.Stage, requests []catalogcopy.Request) error {
	for _, request := range requests {
		request.Stage = stage
		text, err := json.Marshal(request)
		if err != nil {
			return err
		}
		if _, err := conn.Exec(ctx, sql.Print(&sql.ImportCatalog{Request: string(text)})); err != nil {
			return err
		}
	}
	return nil
}

// beginImports sets the passwords of new roles by ALTER ROLE, whose text logs and views hide.
func (r *restorer) beginImports(ctx context.Context, conn *pgx.Conn, requests []catalogcopy.Request) error {
	rows, _ := conn.Query(ctx, "SELECT rolname::text FROM pg_catalog.pg_roles") // CollectRows reports the error
	existing, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	if err := importStage(ctx, conn, catalogcopy.Begin, requests); err != nil {
		return err
	}
	for _, role := range requests[0].Objects.Roles { // all requests have the same
		if source, _ := r.state.cat.Role(role.Name); source.Password != "" && !slices.Contains(existing, role.Name) {
			if _, err := conn.Exec(ctx, "ALTER ROLE "+sql.QuoteIdent(role.Name)+" PASSWORD "+sql.QuoteLiteral(source.Password)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *restorer) loadDatabase(ctx context.Context, request catalogcopy.Request) error {
	conn, err := r.connect(ctx, request.Database)
	if err != nil {
		return err
	}
	defer disconnect(conn)
	var loaders []*tableLoader
	for _, rel := range request.Objects.Relations {
		if rel.Kind != catalog.KindTable || rel.Partitioned() {
			continue
		}
		source, _ := r.state.cat.ByOID(rel.OID)
		l, err := newTableLoader(ctx, conn, r.state, source, r.reporter)
		if err != nil {
			return err
		}
		if complete, err := l.resume(ctx, conn); err != nil {
			return err
		} else if complete {
			r.notice("table %s is already loaded", l.name)
			r.count(l)
		} else {
			loaders = append(loaders, l)
		}
	}
	if err := r.load(loaders, func(tasks []task) error { return r.parallel(ctx, request.Database, tasks) }); err != nil {
		return err
	}
	return r.setSequences(ctx, conn, request.Objects.Relations)
}

// load copies tables and compares them, with run executing each phase's tasks.
func (r *restorer) load(loaders []*tableLoader, run func([]task) error) error {
	var copies, checks []task
	var estimate int64
	for _, l := range loaders {
		copies, checks = append(copies, l.tasks(false)...), append(checks, l.verify)
		estimate += max(l.rows.base.Rows, l.rows.changes)
	}
	r.begin("loading", estimate)
	if err := run(copies); err != nil {
		return err
	}
	before := r.result.Rows
	for _, l := range loaders {
		r.count(l)
	}
	r.begin("comparing", r.result.Rows-before)
	return run(checks)
}

func (r *restorer) count(l *tableLoader) {
	r.result.Tables++
	r.result.Rows += l.mu.want.Rows
}
