package branchpush

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
)

// ErrChanged refuses a push that would undo the destination's own writes, unless Overwrite is set.
var ErrChanged = errors.New("the destination has changed it since the last push")

// digests summarize the rows of tables, by their names as SQL. An empty table has "".
type digests map[string]string

// readDigests leaves out the tables that do not exist.
func readDigests(ctx context.Context, conn *pgclient.Conn, tables []pgclient.Name) (digests, error) {
	all := digests{}
	for _, name := range tables {
		t, err := conn.Describe(ctx, name)
		if errors.Is(err, pgclient.ErrNoTable) {
			continue
		} else if err != nil {
			return nil, err
		}
		if all[name.String()], err = (tablediff.Side{Conn: conn, Table: t, Columns: t.Stored()}).Digest(ctx); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkUnchanged refuses a table whose present digest is neither the one in d nor that of the branch's table.
func (d digests) checkUnchanged(ctx context.Context, branch *pgclient.Conn, present digests, tables []pgclient.Name) error {
	for _, table := range tables {
		now, exists := present[table.String()]
		if !exists || now == d[table.String()] {
			continue
		}
		theirs, err := readDigests(ctx, branch, []pgclient.Name{table})
		if same, ok := theirs[table.String()]; err != nil || !ok || same != now {
			return cmp.Or(err, fmt.Errorf("table %s: %w", table, ErrChanged))
		}
	}
	return nil
}

// guard locks the destination's tables that the branch has or had, until the open transaction ends, and refuses
// those that others have written since the recorded push.
func (r *record) guard(ctx context.Context, branch, to *pgclient.Conn, ofBranch []pgclient.Name) error {
	tables, err := to.Tables(ctx)
	if err != nil {
		return err
	}
	tables = slices.DeleteFunc(tables, func(t pgclient.Name) bool {
		_, pushed := r.Digests[t.String()]
		return !pushed && !slices.Contains(ofBranch, t)
	})
	for _, t := range tables {
		if err := to.Run(ctx, "LOCK TABLE ONLY "+t.String()+" IN SHARE ROW EXCLUSIVE MODE"); err != nil {
			return err
		}
	}
	present, err := readDigests(ctx, to, tables)
	if err != nil {
		return err
	}
	return r.Digests.checkUnchanged(ctx, branch, present, tables)
}
