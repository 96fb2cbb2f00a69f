package subscription

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Define implements session.Subscriptions.
func (m *Manager) Define(ctx context.Context, info *session.Info, stmt *sql.Subscription, plan ddl.SubscriptionPlan, store func(*sql.Subscription) error) error {
	d := definition{Manager: m, info: info, plan: plan, s: subscription{plan.Subscription, info.DatabaseOID}}
	d.s.Owner = m.Catalog().RoleOID(info.User()) // a superuser, which the owner may no longer be
	fresh := stmt.Action == "create" && d.s.Stream == ""
	if fresh {
		d.s.Stream, stmt = pgclient.UniqueName("subscription"), sql.Clone(stmt)
		stmt.Options = append(stmt.Options, sql.Option{Name: "stream", Value: &d.s.Stream})
	}
	if stmt.Action == "create" || stmt.Action == "connection" {
		if _, err := publisher(d.s); err != nil {
			return err
		}
	}
	var err error
	switch {
	case plan.Refresh:
		err = m.withStore(ctx, d.s, func(state applier.Store) error { return d.refresh(ctx, state) })
	case stmt.Action == "drop" && plan.OID != 0:
		err = m.withStore(ctx, d.s, func(state applier.Store) error { return d.drop(ctx, state) })
	case stmt.Action == "create":
		d.notify("WARNING", "tables were not subscribed: enable the subscription, and run ALTER SUBSCRIPTION ... REFRESH PUBLICATION")
	}
	if err == nil {
		err = store(stmt)
	}
	if err != nil && d.createdSlot {
		d.undoSlot(ctx)
	}
	return clientError(ctx, err)
}

// clientError gives an error of another session a SQLSTATE for the user's.
func clientError(ctx context.Context, err error) error {
	if _, own := errors.AsType[*types.Error](err); err == nil || own {
		return err
	}
	return cmp.Or[error](context.Cause(ctx), types.Errorf(cmp.Or(pgclient.Code(err), "55000"), "%v", err))
}

// definition is the work of one statement.
type definition struct {
	*Manager
	info        *session.Info
	plan        ddl.SubscriptionPlan
	s           subscription
	createdSlot bool
}

func (d *definition) notify(severity, format string, args ...any) {
	notice := types.Errorf("00000", format, args...)
	notice.Severity = severity
	d.info.Notice(notice)
}

func (d *definition) connect(ctx context.Context) (server pgclient.Server, conn *pgclient.Conn, err error) {
	if server, err = publisher(d.s); err != nil {
		return server, nil, err
	}
	if conn, err = server.Connect(ctx); err != nil {
		return server, nil, types.Errorf("08006", "could not connect to the publisher: %v", err)
	}
	return server, conn, nil
}

// refresh makes the subscription's tables those of its publications, and creates its slot if asked.
func (d *definition) refresh(ctx context.Context, store applier.Store) error {
	server, conn, err := d.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	tables, err := d.publishedTables(ctx, conn)
	if err != nil {
		return err
	}
	if d.plan.CreateSlot {
		snapshot, err := server.CreateSlot(ctx, d.s.Slot)
		if err != nil {
			return err
		}
		snapshot.Close()
		d.createdSlot = true
		d.notify("NOTICE", "created replication slot %q on publisher", d.s.Slot)
	}
	if err := store.Create(ctx, d.s.Slot, ""); err != nil {
		return err
	}
	return store.Conn.Transaction(ctx, func() error { return store.SetTables(ctx, tables, d.plan.CopyData) })
}

func (d *definition) publishedTables(ctx context.Context, conn *pgclient.Conn) (names []pgclient.Name, err error) {
	existing, err := pgclient.Values[string](ctx, conn, "SELECT pubname::text FROM pg_publication")
	if err != nil {
		return nil, err
	}
	for _, name := range d.s.Publications {
		if !slices.Contains(existing, name) {
			d.notify("WARNING", "publication %q does not exist on the publisher", name)
		}
	}
	published, err := conn.Published(ctx, d.s.Publications)
	for i, t := range published {
		if _, ok := d.Catalog().In(d.s.database).Relation(t.Schema, t.Name.Name); !ok {
			return nil, types.Errorf("42P01", "relation \"%s.%s\" does not exist", t.Schema, t.Name.Name)
		}
		if i > 0 && t.Name == published[i-1].Name && !slices.Equal(t.Columns, published[i-1].Columns) {
			return nil, types.Errorf("0A000", "cannot use different column lists for table %s in different publications", t.Name)
		}
		names = append(names, t.Name)
	}
	return names, err
}

// undoSlot drops the slot of a subscription that could not be created, also after a cancellation.
func (d *definition) undoSlot(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_, conn, err := d.connect(ctx)
	if err == nil {
		defer conn.Close()
		err = conn.DropSlot(ctx, d.s.Slot)
	}
	if err != nil {
		d.notify("WARNING", "replication slot %q remains on the publisher: %v", d.s.Slot, err)
	}
}

// drop removes the slot and the state. It first disables the subscription, which stops its applier
// in whichever process that runs.
func (d *definition) drop(ctx context.Context, store applier.Store) error {
	if d.s.Slot != "" {
		_, conn, err := d.connect(ctx)
		if err != nil {
			return types.AsError(err).WithHint("To drop it without its slot, run ALTER SUBSCRIPTION ... DISABLE and ALTER SUBSCRIPTION ... SET (slot_name = NONE).")
		}
		defer conn.Close()
		if err := disable(ctx, store, d.s); err != nil {
			return err
		}
		if err := conn.DropSlot(ctx, d.s.Slot); err != nil {
			return err
		}
		d.notify("NOTICE", "dropped replication slot %q on publisher", d.s.Slot)
	}
	return store.Drop(ctx)
}
