package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// origin is what shows which cluster a snapshot was taken of.
type origin struct {
	id      string // the system ID; a cluster below protocol version 11 has none
	archive string
	cat     *catalog.Catalog // needed only to compare with an origin that has no ID
}

// same reports whether two origins are one cluster. Without IDs, a common archive proves that, and so
// does the password verifier of the first superuser: its salt is random, and no restore copies it.
func (o origin) same(other origin) bool {
	switch {
	case o.id != "" && other.id != "":
		return o.id == other.id
	case o.archive != "" && o.archive == other.archive:
		return true
	}
	return slices.ContainsFunc(o.cat.Roles(), func(role *catalog.Role) bool {
		twin, ok := other.cat.RoleByOID(role.OID)
		return ok && role.OID < types.FirstUserOID && role.Password != "" && role.Password == twin.Password
	})
}

// originOf reads a snapshot's catalog only if withCatalog is set.
func (r *Repository) originOf(ctx context.Context, m *manifest, withCatalog bool) (origin, error) {
	if !withCatalog {
		return origin{id: m.Cluster, archive: m.Archive}, nil
	}
	s := &state{r: r}
	defer s.close()
	err := s.readSnapshot(ctx, m)
	return origin{m.Cluster, m.Archive, s.cat}, err
}

// identify returns the origin of a running cluster, and first gives the cluster a system ID if it has
// none and can store one.
func (r *Repository) identify(ctx context.Context, conn *pgx.Conn) (o origin, err error) {
	if o.cat, err = presentCatalog(ctx, conn); err == nil && o.cat.SystemID() == "" {
		_, err = conn.Exec(ctx, catalogcopy.Request{Stage: catalogcopy.Identify, ID: randomID(8)}.Statement())
		if err == nil {
			o.cat, err = presentCatalog(ctx, conn)
		} else if pgclient.HasCode(err, "22023", "55000") { // the server, or the cluster's protocol, is older
			err = nil
		}
	}
	if err != nil {
		return o, err
	}
	pin, err := r.findArchivePin(ctx, conn)
	return origin{o.cat.SystemID(), pin.id, o.cat}, err
}

func presentCatalog(ctx context.Context, conn *pgx.Conn) (*catalog.Catalog, error) {
	var at Point
	pin := "backup_snapshot_" + randomID(8)
	if err := conn.QueryRow(ctx, "SELECT helios.create_pin($1, 'point', true)", pin).Scan(&at); err != nil {
		return nil, err
	}
	_, cat, err := pinnedCatalog(ctx, conn, pin, at)
	if err == nil {
		_, err = conn.Exec(ctx, "SELECT helios.drop_pin($1)", pin)
	}
	return cat, err
}

// admit refuses a cluster other than that of the newest snapshot, unless adopt is set.
func (r *Repository) admit(ctx context.Context, conn *pgx.Conn, adopt bool) error {
	live, err := r.identify(ctx, conn)
	if err != nil || adopt {
		return err
	}
	t, err := r.readTimeline(ctx)
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(t.snapshots) {
		switch last, err := r.originOf(ctx, m, m.Cluster == "" || live.id == ""); {
		case errors.Is(err, ErrDamaged): // it cannot be restored either
		case err != nil || live.same(last):
			return err
		default:
			return fmt.Errorf("%w: the newest snapshot in %s, at %s, is not of this cluster", ErrOtherCluster, r.location, m.At)
		}
	}
	return nil
}

// lineages groups snapshots by cluster. Each group is oldest first, and the last has the newest snapshot.
func (r *Repository) lineages(ctx context.Context, snapshots []*manifest) (groups [][]*manifest, err error) {
	withCatalog := slices.ContainsFunc(snapshots, func(m *manifest) bool { return m.Cluster == "" })
	var oldest []origin // of each group so far; a password may have changed between two snapshots
	for _, m := range slices.Backward(snapshots) {
		o, err := r.originOf(ctx, m, withCatalog)
		i := 0 // a snapshot whose catalog is damaged cannot be restored, and expires with the newest cluster's
		if err == nil {
			if i = slices.IndexFunc(oldest, o.same); i < 0 {
				i, groups, oldest = len(groups), append(groups, nil), append(oldest, o)
			}
			oldest[i] = o
		} else if !errors.Is(err, ErrDamaged) || groups == nil {
			return nil, err
		}
		groups[i] = slices.Insert(groups[i], 0, m)
	}
	slices.Reverse(groups)
	return groups, nil
}
