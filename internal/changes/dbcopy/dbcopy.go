// Package dbcopy carries out CREATE DATABASE with a template that has tables or other objects.
//
// It works like a restore, as an SQL client inside the server's process: a catalog import begins a closed database,
// the rows of one snapshot of the template are copied, and the import is finished. The database has a temporary name
// until that last transaction, so the requested name exists only with the whole copy. A failed copy drops the
// temporary database. If the process dies instead, Run drops it in any process, once the copy's advisory lock is free.
package dbcopy

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// Copier copies databases. It is safe for concurrent use.
type Copier struct {
	// Catalog returns the process's newest catalog, or nil.
	Catalog func() *catalog.Catalog
	// Connect opens a superuser's session that may enter closed databases, and runs users' code only as its owner.
	// The database is a name or a catalog.Address.
	Connect func(ctx context.Context, database string) (*pgclient.Conn, error)
	Logger  *slog.Logger
}

const (
	// namePrefix begins the temporary name of a copy, which is also the ID of its import.
	namePrefix = "helios_copy"

	sweepEvery  = 10 * time.Second
	dropTimeout = 30 * time.Second // after which a failed copy leaves its database to Run
)

// lockKey is the advisory lock that a copy holds in the first database for as long as it runs.
func lockKey(name string) int64 { return int64(xxhash.Sum64String(name)) }

// Copy creates a database, or leaves nothing behind. It returns errors for the client.
func (c *Copier) Copy(ctx context.Context, request *catalogcopy.TemplateCopy) error {
	name := pgclient.UniqueName(namePrefix)
	err := c.copyAs(ctx, name, request)
	if err == nil {
		return nil
	}
	dropping, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	if err := c.drop(dropping, name, true); err != nil {
		c.Logger.Warn("could not drop the unfinished copy of a database yet", "database", name, "err", err)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return &types.Error{Code: pg.Code, Message: pg.Message, Detail: pg.Detail, Hint: pg.Hint}
	}
	return err
}

func (c *Copier) copyAs(ctx context.Context, name string, request *catalogcopy.TemplateCopy) error {
	control, err := c.Connect(ctx, catalog.Address(catalog.DatabaseOID))
	if err != nil {
		return err
	}
	defer control.Close()
	if err := control.Lock(ctx, lockKey(name)); err != nil {
		return err
	}
	source, err := c.Connect(ctx, catalog.Address(request.Template))
	if err != nil {
		return err
	}
	defer source.Close()
	objects, err := c.export(ctx, source, request)
	if err != nil {
		return err
	}
	stage := catalogcopy.Request{Stage: catalogcopy.Begin, Database: name, Objects: objects, ID: name}
	if err := control.Transaction(ctx, func() error { return control.Run(ctx, stage.Statement()) }); err != nil {
		return err
	}
	if err := c.copyRows(ctx, source, name, objects); err != nil {
		return err
	}
	if !sameTables(c.Catalog(), objects) {
		return types.Errorf("55006", "source database %q was altered while it was copied", objects.Database.Name)
	}
	stage.Stage = catalogcopy.Finish
	return control.Transaction(ctx, func() error {
		if err := control.Run(ctx, stage.Statement()); err != nil {
			return err
		}
		return control.Run(ctx, "ALTER DATABASE "+sql.QuoteIdent(name)+" RENAME TO "+sql.QuoteIdent(request.Database.Name))
	})
}

// export returns the template's definitions, and begins the snapshot in which its rows are read. As in PostgreSQL,
// the copy gets none of the template's privileges, settings and comment.
func (c *Copier) export(ctx context.Context, source *pgclient.Conn, request *catalogcopy.TemplateCopy) (*catalogcopy.Objects, error) {
	if err := source.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return nil, err
	}
	objects, err := catalogcopy.Export(c.Catalog(), request.Template)
	if err != nil {
		return nil, err
	}
	if omitted := objects.Omitted(); len(omitted) > 0 {
		return nil, &types.Error{
			Code: "55000", Message: "the template has invalid definitions", Detail: strings.Join(omitted, "\n"),
			Hint: "Run helios check, and drop what it names.",
		}
	}
	d, template := request.Database, objects.Database
	d.OID, d.Name, d.Publications, d.Corrected = template.OID, template.Name, template.Publications, template.Corrected
	objects.Database = d
	for _, role := range objects.Roles {
		role.Settings = nil
	}
	objects.KeepUsedRoles()
	return objects, nil
}

func (c *Copier) copyRows(ctx context.Context, source *pgclient.Conn, name string, objects *catalogcopy.Objects) error {
	target, err := c.Connect(ctx, name)
	if err != nil {
		return err
	}
	defer target.Close()
	for _, rel := range objects.Relations {
		if rel.Kind != catalog.KindTable || rel.Partitioned() || rel.Unfilled {
			continue
		}
		var columns []string
		for _, column := range rel.Visible() {
			columns = append(columns, column.Name)
		}
		table := pgclient.Name{Schema: rel.Schema, Name: rel.Name}
		if _, err := pgclient.Copy(ctx, source, "SELECT "+pgclient.List(columns)+" FROM "+table.String(), target, table, columns); err != nil {
			return err
		}
	}
	return pgclient.CopySequences(ctx, source, target)
}

// sameTables reports whether the exported relations still have their names and columns, by which their rows were
// read. Sessions at other routers can alter a template.
func sameTables(cat *catalog.Catalog, objects *catalogcopy.Objects) bool {
	sameColumn := func(a, b catalog.Column) bool { return a.Name == b.Name && a.Type == b.Type && a.Dropped == b.Dropped }
	return !slices.ContainsFunc(objects.Relations, func(then *catalog.Relation) bool {
		now, ok := cat.ByOID(then.OID)
		return !ok || now.Schema != then.Schema || now.Name != then.Name || !slices.EqualFunc(now.Columns, then.Columns, sameColumn)
	})
}

// drop drops the database of a copy that has released its lock. With own it waits for that, since the cancelled copy may
// still be committing the database's creation.
func (c *Copier) drop(ctx context.Context, name string, own bool) error {
	control, err := c.Connect(ctx, catalog.Address(catalog.DatabaseOID))
	if err != nil {
		return err
	}
	defer control.Close()
	ended := true
	if own {
		err = control.Lock(ctx, lockKey(name))
	} else {
		ended, err = control.TryLock(ctx, lockKey(name))
	}
	if !ended || err != nil {
		return err
	}
	return control.Run(ctx, "DROP DATABASE IF EXISTS "+sql.QuoteIdent(name)+" WITH (FORCE)")
}

// Run drops the databases of copies whose process has died, until ctx ends.
func (c *Copier) Run(ctx context.Context) {
	for retry.Sleep(ctx, sweepEvery) == nil {
		c.Sweep(ctx)
	}
}

// Sweep is one round of Run. It fails in a process that cannot run DDL, and leaves the work to another.
func (c *Copier) Sweep(ctx context.Context) {
	cat := c.Catalog()
	if cat == nil {
		return
	}
	for _, d := range cat.Databases() {
		if d.Importing != d.Name || !strings.HasPrefix(d.Name, namePrefix) {
			continue
		}
		if err := c.drop(ctx, d.Name, false); err != nil {
			c.Logger.Debug("could not drop the unfinished copy of a database", "database", d.Name, "err", err)
		}
	}
}
