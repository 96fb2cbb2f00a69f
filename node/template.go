package node

import (
	"context"
	"errors"
	"net"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/dbcopy"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/pgenv"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/shard"
)

// ownConfig returns the configuration of a superuser's connection to this process, through memory. The session
// refuses users' code, because a schema's owner could put a view in the place of a table.
func (s *subscriber) ownConfig(database string) (*pgx.ConnConfig, error) {
	config, err := pgenv.Without(pgx.ParseConfig, "host=memory sslmode=disable password=none")
	if err != nil {
		return nil, err
	}
	config.User, config.Database = "", database
	for _, role := range s.Catalog().Roles() {
		if role.Superuser && role.Login && role.Name != shard.RouterRole && (config.User == "" || role.OID == catalog.SuperuserOID) {
			config.User = role.Name
		}
	}
	if config.User == "" {
		return nil, errors.New("no superuser may log in")
	}
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return s.Dial(ctx) }
	config.RuntimeParams["helios.restrict_functions"] = "on"
	return config, nil
}

// newCopier returns what copies the templates of CREATE DATABASE in the process of a subscriber.
func newCopier(s *subscriber) *dbcopy.Copier {
	return &dbcopy.Copier{Catalog: s.Catalog, Logger: s.Logger, Connect: func(ctx context.Context, database string) (*pgclient.Conn, error) {
		config, err := s.ownConfig(database)
		if err != nil {
			return nil, err
		}
		return pgclient.New(config, catalogcopy.LoaderName).ConnectReplica(ctx)
	}}
}
