package session

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// ignore answers a statement without effect with a notice, after checking the names in it.
func ignore(x *sql.Ignored, env binder.Env, info *Info) (tag string, err error) {
	if x.Names != nil {
		if _, err := plan.Bind(x.Names, env); err != nil {
			return "", err
		}
	}
	info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: "this statement has no effect: " + x.Reason})
	return x.Tag, nil
}
