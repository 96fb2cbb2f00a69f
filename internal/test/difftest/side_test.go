package difftest

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// answer is what a statement gave: lines to be read and compared. Each begins with a mark
// that says what it is, and a blank.
type answer struct{ lines []string }

// Marks of lines.
const (
	columnsMark = '#' // names and types of columns, or types of parameters
	rowMark     = '|'
	tagMark     = '=' // what a statement ends with
	errorMark   = '!' // SQLSTATE and text
)

func (a *answer) add(mark byte, line string) {
	a.lines = append(a.lines, string(mark)+" "+strings.ReplaceAll(line, "\n", `\n`))
}

// code is the SQLSTATE of an answer that is an error.
func (a *answer) code() string {
	if len(a.lines) == 0 || a.lines[len(a.lines)-1][0] != errorMark {
		return ""
	}
	code, _, _ := strings.Cut(a.lines[len(a.lines)-1][2:], ":")
	return code
}

// side is a server that answers.
type side struct {
	name     string
	url      string
	path     string // of the script: its schema and that of its extension
	sessions map[string]*client
}

// client is one session of a script.
type client struct {
	conn    *pgconn.PgConn
	running chan *answer // of a statement that was started
}

// open begins a script in a schema of its own; false if the server lacks the extension it needs.
func (s *side) open(t *testing.T, schema, extension string) bool {
	t.Helper()
	s.sessions, s.path = map[string]*client{}, ""
	c := s.session(t, "a")
	s.path = schema
	if extension != "" {
		s.path += ", public"
		_, err := c.conn.Exec(t.Context(), "CREATE EXTENSION IF NOT EXISTS "+extension+" SCHEMA public").ReadAll()
		if refused := (*pgconn.PgError)(nil); errors.As(err, &refused) && refused.Code == unsupported {
			c.conn.Close(t.Context())
			return false
		} else if err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
	}
	for _, text := range []string{"DROP SCHEMA IF EXISTS " + schema + " CASCADE", "CREATE SCHEMA " + schema} {
		if _, err := c.conn.Exec(t.Context(), text).ReadAll(); err != nil {
			t.Fatalf("%s: %s: %v", s.name, text, err)
		}
	}
	s.setPath(t, c)
	return true
}

// close ends the sessions of a script and drops its schema.
func (s *side) close(t *testing.T, schema string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
	defer cancel()
	for _, c := range s.sessions {
		c.conn.Close(ctx)
	}
	conn, err := pgconn.Connect(ctx, s.url)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "DROP SCHEMA "+schema+" CASCADE").ReadAll(); err != nil {
		t.Errorf("%s: %v", s.name, err)
	}
}

func (s *side) session(t *testing.T, name string) *client {
	t.Helper()
	if c := s.sessions[name]; c != nil {
		return c
	}
	config, err := pgconn.ParseConfig(s.url)
	if err != nil {
		t.Fatalf("%s: %v", s.name, err)
	}
	_, database, elsewhere := strings.Cut(name, " in ")
	if elsewhere {
		config.Database = database
	}
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatalf("%s: %v", s.name, err)
	}
	c := &client{conn: conn, running: make(chan *answer, 1)}
	s.sessions[name] = c
	if s.path != "" && !elsewhere {
		s.setPath(t, c)
	}
	return c
}

func (s *side) setPath(t *testing.T, c *client) {
	t.Helper()
	text := "SET search_path = " + s.path + "; SET statement_timeout = '60s'"
	if _, err := c.conn.Exec(t.Context(), text).ReadAll(); err != nil {
		t.Fatalf("%s: %s: %v", s.name, text, err)
	}
}

// startPause is how long a statement that will wait for another session has before the
// script goes on. What it answers in the end does not depend on it in a good script.
const startPause = 150 * time.Millisecond

// run runs one step.
func (s *side) run(t *testing.T, st *step) *answer {
	t.Helper()
	if st.finish != "" {
		select {
		case a := <-s.session(t, st.finish).running:
			return a
		case <-time.After(time.Minute):
			t.Fatalf("%s: line %d: the statement in session %s does not end", s.name, st.line, st.finish)
		}
	}
	c := s.session(t, st.session)
	if st.start {
		go func() { c.running <- c.do(t.Context(), st) }()
		time.Sleep(startPause)
		return &answer{}
	}
	return c.do(t.Context(), st)
}

func (c *client) do(ctx context.Context, st *step) *answer {
	a := &answer{}
	var err error
	switch {
	case st.describe:
		err = c.describe(ctx, st, a)
	case st.binary || st.params != nil:
		err = c.extended(ctx, st, a)
	case st.copyData != "" || copyIn.MatchString(st.text):
		var tag pgconn.CommandTag
		if tag, err = c.conn.CopyFrom(ctx, strings.NewReader(st.copyData), st.text); err == nil {
			a.add(tagMark, tag.String())
		}
	case copyOut.MatchString(st.text):
		var out bytes.Buffer
		var tag pgconn.CommandTag
		if tag, err = c.conn.CopyTo(ctx, &out, st.text); err == nil {
			for line := range strings.Lines(printable(out.Bytes())) {
				a.add(rowMark, strings.TrimSuffix(line, "\n"))
			}
			a.add(tagMark, tag.String())
		}
	default:
		err = c.simple(ctx, st, a)
	}
	var refused *pgconn.PgError
	switch {
	case errors.As(err, &refused):
		a.add(errorMark, fmt.Sprintf("%s: %s", refused.Code, refused.Message))
	case err != nil:
		a.add(errorMark, "connection: "+err.Error())
	}
	return a
}

var copyOut = regexp.MustCompile(`(?is)^\s*copy\b.*\bto\s+stdout\b`)

// printable shows bytes that are no text in hexadecimal.
func printable(b []byte) string {
	if bytes.ContainsFunc(b, func(r rune) bool { return r < ' ' && r != '\n' && r != '\t' && r != '\r' }) || bytes.ContainsRune(b, 0xfffd) {
		return hex.EncodeToString(b)
	}
	return string(b)
}

func (c *client) simple(ctx context.Context, st *step, a *answer) error {
	results := c.conn.Exec(ctx, st.text)
	for results.NextResult() {
		if err := a.take(results.ResultReader()); err != nil {
			break
		}
	}
	return results.Close()
}

func (c *client) extended(ctx context.Context, st *step, a *answer) error {
	params := make([][]byte, len(st.params))
	for i, p := range st.params {
		if p != nil {
			params[i] = []byte(*p)
		}
	}
	var formats []int16
	if st.binary {
		formats = []int16{1}
	}
	return a.take(c.conn.ExecParams(ctx, strings.TrimSuffix(st.text, ";"), params, nil, nil, formats))
}

func (c *client) describe(ctx context.Context, st *step, a *answer) error {
	d, err := c.conn.Prepare(ctx, "", strings.TrimSuffix(st.text, ";"), nil)
	if err != nil {
		return err
	}
	names := make([]string, len(d.ParamOIDs))
	for i, oid := range d.ParamOIDs {
		names[i] = typeName(oid)
	}
	a.add(columnsMark, "parameters: "+strings.Join(names, ", "))
	a.head(d.Fields)
	return nil
}

func (a *answer) head(fields []pgconn.FieldDescription) {
	columns := make([]string, len(fields))
	for i, f := range fields {
		columns[i] = f.Name + " " + typeName(f.DataTypeOID)
	}
	a.add(columnsMark, strings.Join(columns, " | "))
}

// take reads one result.
func (a *answer) take(r *pgconn.ResultReader) error {
	if fields := r.FieldDescriptions(); fields != nil {
		a.head(fields)
	}
	for r.NextRow() {
		values := make([]string, len(r.Values()))
		for i, v := range r.Values() {
			switch {
			case v == nil:
				values[i] = "∅"
			case r.FieldDescriptions()[i].Format == 1:
				values[i] = hex.EncodeToString(v)
			default:
				values[i] = string(v)
			}
		}
		a.add(rowMark, strings.Join(values, " | "))
	}
	tag, err := r.Close()
	if err == nil {
		a.add(tagMark, tag.String())
	}
	return err
}

var typeMap = pgtype.NewMap()

// typeName names a type of PostgreSQL's own; types that users made have no fixed number.
func typeName(oid uint32) string {
	if t, ok := typeMap.TypeForOID(oid); ok {
		return t.Name
	}
	if oid >= 14000 { // also the types of extensions, whose OIDs differ between servers
		return "user"
	}
	return fmt.Sprint(oid)
}

// text is an answer for comparison: rows sorted where their order means nothing, errors by
// their code. How much of a result comes before its error is not compared.
func (a *answer) text(sorted bool) string {
	lines := slices.Clone(a.lines)
	if code := a.code(); code != "" {
		lines = lines[:len(lines)-1]
		for len(lines) > 0 && lines[len(lines)-1][0] != tagMark {
			lines = lines[:len(lines)-1]
		}
		lines = append(lines, "! "+code)
	}
	for from := 0; from < len(lines) && !sorted; from++ {
		to := from
		for to < len(lines) && lines[to][0] == rowMark {
			to++
		}
		slices.Sort(lines[from:to])
		from = to
	}
	return strings.Join(lines, "\n")
}
