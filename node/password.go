package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/wal"
)

// The superuser's password is given to each node, and counts when the cluster is first started:
// from then on the catalog has it.

// password reads the superuser's password, or draws one.
func (o ServerOptions) password() (text string, drawn bool, err error) {
	switch env := os.Getenv("HELIOS_PASSWORD"); {
	case o.PasswordFile != "":
		text, err = readSecret(o.PasswordFile, "password")
		return text, false, err
	case env != "":
		return env, false, nil
	}
	return auth.NewPassword(), true, nil
}

// show prints a password that was drawn, when it has become that of the cluster.
func (o ServerOptions) show(password string) {
	fmt.Fprintf(o.Out, "The password of user helios is %s: it is shown this once.\n", password)
}

// checkPassword looks at the password that a node of a shard was given, once its catalog is that of
// its primary.
func (o ServerOptions) checkPassword(m *member) {
	if given, drawn, err := o.password(); err == nil && !drawn && m.upToDate() {
		tellOutdated(m.log, m.catalog(), given)
	}
}

// tellOutdated warns whoever gives a server a password that is not, or no longer, the superuser's.
func tellOutdated(log *slog.Logger, cat *catalog.Catalog, given string) {
	role, ok := cat.Role("helios")
	if !ok {
		return
	}
	if v, err := auth.ParseVerifier(role.Password); err == nil && !v.Matches(given) {
		log.Warn("the password in --password-file or HELIOS_PASSWORD is not that of user helios: it applies only to the cluster's first start; change the password with ALTER ROLE helios PASSWORD")
	}
}

// upToDate waits until the node leads, or shows what its primary had when it was found; false if it
// stops before.
func (m *member) upToDate() bool {
	var goal wal.LSN
	for {
		if _, leading := m.shard.Leading(); leading {
			return true
		}
		if p, ok := m.ha.Primary(); ok && p.State == "streaming" && !p.LastHeartbeat.IsZero() {
			if goal = cmp.Or(goal, p.PrimaryLSN); m.shard.Applied() >= goal {
				return true
			}
		}
		if retry.Sleep(m.ctx, time.Second) != nil {
			return false
		}
	}
}
