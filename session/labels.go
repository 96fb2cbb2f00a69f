package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// wireLabels names the enum labels in parameters and rows. A client uses those of its catalog, and
// a router the committed ones.
func wireLabels(s *Session) types.Labels {
	if s.inner() {
		return nil
	}
	return s.catalog()
}

// parseBinary reads a value that the session has received.
func parseBinary(s *Session, t types.Type, raw []byte) (types.Value, error) {
	if !types.MayHaveLabels(t.OID) {
		return types.ParseBinary(t, raw)
	}
	return types.ParseBinaryWith(t, raw, wireLabels(s))
}

func mayHaveLabels(columns []pgwire.Column) bool {
	return slices.ContainsFunc(columns, func(c pgwire.Column) bool { return types.MayHaveLabels(c.Type.OID) })
}

// relabelling wraps send so that rows reach it with the session's names of labels.
func relabelling(s *Session, columns []pgwire.Column, send func(types.Row) error) func(types.Row) error {
	if !mayHaveLabels(columns) {
		return send
	}
	names := wireLabels(s)
	return func(row types.Row) error {
		row = slices.Clone(row)
		for i, c := range columns {
			row[i] = types.Relabel(c.Type, row[i], names)
		}
		return send(row)
	}
}

// readRenewed reads a parameter with an unknown label again, if there is a newer catalog.
func readRenewed(s *Session, t types.Type, raw []byte, format int16, unknown error) (types.Value, error) {
	if again, err := s.renewed(unknown, s.asked.catalog.Version()); !again {
		return types.Null, err
	}
	if format == 1 {
		return parseBinary(s, t, raw)
	}
	return s.inputContext().Input(t, string(raw))
}

// rereadLabels resolves the labels in a client's parameters again, because the catalog by which
// they were read has proved stale.
func rereadLabels(s *Session, po *portal) (err error) {
	for i, oid := range po.statement.params[:min(len(po.params), len(po.statement.params))] {
		if t := types.T(oid); types.IsUserDefined(oid) && !po.params[i].IsNull() && err == nil {
			po.params[i], err = parseBinary(s, t, types.AppendBinary(nil, t, po.params[i]))
		}
	}
	return err
}

// relabelTemp has the definitions of the session's temporary objects follow RENAME VALUE.
func relabelTemp(ctx context.Context, s *Session, stmt sql.Statement) error {
	x, ok := stmt.(*sql.AlterEnum)
	if !ok || x.Old == "" || s.temp.store == nil {
		return nil
	}
	s.tx.ran = true
	_, err := s.temp.apply(ctx, stmt, s.info.Notice)
	return err
}
