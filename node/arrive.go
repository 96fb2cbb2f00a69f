package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
)

// arrival is how a process that starts comes to its cluster: by the observers, under a name.
type arrival struct {
	world     World
	observers []string
	name      string
	patience  time.Duration // for somebody to found a cluster of that name; 0: this process may
	inPrimary bool          // the store may be the one that a primary runs for lack of observers
}

// patience is how long a process waits until its cluster is founded, where there are others: a
// standby may start before its primary.
const patience = 30 * time.Second

// store reaches the control store, or says in plain words why the process is wrong there.
func (a arrival) store(ctx context.Context) (consensus.Store, error) {
	if err := sameAuthority(ctx, a.world, a.observers); err != nil {
		return nil, err
	}
	store, err := dialObservers(ctx, a.world, a.observers, a.name, !a.inPrimary)
	if err != nil {
		return nil, fmt.Errorf("observers: %w", err)
	}
	if err := a.founded(ctx); err != nil {
		store.Close()
		return nil, err
	}
	return store, nil
}

// founded waits until the observers know something of the cluster, or nothing of any: then there is
// no other name that could be meant.
func (a arrival) founded(ctx context.Context) error {
	if a.patience == 0 {
		return nil
	}
	for began := time.Now(); ; {
		names, err := a.clusters(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && (len(names) == 0 || slices.Contains(names, a.name)):
			return nil
		case time.Since(began) < a.patience:
		case err != nil:
			return nil //nolint:nilerr // whoever needs an answer waits as long as it can
		default:
			return a.unknown(names)
		}
		if err := retry.Sleep(ctx, min(checkEvery, a.patience)); err != nil {
			return err
		}
	}
}

func (a arrival) unknown(names []string) error {
	return fmt.Errorf("the observers have no cluster %q, only %s", a.name, `"`+strings.Join(names, `", "`)+`"`)
}

func (a arrival) clusters(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	return a.world.storeCredentials().Clusters(ctx, a.observers)
}

// waiting says that the start takes long, and what may be the reason, until answered is called.
func (a arrival) waiting(ctx context.Context) (answered func()) {
	t := time.AfterFunc(waitingAfter, func() {
		log, names, err := a.world.Logger, []string(nil), error(nil)
		switch names, err = a.clusters(ctx); {
		case ctx.Err() != nil:
		case err != nil:
			log.Warn("still waiting for the observers to respond; check that they are running", "observers", strings.Join(a.observers, ","))
		case !slices.Contains(names, a.name) && len(names) > 0 && a.patience > 0:
			log.Warn("still waiting for the cluster to be initialized; check its name", "why", a.unknown(names))
		default:
			log.Info("the observers respond; startup continues", "observers", strings.Join(a.observers, ","))
		}
	})
	return func() { t.Stop() }
}

const waitingAfter = 3 * time.Second
