package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

// ErrFileDiffers is what Router returns with Check for a valid file that differs from the running cluster.
var ErrFileDiffers = errors.New("differs from the running cluster")

// check is "helios router --check". It reads what a start would read, and compares the file with the
// cluster if that can be reached. It writes to no file and no store, and listens on no port.
func (o RouterOptions) check(ctx context.Context, w World, file *cluster.File) error {
	if err := o.checkDoor(w, file); err != nil {
		return err
	}
	running, whyNot, err := o.runningMap(ctx, w, file)
	if err != nil {
		return err
	}
	if running == nil {
		fmt.Fprintf(o.Out, "%s is valid. It was not compared with a running cluster: %s.\n", o.Config, whyNot)
		return nil
	}
	differences := file.Differences(running)
	for _, d := range differences {
		fmt.Fprintln(o.Out, d)
	}
	if len(differences) > 0 {
		return fmt.Errorf("%s is valid, but %w, which keeps its own settings", o.Config, ErrFileDiffers)
	}
	fmt.Fprintf(o.Out, "%s is valid and agrees with the running cluster.\n", o.Config)
	return nil
}

// checkDoor reads the certificates and rules that are named. Those of a data directory are left out: a
// start makes them.
func (o RouterOptions) checkDoor(w World, file *cluster.File) error {
	options := o.door(file)
	if options.own == "" {
		if err := mayOpen(file.Listen, options.cert != "", ""); err != nil {
			return err
		}
	} else if options.own = ""; options.ca == "" { // rules may ask for the directory's own authority
		options.rules = ""
	}
	_, err := openDoor(options, w.Logger)
	return err
}

// runningMap returns the map of the file's cluster, or nil and why there is none to compare with.
func (o RouterOptions) runningMap(ctx context.Context, w World, file *cluster.File) (m *cluster.Map, whyNot string, err error) {
	if o.SecretFile == "" && os.Getenv("HELIOS_CLUSTER_SECRET") == "" {
		return nil, "that needs --cluster-secret-file", nil
	}
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return nil, "", err
	}
	if w, err = w.trusting(secret, auth.RouterRole, "router", clusterAddrs(file)...); err != nil {
		return nil, "", err
	}
	to := arrival{world: w, observers: file.Observers, name: file.Cluster}
	store, err := to.store(ctx)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", o.Config, err)
	}
	defer store.Close()
	limited, cancel := context.WithTimeout(ctx, storeAnswer)
	defer cancel()
	switch m, _, err = consensus.ClusterMap(store).Load(limited); {
	case ctx.Err() != nil:
		return nil, "", ctx.Err()
	case errors.Is(err, consensus.ErrNoMap):
		if names, err := to.clusters(ctx); err == nil && len(names) > 0 && !slices.Contains(names, file.Cluster) {
			return nil, "", fmt.Errorf("%s: %w", o.Config, to.unknown(names))
		}
		return nil, "the cluster is not initialized yet", nil
	case err != nil && limited.Err() != nil:
		return nil, "the observers do not answer", nil
	}
	return m, "", err
}
