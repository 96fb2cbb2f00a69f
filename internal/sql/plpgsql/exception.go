package plpgsql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/sqlstate"
	"github.com/heliosdb/helios/types"
)

func isSQLState(s string) bool {
	return len(s) == 5 && strings.Trim(s, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == ""
}

func errNoCondition(name string) error {
	return types.Errorf("42704", "unrecognized exception condition %q", name)
}

// handler is one WHEN of EXCEPTION.
type handler struct {
	codes []string // "" is OTHERS; a code that ends in 000 covers its class
	body  []statement
}

func (h handler) catches(code string) bool {
	return slices.ContainsFunc(h.codes, func(c string) bool {
		if c == "" {
			return code != "57014" && code != "P0004"
		}
		return c == code || strings.HasSuffix(c, "000") && strings.HasPrefix(code, c[:2])
	})
}

// guarded runs a block that has handlers in a subtransaction. A self-contained routine has nothing
// to undo, and needs none.
func (b *block) guarded(f *frame) (result flow, err error) {
	run := func() (err error) {
		f.in.atomic++
		defer func() { f.in.atomic-- }()
		result, err = f.execAll(b.body)
		return err
	}
	var failure error
	if f.routine.Contained {
		failure = run()
	} else if failure, err = f.in.host.Subtransaction(f.ctx, run); err != nil {
		return flowNext, err
	}
	if failure == nil || f.in.host.Interrupted(f.ctx) != nil {
		return result, failure
	}
	e := types.AsError(Unmask(failure))
	i := slices.IndexFunc(b.handlers, func(h handler) bool { return h.catches(e.Code) })
	if i < 0 {
		return flowNext, failure
	}
	f.vars[b.state.index] = variable{value: types.Text(e.Code), typ: plainType(types.TextOID)}
	f.vars[b.text.index] = variable{value: types.Text(e.Message), typ: plainType(types.TextOID)}
	around := f.handling
	f.handling = types.AsError(failure) // still masked, for RAISE without parameters
	defer func() { f.handling = around }()
	return f.execAll(b.handlers[i].body)
}

// raise is RAISE.
type raise struct {
	position
	severity  string // "" for EXCEPTION
	again     bool   // RAISE without parameters
	condition string // as written
	code      string
	format    *string
	args      []*query
	options   []raiseOption
}

type raiseOption struct {
	name  string
	value *query
}

// errorFields are the fields of an error by the names of RAISE's options.
func errorFields(e *types.Error) map[string]*string {
	return map[string]*string{
		"errcode": &e.Code, "message": &e.Message, "detail": &e.Detail, "hint": &e.Hint, "column": &e.Column,
		"constraint": &e.Constraint, "datatype": &e.DataType, "table": &e.Table, "schema": &e.Schema,
	}
}

func (s *raise) run(f *frame) (flow, error) {
	if s.again {
		if f.handling == nil {
			return flowNext, types.Errorf("0Z002", "RAISE without parameters cannot be used outside an exception handler")
		}
		f.located = f.handling
		return flowNext, f.handling
	}
	e, err := s.build(f)
	switch {
	case err != nil:
		return flowNext, err
	case s.severity == "":
		return flowNext, mask(e)
	}
	e.Where = f.stack()
	f.in.host.Notice(e)
	return flowNext, nil
}

func (s *raise) build(f *frame) (e *types.Error, err error) {
	e = &types.Error{Severity: s.severity, Code: s.code, Expected: true}
	if s.format != nil {
		if e.Message, err = s.message(f); err != nil {
			return nil, err
		}
	}
	condition, fields := s.condition, errorFields(e)
	for _, o := range s.options {
		v, err := f.valueAs(o.value, types.TextOID)
		switch {
		case err != nil:
			return nil, err
		case v.IsNull():
			return nil, types.Errorf("22004", "RAISE statement option cannot be null")
		case *fields[o.name] != "":
			return nil, types.Errorf("42601", "RAISE option already specified: %s", strings.ToUpper(o.name))
		}
		*fields[o.name] = v.AsText()
	}
	if condition = cmp.Or(condition, e.Code); e.Code != "" && !isSQLState(e.Code) {
		codes := sqlstate.Codes(e.Code)
		if codes == nil {
			return nil, errNoCondition(e.Code)
		}
		e.Code = codes[0]
	}
	e.Code = cmp.Or(e.Code, map[string]string{"": "P0001", "WARNING": "01000"}[s.severity], "00000")
	if s.format == nil {
		e.Message = cmp.Or(e.Message, condition, e.Code)
	}
	return e, nil
}

// message replaces each % of the format with an argument. The parser has checked their number.
func (s *raise) message(f *frame) (string, error) {
	var out []byte
	format, args := *s.format, s.args
	for i := 0; i < len(format); i++ {
		switch {
		case format[i] != '%':
			out = append(out, format[i])
		case strings.HasPrefix(format[i:], "%%"):
			out, i = append(out, '%'), i+1
		default:
			v, typ, err := f.value(args[0])
			if args = args[1:]; err != nil {
				return "", err
			}
			if v.IsNull() {
				out = append(out, "<NULL>"...)
			} else {
				out = f.in.host.Context().AppendText(out, typ, v)
			}
		}
	}
	return string(out), nil
}

// stack describes the routines under way, the innermost first.
func (f *frame) stack() string {
	var lines []string
	for size := 0; f != nil && size < contextMax; f = f.caller {
		lines = append(lines, f.contextLine())
		size += len(lines[len(lines)-1])
	}
	return strings.Join(lines, "\n")
}

type assertion struct {
	position
	condition, message *query
}

func (s *assertion) run(f *frame) (flow, error) {
	if f.in.setting("plpgsql.check_asserts") == "off" {
		return flowNext, nil
	}
	ok, err := f.holds(s.condition)
	if ok || err != nil {
		return flowNext, err
	}
	message := types.Null
	if s.message != nil {
		if message, err = f.valueAs(s.message, types.TextOID); err != nil {
			return flowNext, err
		}
	}
	if message.IsNull() {
		message = types.Text("assertion failed")
	}
	return flowNext, types.Errorf("P0004", "%s", message.AsText())
}

// diagnostics is GET [STACKED] DIAGNOSTICS.
type diagnostics struct {
	position
	stacked bool
	targets []target
	items   []string
}

// stackedItems maps the items of GET STACKED DIAGNOSTICS to the keys of errorFields.
var stackedItems = map[string]string{
	"returned_sqlstate": "errcode", "message_text": "message", "pg_exception_detail": "detail", "pg_exception_hint": "hint",
	"column_name": "column", "constraint_name": "constraint", "pg_datatype_name": "datatype", "table_name": "table",
	"schema_name": "schema", "pg_exception_context": "context",
}

func (s *diagnostics) run(f *frame) (flow, error) {
	if s.stacked && f.handling == nil {
		return flowNext, types.Errorf("0Z002", "GET STACKED DIAGNOSTICS cannot be used outside an exception handler")
	}
	for i, item := range s.items {
		var v types.Value
		typ := types.TextOID
		switch item {
		case "row_count":
			v, typ = types.Int(f.count), types.Int8OID
		case "pg_context":
			v = types.Text(f.stack())
		case "pg_exception_context":
			v = types.Text(f.handling.Where)
		default:
			v = types.Text(*errorFields(types.AsError(Unmask(f.handling)))[stackedItems[item]])
		}
		if err := f.assign(s.targets[i], v, types.T(typ), 0); err != nil {
			return flowNext, err
		}
	}
	return flowNext, nil
}
