package console

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// panels is the body of a response, by the name that the page uses.
type panels map[string]*panel

// panel is the result of one query. A query that fails leaves the other panels intact.
type panel struct {
	columns  []pgwire.Column
	rows     []types.Row
	warnings []string
	err      error
}

// MarshalJSON writes each row as an object.
func (p *panel) MarshalJSON() ([]byte, error) {
	var out struct {
		Rows     []map[string]json.RawMessage `json:"rows"`
		Warnings []string                     `json:"warnings,omitempty"`
		Error    string                       `json:"error,omitempty"`
	}
	out.Rows, out.Warnings = make([]map[string]json.RawMessage, len(p.rows)), p.warnings
	if p.err != nil {
		out.Error = types.AsError(p.err).Message
	}
	for i, row := range p.rows {
		out.Rows[i] = make(map[string]json.RawMessage, len(row))
		for j, c := range p.columns {
			var err error
			if out.Rows[i][c.Name], err = encode(c.Type, row[j]); err != nil {
				return nil, err
			}
		}
	}
	return json.Marshal(out)
}

func encode(t types.Type, v types.Value) (json.RawMessage, error) {
	switch {
	case v.IsNull(), t.OID == types.Float8OID && (math.IsNaN(v.AsFloat()) || math.IsInf(v.AsFloat(), 0)):
		return json.RawMessage("null"), nil
	case t.OID == types.BoolOID:
		return json.Marshal(v.AsBool())
	case t.OID == types.Int4OID, t.OID == types.Int8OID:
		return json.Marshal(v.AsInt())
	case t.OID == types.Float8OID:
		return json.Marshal(v.AsFloat())
	}
	return json.Marshal(types.ToText(t, v))
}

// sqlSession runs the queries of one request. It is the session's client and result writer.
type sqlSession struct {
	ctx     context.Context
	session pgwire.Session
	current panel
}

// query runs a statement with text parameters.
func (s *sqlSession) query(text string, args ...string) *panel {
	s.current = panel{}
	params := make([][]byte, len(args))
	for i, arg := range args {
		params[i] = []byte(arg)
	}
	err := s.session.Parse(s.ctx, "", text, nil)
	if err == nil {
		err = s.session.Bind(s.ctx, "", "", nil, params, nil)
	}
	if err == nil {
		err = s.session.Execute(s.ctx, "", 0, true, s)
	}
	if err = errors.Join(err, s.session.Sync(s.ctx)); err != nil {
		return &panel{err: err}
	}
	result := s.current
	return &result
}

// Untracked keeps the console's own queries out of the statistics that it shows.
func (*sqlSession) Untracked() {}

func (s *sqlSession) Notice(notice *types.Error) {
	s.current.warnings = append(s.current.warnings, notice.Message)
}

func (s *sqlSession) RowDescription(columns []pgwire.Column) error {
	s.current.columns = columns
	return nil
}

func (s *sqlSession) DataRow(row types.Row) error {
	s.current.rows = append(s.current.rows, slices.Clone(row))
	return nil
}

// The console's queries produce none of the remaining messages, or it has no use for them.

func (*sqlSession) ParameterStatus(string, string)            {}
func (*sqlSession) Terminate(*types.Error)                    {}
func (*sqlSession) CommandComplete(string) error              { return nil }
func (*sqlSession) EmptyQuery() error                         { return errors.ErrUnsupported }
func (*sqlSession) Suspended() error                          { return errors.ErrUnsupported }
func (*sqlSession) RawDataRow([][]byte) error                 { return errors.ErrUnsupported }
func (*sqlSession) CopyIn(int, bool) (io.Reader, error)       { return nil, errors.ErrUnsupported }
func (*sqlSession) CopyOut(int, bool) (io.WriteCloser, error) { return nil, errors.ErrUnsupported }
