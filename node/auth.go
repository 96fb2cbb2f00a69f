package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/net/keyfile"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// gatekeeper lets clients in by the rules of a door and the verifiers of the catalog, and
// routers by the cluster's secret.
type gatekeeper struct {
	door     *door
	catalog  func() *catalog.Catalog
	renew    func(context.Context) // brings the catalog up to date; nil where it is
	scram    *auth.Scram
	throttle auth.Throttle
}

func newGatekeeper(secret string, d *door, current func() *catalog.Catalog) (*gatekeeper, error) {
	router, err := auth.NewVerifier(secret)
	if err != nil {
		return nil, err
	}
	salts, err := saltSecrets.derive(secret)
	if err != nil {
		return nil, err
	}
	scram, err := auth.NewScram(func(_ context.Context, user string) (auth.Verifier, bool, error) {
		if user == shard.RouterRole {
			return router, true, nil
		}
		return roleVerifier(current(), user)
	}, salts)
	return &gatekeeper{door: d, catalog: current, scram: scram}, err
}

// roleVerifier returns the verifier of a role that has a password which has not expired.
func roleVerifier(cat *catalog.Catalog, user string) (auth.Verifier, bool, error) {
	if cat == nil {
		return auth.Verifier{}, false, types.Errorf("57P03", "the database system is starting up")
	}
	role, ok := cat.Role(user)
	if !ok || role.Password == "" {
		return auth.Verifier{}, false, nil
	}
	if until, ok := role.PasswordUntil(); ok && types.Compare(until, types.FromTime(time.Now())) <= 0 {
		return auth.Verifier{}, false, nil
	}
	v, err := auth.ParseVerifier(role.Password)
	return v, err == nil, err
}

// remoteHost returns the client's address without its port, "" if it has none.
func remoteHost(info *pgwire.ConnInfo) (host string) {
	if info.Remote != nil {
		host, _, _ = net.SplitHostPort(info.Remote.String())
	}
	return host
}

// Begin looks which rule means a client, and starts an exchange unless the rule lets it in;
// one who guessed wrong before waits.
func (g *gatekeeper) Begin(ctx context.Context, info *pgwire.ConnInfo) (pgwire.Exchange, error) {
	if g.renew != nil && info.User != shard.RouterRole {
		g.renew(ctx)
	}
	if inProcess(info.Remote) {
		return nil, nil
	}
	in, err := g.door.admits(info, g.member)
	if err != nil || in {
		return nil, err
	}
	host := remoteHost(info)
	if wait := g.throttle.Wait(info.User, host, time.Now()); wait > 0 && info.User != shard.RouterRole {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	e, err := g.scram.Begin(ctx, info.User, info.Endpoint)
	if err != nil {
		return nil, err
	}
	return &exchange{Exchange: e, g: g, user: info.User, host: host}, nil
}

// rolesWait is how long a login at a router waits to hear whether roles have changed.
const rolesWait = time.Second

// renewRoles has a router know of passwords that were changed another way. While no node answers,
// clients come in by what it knows: they can read, or wait for a primary.
func (f *front) renewRoles(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rolesWait)
	defer cancel()
	if _, err := f.router.Renew(ctx, nil); err != nil {
		f.log.Debug("a login by roles that may have changed", "err", err)
	}
}

// member tells whether a user is a member of a role; for PostgreSQL's rules that does not
// follow from being a superuser.
func (g *gatekeeper) member(user, role string) bool {
	cat := g.catalog()
	if cat == nil {
		return false
	}
	u, known := cat.Role(user)
	r, there := cat.Role(role)
	return known && there && cat.InGroup(u.OID, r.OID)
}

// exchange notes how a client's login ended.
type exchange struct {
	*auth.Exchange
	g          *gatekeeper
	user, host string
}

func (e *exchange) Step(mechanism string, message []byte) ([]byte, bool, error) {
	reply, done, err := e.Exchange.Step(mechanism, message)
	switch {
	case err != nil:
		e.g.throttle.Failed(e.user, e.host, time.Now())
	case done:
		e.g.throttle.Succeeded(e.user, e.host)
	}
	return reply, done, err
}

// readSecret reads a password or secret from a file that other users cannot read.
func readSecret(path, what string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("%s file: %w", what, err)
	}
	if !keyfile.Private(info) {
		return "", fmt.Errorf("%s file %s is readable by other users: chmod 600 it", what, path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("%s file: %w", what, err)
	}
	text := strings.TrimRight(string(b), "\r\n")
	if text == "" {
		return "", fmt.Errorf("%s file %s is empty", what, path)
	}
	return text, nil
}

// secretFile reads a secret, or draws one and keeps it in the file.
func secretFile(path, what string) (text string, drawn bool, err error) {
	text, err = readSecret(path, what)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, false, err
	}
	text = auth.NewPassword()
	return text, true, writeFile(path, []byte(text+"\n"))
}
