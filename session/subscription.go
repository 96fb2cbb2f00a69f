package session

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// Subscriptions does the part of CREATE, ALTER and DROP SUBSCRIPTION that is outside the catalog.
type Subscriptions interface {
	// Define works with the publisher, and then calls store with the statement for the catalog.
	Define(ctx context.Context, info *Info, stmt *sql.Subscription, plan ddl.SubscriptionPlan, store func(*sql.Subscription) error) error
}

// subscribe runs a statement about a subscription. What it does at the publisher cannot be rolled
// back, so such a statement must be a transaction of its own.
func subscribe(ctx context.Context, s *Session, x *sql.Subscription, po *portal) (string, error) {
	store := func(x *sql.Subscription) error {
		_, err := s.ddl(ctx, x, po)
		return err
	}
	if s.inner() { // a router has done the rest
		return x.Tag(), store(x)
	}
	if s.host.options.Subscriptions == nil {
		return "", types.Errorf("0A000", "this server does not run subscriptions")
	}
	if err := s.mayWrite(x.Tag()); err != nil {
		return "", err
	}
	if r, lags := s.engine.(Renewer); lags && !s.tx.ddl {
		if _, err := r.Renew(ctx, nil); err != nil {
			return "", err
		}
	}
	plan, err := ddl.PlanSubscription(s.catalog(), x, s.info.User())
	if err == nil && (plan.Refresh || x.Action == "drop" && plan.OID != 0) {
		err = s.outsideBlock(x.Tag())
	}
	if err != nil {
		return "", err
	}
	return x.Tag(), s.host.options.Subscriptions.Define(ctx, s.info, x, plan, store)
}
