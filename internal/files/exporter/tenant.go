package exporter

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/objstore"
	"github.com/heliosdb/helios/internal/files/tenancy"
)

// runTenant exports each of a tenant's tables to a subfolder. One connection reads them all, since they are on one shard.
func runTenant(ctx context.Context, o Options) (total Result, err error) {
	whole := &export{Options: o}
	if whole.store, err = objstore.Open(o.Destination); err != nil {
		return total, err
	}
	conn, err := o.connect(ctx)
	if err != nil {
		return total, err
	}
	defer conn.Close()
	if err := conn.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return total, err
	}
	tables, err := tenantExports(ctx, conn, o)
	if err != nil {
		return total, err
	}
	if err := whole.claim(ctx); err != nil {
		return total, err
	}
	for _, e := range tables {
		e.Progress = func(rows, _ int64) { o.Progress(total.Rows+rows, 0) }
		if e.store, err = objstore.Open(e.Destination); err == nil {
			err = e.claim(ctx)
		}
		if err == nil {
			err = e.write(ctx, []reader{{conn, e.Query}})
		}
		if err != nil {
			return Result{}, whole.unfinished(fmt.Errorf("table %s: %w", e.Table, err))
		}
		r := e.result()
		total = Result{total.Rows + r.Rows, total.Files + r.Files, total.Bytes + r.Bytes, append(total.Tables, e.Table)}
	}
	return total, whole.store.Delete(ctx, whole.marker())
}

// tenantExports prepares the export of each table, so that most failures come before the first file.
func tenantExports(ctx context.Context, conn *pgclient.Conn, o Options) (exports []*export, _ error) {
	set, err := tenancy.Find(ctx, conn, *o.Tenant)
	if err != nil {
		return nil, err
	}
	unused := slices.Clone(o.AsText)
	for _, t := range set.Tables {
		e := &export{Options: o}
		e.Table, e.Query = t.String(), "SELECT * FROM "+set.Rows(t)
		e.Destination = strings.TrimSuffix(o.Destination, "/") + "/" + folderName(t.Schema) + "." + folderName(t.Name.Name)
		e.AsText = slices.DeleteFunc(slices.Clone(o.AsText), func(name string) bool { return !slices.Contains(t.Columns, name) })
		unused = slices.DeleteFunc(unused, func(name string) bool { return slices.Contains(t.Columns, name) })
		if e.columns, err = describe(ctx, conn, e.Query, &e.Options); err == nil {
			err = conn.Run(ctx, e.Query+" LIMIT 0") // checks the privileges and the tenant's value
		}
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", t, err)
		}
		exports = append(exports, e)
	}
	if len(unused) > 0 {
		return nil, fmt.Errorf("--as-text: none of the tenant's tables has a column %q", unused[0])
	}
	for _, sentence := range set.LeftOut {
		o.Notice(sentence)
	}
	return exports, nil
}

// folderName writes each byte of a name that a path or URL could misread as a tilde and two hexadecimal digits.
func folderName(name string) string {
	var out strings.Builder
	for _, c := range []byte(name) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-' {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, "~%02X", c)
		}
	}
	return out.String()
}
