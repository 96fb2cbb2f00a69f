package session

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// loginAsSetting is the startup parameter by which a superuser opens another role's session. Unlike
// SET SESSION AUTHORIZATION it replaces the login, so no statement or function can undo it.
const loginAsSetting = "helios.login_as"

// loginAs returns an admitted connection as the role that loginAsSetting names would have made it, or
// conn itself without that parameter. The role needs neither LOGIN nor CONNECT.
func loginAs(cat *catalog.Catalog, conn *pgwire.ConnInfo) (*pgwire.ConnInfo, error) {
	as := *conn
	as.Settings = slices.DeleteFunc(slices.Clone(conn.Settings), func(p pgwire.Parameter) bool {
		named := strings.EqualFold(p.Name, loginAsSetting)
		if named {
			as.User = p.Value
		}
		return named
	})
	if len(as.Settings) == len(conn.Settings) {
		return conn, nil
	}
	if login, _ := cat.Role(conn.User); !login.Superuser || as.User == RouterRole {
		return nil, types.Errorf("42501", "permission denied to log in as role \"%s\"", as.User)
	}
	if _, ok := cat.Role(as.User); !ok {
		return nil, types.Errorf("28000", "role \"%s\" does not exist", as.User)
	}
	return &as, nil
}
