package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// RestoreOptions select what to restore. The zero value is everything, at the latest point.
type RestoreOptions struct {
	Until    Point   // 0 is the latest
	Database string  // only this database; with Table, the default is the URL's
	As       string  // the database's name in the target
	Table    string  // only this table, as SQL names it; the default schema is public
	Shard    uint16  // only the rows of this shard, which has lost its disks, into the cluster of the backup
	Tenant   *Tenant // only the rows of this tenant, in place of those that it has; Database is as with Table
	// KeepRetention restores helios.retention, which then drops the rows that have expired.
	KeepRetention bool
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
// A target database must be empty or absent. It refuses connections until all its rows have been read
// back and compared. Restore continues through failovers and lost connections. After a failure, the
// databases that it concerns stay closed, and the same call continues where this one has stopped. A
// single table appears at once, in a database that does not have it, and a tenant's rows are replaced at once. A single shard
// serves again when Restore returns, and the routers then reconcile it with the others; Restored
// counts the rows that this call has sent to it.
func (r *Repository) Restore(ctx context.Context, url string, o RestoreOptions) (Restored, error) {
	if o.As != "" && o.Database == "" && o.Table == "" && o.Tenant == nil {
		return Restored{}, errors.New("a new name needs the database or table to restore")
	}
	var filter rowFilter
	if o.Tenant != nil {
		if o.Table != "" || o.Shard != 0 {
			return Restored{}, errors.New("a tenant cannot be restored together with a table or a shard")
		}
		filter = func(*catalog.Relation, []byte) rowUse { return ignoreRow } // the catalog says which rows to read
	}
	s, err := newServer(url, catalogcopy.LoaderName, o.Reporter)
	if err != nil {
		return Restored{}, err
	}
	main, err := s.open(ctx)
	if err != nil {
		return Restored{}, err
	}
	defer main.close()
	state, err := r.readState(ctx, o.Until, s.reporter, filter)
	if err != nil {
		return Restored{}, err
	}
	defer state.close()
	job := &restorer{server: s, state: state, main: main, result: Restored{At: state.at}, keepRetention: o.KeepRetention}
	if o.Shard != 0 {
		err = job.restoreShard(ctx, o)
	} else if o.Tenant != nil {
		err = job.restoreTenant(ctx, cmp.Or(o.Database, s.config.Database), o.As, o.Tenant)
	} else if o.Table != "" {
		err = job.restoreTable(ctx, cmp.Or(o.Database, s.config.Database), o.As, o.Table)
	} else {
		err = job.restoreDatabases(ctx, o.Database, o.As)
	}
	for i := 0; i < len(job.reminders) && err == nil; i++ {
		job.notice("%s", job.reminders[i])
	}
	return job.result, err
}

// restorer is the state of one Restore.
type restorer struct {
	*server
	state  *state
	main   *session // in the URL's database
	result Restored

	keepRetention bool
	reminders     []string
}

// remind adds a notice for the end of the restore, once.
func (r *restorer) remind(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.reminders, text) {
		r.reminders = append(r.reminders, text)
	}
}

func (r *restorer) export(name string) (*catalogcopy.Objects, error) {
	var names []string
	for _, d := range r.state.cat.Databases() {
		if d.Name == name && d.Importing != "" {
			return nil, fmt.Errorf("database %q was still being restored or copied at %s", name, r.state.at)
		}
		if d.Name == name {
			return catalogcopy.Export(r.state.cat, d.OID)
		}
		names = append(names, d.Name)
	}
	return nil, fmt.Errorf("the backup has no database %q at %s; it has %s", name, r.state.at, strings.Join(names, ", "))
}

func runStage(ctx context.Context, conn *pgx.Conn, stage catalogcopy.Stage, request catalogcopy.Request) error {
	request.Stage = stage
	_, err := conn.Exec(ctx, request.Statement())
	return err
}

// beginImport sets the passwords of new roles by ALTER ROLE, whose text logs and views hide.
func (r *restorer) beginImport(ctx context.Context, conn *pgx.Conn, request catalogcopy.Request) error {
	rows, _ := conn.Query(ctx, "SELECT rolname::text FROM pg_catalog.pg_roles") // CollectRows reports the error
	existing, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	if err := runStage(ctx, conn, catalogcopy.Begin, request); err != nil {
		return err
	}
	for _, omitted := range request.Objects.Omitted() {
		r.notice("in database %q, %s", request.Database, omitted)
	}
	for _, role := range request.Objects.Roles {
		if source, _ := r.state.cat.Role(role.Name); source.Password != "" && !slices.Contains(existing, role.Name) {
			if _, err := conn.Exec(ctx, "ALTER ROLE "+sql.QuoteIdent(role.Name)+" PASSWORD "+sql.QuoteLiteral(source.Password)); err != nil {
				return err
			}
		}
	}
	return nil
}
