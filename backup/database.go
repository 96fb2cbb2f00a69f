package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// databaseImport is the restore of one database. Its failure does not stop those of the others.
type databaseImport struct {
	*restorer
	request catalogcopy.Request
	ledger  ledger
	whole   bool // it is part of the restore of all databases
	stage   importStage
	err     error // that has ended it
}

type importStage int

const (
	notBegun importStage = iota
	closed               // the database has its definitions, and refuses connections
	opened
)

// imports returns the import of one database, or those of all if name is "".
func (r *restorer) imports(name, as string) (all []*databaseImport, err error) {
	add := func(source string, request catalogcopy.Request, err error) {
		if err == nil {
			r.pauseRetention(request)
		}
		request.ID = fmt.Sprintf("%s/%d/%s", r.state.r.id, uint64(r.state.at), source)
		l := newLedger(request.ID, r.state.plan())
		all = append(all, &databaseImport{restorer: r, request: request, ledger: l, whole: name == "", err: err})
	}
	if name != "" {
		objects, err := r.export(name)
		if err != nil {
			return nil, err
		}
		r.addSubscriptions(objects, as)
		objects.KeepUsedRoles()
		add(name, catalogcopy.Request{Database: cmp.Or(as, name), Objects: objects}, nil)
		return all, nil
	}
	for _, d := range r.state.cat.Databases() {
		if d.Importing != "" {
			r.notice("database %s is left out: it was still being restored or copied at this point", d.Name)
			continue
		}
		objects, err := catalogcopy.Export(r.state.cat, d.OID)
		if err == nil {
			r.addSubscriptions(objects, "")
		}
		builtin := slices.Contains([]types.OID{catalog.Template0OID, catalog.Template1OID, catalog.PostgresOID}, d.OID)
		altered := len(d.Settings)+len(d.Subscriptions) > 0 || !slices.Equal(d.ACL, catalog.InitialDatabaseACL(d.OID))
		if err != nil || !builtin || !catalogcopy.Empty(r.state.cat.In(d.OID)) || len(objects.Extensions) > 0 || altered {
			add(d.Name, catalogcopy.Request{Database: d.Name, Objects: objects, MergeRoles: true}, err)
		}
	}
	return all, nil
}

// restoreDatabases opens no database before it has tried to load all, and then opens each that is whole.
func (r *restorer) restoreDatabases(ctx context.Context, name, as string) error {
	all, err := r.imports(name, as)
	if err != nil {
		return err
	}
	resumes := len(all) > 1 && slices.ContainsFunc(all, func(d *databaseImport) bool { return d.isUnfinished(ctx) })
	if err := r.main.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { return beginAll(ctx, conn, all, resumes) }); err != nil {
		return err
	}
	for _, step := range []func(*databaseImport, context.Context, *session) error{
		(*databaseImport).createLedger, (*databaseImport).loadAnyway, (*databaseImport).open,
	} {
		for _, d := range all {
			if d.stage == closed && d.err == nil {
				c := &session{server: r.server, database: d.request.Database}
				d.err = step(d, ctx, c)
				c.close()
			}
		}
	}
	return r.summarize(ctx, all)
}

// beginAll begins the imports in one transaction, so that one target that is not empty changes nothing. If the
// restore resumes, such a target is one that an earlier run has opened.
func beginAll(ctx context.Context, conn *pgx.Conn, all []*databaseImport, resumes bool) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		for _, d := range all {
			if d.err != nil {
				continue
			}
			begin := func(pgx.Tx) error { return d.beginImport(ctx, conn, d.request) }
			if d.stage = closed; len(all) == 1 {
				return begin(tx)
			}
			switch err := pgx.BeginFunc(ctx, tx, begin); {
			case err == nil:
			case pgclient.HasCode(err, "42P04") && resumes:
				d.stage = opened
				d.notice("database %s is already restored", d.request.Database)
			case pgclient.HasCode(err, "42P04", "42501") || pgclient.Code(err) == "" || transient(err):
				return err
			default:
				d.stage, d.err = notBegun, err
			}
		}
		return nil
	})
}

// isUnfinished reports whether an earlier restore of all databases has left the database closed.
func (d *databaseImport) isUnfinished(ctx context.Context) bool {
	conn, err := d.connect(ctx, d.request.Database)
	if err != nil {
		return false
	}
	defer disconnect(conn)
	found, _ := d.ledger.isMarkedWhole(ctx, conn) // the import reports what is wrong
	return found
}

func (d *databaseImport) createLedger(ctx context.Context, c *session) error {
	if err := c.do(ctx, d.ledger.create); err != nil || !d.whole {
		return err
	}
	return c.do(ctx, d.ledger.markWhole)
}

func (d *databaseImport) loadAnyway(ctx context.Context, c *session) error {
	return anywayLoad{restorer: d.restorer, load: func() error { return d.load(ctx, c) }, onTarget: c.do}.run(ctx)
}

// load copies the pieces that the database lacks, compares its tables, and sets its sequences.
func (d *databaseImport) load(ctx context.Context, c *session) error {
	var earlier map[types.OID]*tableProgress
	err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
		earlier, err = d.ledger.read(ctx, conn)
		return err
	})
	if err != nil {
		return err
	}
	var copies []*tableCopy
	for _, rel := range d.request.Objects.Relations {
		if rel.Kind != catalog.KindTable || rel.Partitioned() {
			continue
		}
		source, _ := d.state.cat.ByOID(rel.OID)
		var t *tableCopy
		err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
			if t, err = newTableCopy(ctx, conn, d.restorer, source); err != nil {
				return err
			}
			return t.resume(ctx, conn, &d.ledger, earlier[rel.OID])
		})
		if err != nil {
			return err
		}
		copies = append(copies, t)
	}
	if err := d.copyTables(copies, func(p producer) error { return d.parallel(ctx, d.request.Database, p) }); err != nil {
		return err
	}
	return c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return d.setSequences(ctx, conn, d.request.Objects.Relations)
	})
}

// open completes the definitions, and admits clients.
func (d *databaseImport) open(ctx context.Context, c *session) error {
	err := d.ledger.conclude(ctx, c, func(tx pgx.Tx) error {
		if err := d.ledger.drop(ctx, tx.Conn()); err != nil {
			return err
		}
		return d.finishImport(ctx, tx.Conn(), d.request)
	})
	if err == nil {
		d.stage = opened
	}
	return err
}

// summarize fills in the result, says what is left to do, and returns the failures.
func (r *restorer) summarize(ctx context.Context, all []*databaseImport) error {
	var failures []error
	var open, unfinished []string
	for _, d := range all {
		name := d.request.Database
		r.result.Databases = append(r.result.Databases, name)
		switch d.stage {
		case opened:
			open = append(open, name)
		case closed:
			unfinished = append(unfinished, name)
		}
		if d.err != nil && len(all) > 1 {
			d.err = fmt.Errorf("database %s: %w", name, d.err)
		}
		if d.err != nil && (len(failures) == 0 || ctx.Err() == nil) {
			failures = append(failures, d.err)
		}
	}
	if len(failures) > 0 && len(open) > 0 {
		r.notice("these databases are restored, and open: %s", strings.Join(open, ", "))
	}
	if len(unfinished) > 0 {
		r.notice("the restore is incomplete, and these databases refuse connections until it is run again: %s", strings.Join(unfinished, ", "))
		r.notice("if the repository has grown by then, the next run continues only with --until %s", r.state.at.LSN())
	}
	return errors.Join(failures...)
}
