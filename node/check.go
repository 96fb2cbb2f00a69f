package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// check compares the tables of all shards with their indexes, key tables and copies, and
// checks all else that spans shards.
func (f *front) check(ctx context.Context) (out []admin.Checked, err error) {
	spanning, diverged, err := repairHost{f}.repairer().Check(ctx)
	if err != nil || diverged {
		return checkedFindings(spanning), err
	}
	cat := f.router.Catalog()
	if out, err = checkDefinitions(ctx, cat, f.router); err != nil {
		return nil, err
	}
	outdated := findOutdated(ctx, cat)
	out = append(out, checkOutdatedKeys(ctx, outdated, f.host)...)
	err = f.router.Check(ctx, func(rel *catalog.Relation, found router.TableChecks) {
		out = append(out, checked(cat, rel, found, outdated)...)
	})
	return append(out, checkedFindings(spanning)...), err
}

// checkedFindings words the findings of a repair as those of a check.
func checkedFindings(found []repair.Finding) (out []admin.Checked) {
	for _, f := range found {
		c := admin.Checked{Database: f.Database, Table: f.Table, Index: cmp.Or(f.Name, "("+string(f.Step)+")"), Result: admin.Different, Rows: f.Rows, Detail: f.Detail}
		switch f.Result {
		case repair.Equal:
			c.Result = admin.Equal
		case repair.Unchecked:
			c.Result = admin.NotCompared
		}
		out = append(out, c)
	}
	return out
}

// check compares the tables of this node's shard with their indexes, at its primary. What key
// tables on other shards have is not known here.
func (m *member) check(ctx context.Context) ([]admin.Checked, error) {
	host := m.changes.branches.Host
	return checkShard(ctx, m.shard.Catalog(), m.engine, host, func(ctx context.Context, table types.OID) (*exec.TableCheck, error) {
		text, err := m.forward.one(ctx, m.o.shard, fmt.Sprintf("SELECT helios.check_table(%d)", table))
		if err != nil {
			return nil, err
		}
		found := &exec.TableCheck{}
		return found, json.Unmarshal([]byte(text), found)
	})
}

// checkShard checks the definitions, and has the tables of one shard compared, one by one.
func checkShard(
	ctx context.Context, cat *catalog.Catalog, process pgcatalog.Node, host *session.Host,
	check func(context.Context, types.OID) (*exec.TableCheck, error),
) (out []admin.Checked, err error) {
	if out, err = checkDefinitions(ctx, cat, process); err != nil {
		return nil, err
	}
	outdated := findOutdated(ctx, cat)
	out = append(out, checkOutdatedKeys(ctx, outdated, host)...)
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Local() {
			continue
		}
		found, err := check(ctx, rel.OID)
		if err != nil {
			return nil, err
		}
		out = append(out, checked(cat, rel, router.TableChecks{rel.OID: found}, outdated)...)
	}
	return out, nil
}

// checked words what was found of a table. An outdated index differs from its table without any damage, and
// checkDefinitions has listed it.
func checked(cat *catalog.Catalog, rel *catalog.Relation, found router.TableChecks, outdated []outdatedIndex) (out []admin.Checked) {
	add := func(name string, rows int64, faults []string, filling bool) {
		c := admin.Checked{Database: cat.In(rel.Database).Database().Name, Table: rel.Schema + "." + rel.Name, Index: name, Result: admin.Equal, Rows: rows}
		if len(faults) > 0 {
			c.Result, c.Detail = admin.Different, strings.Join(faults, "; ")
		} else if filling {
			c.Result, c.Detail = admin.NotCompared, "the index is still being built, or its build has failed and it must be dropped"
		}
		out = append(out, c)
	}
	for _, x := range rel.AllIndexes() {
		if slices.ContainsFunc(outdated, func(y outdatedIndex) bool { return y.OID == x.OID }) {
			continue
		}
		at := slices.IndexFunc(found[rel.OID].Indexes, func(one exec.IndexCheck) bool { return one.OID == x.OID })
		keys := found[x.Global]
		if x.GlobalFilling {
			keys = nil // nobody reads them yet
		}
		if at < 0 || x == rel.PrimaryKey && keys == nil && !rel.Placement.Ordered {
			continue
		}
		one := &found[rel.OID].Indexes[at]
		add(x.Name, max(one.Rows, one.Keys), one.Faults(keys), one.Filling)
	}
	if c := found[rel.OID]; c.Dangling > 0 {
		fault := fmt.Sprintf("%d of %d rows refer to a vector that is missing, such as %s", c.Dangling, c.Rows, c.FirstDangling)
		add("(vectors)", c.Rows, []string{fault}, false)
	}
	if c := found[rel.OID].Copies; c != nil {
		add("(border copies)", c.Copies, c.Faults(), false)
	}
	return out
}
