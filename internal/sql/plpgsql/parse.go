package plpgsql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/sqlstate"
	"github.com/heliosdb/helios/types"
)

// parser reads a body from the tokens of PostgreSQL's scanner. It leaves by panic(syntaxError),
// which compile catches.
type parser struct {
	*program
	text   string
	tokens []sql.Token
	next   int
	scope  *scope
	labels []label
	depth  int

	lineOffset, lineNumber int // of the last call of line
}

// label is an enclosing block or loop.
type label struct {
	name string
	loop bool
}

type syntaxError struct{ err error }

// nestingMax bounds how deeply statements nest.
const nestingMax = 500

// compile parses the body of a routine.
func compile(f *catalog.Function) (_ *program, err error) {
	p := &parser{program: newProgram(f), text: f.Source, lineNumber: 1}
	p.scope = p.program.scope
	defer func() {
		switch failure := recover().(type) {
		case nil:
		case syntaxError:
			e := withoutPosition(failure.err)
			if f.Language != "sql" {
				name := cmp.Or(f.Name, "inline_code_block")
				e = withContext(e, fmt.Sprintf("compilation of PL/pgSQL function %q near line %d", name, p.line()))
			}
			err = e
		default:
			panic(failure)
		}
	}()
	if f.Language == "sql" {
		parsed, err := sql.Parse(f.Source)
		p.check(err)
		for _, each := range parsed {
			p.queries = append(p.queries, &query{parsed: each, scope: p.scope})
		}
		return p.program, nil
	}
	p.tokens, err = sql.Scan(f.Source)
	p.check(err)
	p.options()
	p.body = p.block(p.optionalLabel())
	if p.accept(";"); p.next < len(p.tokens) {
		p.unexpected()
	}
	return p.program, nil
}

func (p *parser) check(err error) {
	if err != nil {
		panic(syntaxError{err})
	}
}

func (p *parser) fail(code, format string, args ...any) { p.check(types.Errorf(code, format, args...)) }

func (p *parser) unexpected() {
	if p.next >= len(p.tokens) {
		p.fail("42601", "syntax error at end of input")
	}
	t := p.peek(0)
	p.fail("42601", "syntax error at or near \"%s\"", p.text[t.Start:t.End])
}

// peek returns a token ahead; beyond the end, an empty one.
func (p *parser) peek(ahead int) sql.Token {
	if i := p.next + ahead; i < len(p.tokens) {
		return p.tokens[i]
	}
	return sql.Token{Start: len(p.text), End: len(p.text)}
}

// is reports whether a token is one of some keywords or symbols.
func is(t sql.Token, words ...string) bool {
	return (t.Kind == sql.WordToken || t.Kind == sql.SymbolToken) && slices.Contains(words, t.Text)
}

func isName(t sql.Token) bool {
	return t.Kind == sql.WordToken || t.Kind == sql.QuotedToken || t.Kind == sql.ParamToken
}

func (p *parser) at(words ...string) bool { return is(p.peek(0), words...) }

func (p *parser) accept(words ...string) bool {
	if !p.at(words...) {
		return false
	}
	p.next++
	return true
}

// expect consumes one of the words and returns it.
func (p *parser) expect(words ...string) string {
	if !p.accept(words...) {
		p.unexpected()
	}
	return p.tokens[p.next-1].Text
}

func (p *parser) name() string {
	if !isName(p.peek(0)) {
		p.unexpected()
	}
	p.next++
	return p.tokens[p.next-1].Text
}

func (p *parser) qualifiedName() sql.Name {
	name := sql.Name{p.name()}
	for p.accept(".") {
		name = append(name, p.name())
	}
	return name
}

// line is the line of the next token.
func (p *parser) line() int {
	if offset := p.peek(0).Start; offset > p.lineOffset {
		p.lineNumber += strings.Count(p.text[p.lineOffset:offset], "\n")
		p.lineOffset = offset
	}
	return p.lineNumber
}

// skip advances to the first of the stop words outside parentheses and CASE, or to a semicolon.
func (p *parser) skip(stops ...string) {
	for depth, cases := 0, 0; ; p.next++ {
		switch t := p.peek(0); {
		case p.next >= len(p.tokens):
			p.unexpected()
		case p.next > 0 && is(p.tokens[p.next-1], ".") && t.Kind == sql.WordToken: // a field, whatever its name
		case is(t, ";"), depth == 0 && cases == 0 && is(t, stops...):
			return
		case is(t, "(", "["):
			depth++
		case is(t, ")", "]"):
			depth--
		case is(t, "case"):
			cases++
		case is(t, "end") && cases > 0:
			cases--
		}
	}
}

// until returns the text that skip passes over, which must not be empty.
func (p *parser) until(stops ...string) string {
	first := p.next
	if p.skip(stops...); p.next == first {
		p.unexpected()
	}
	return strings.TrimSpace(p.text[p.tokens[first].Start:p.peek(0).Start])
}

// newQuery parses one SQL statement in the present scope.
func (p *parser) newQuery(text string) *query {
	parsed, err := sql.Parse(text)
	p.check(err)
	if len(parsed) != 1 {
		p.unexpected()
	}
	q := &query{parsed: parsed[0], scope: p.scope}
	p.queries = append(p.queries, q)
	return q
}

func (p *parser) expression(stops ...string) *query { return p.newQuery("SELECT " + p.until(stops...)) }

// expressions reads a list up to a stop word.
func (p *parser) expressions(stops ...string) []*query {
	var out []*query
	for more := true; more; more = p.accept(",") {
		out = append(out, p.expression(append(stops, ",")...))
	}
	return out
}

func (p *parser) stringLiteral() string {
	t := p.peek(0)
	if t.Kind != sql.StringToken {
		p.unexpected()
	}
	p.next++
	e, err := sql.ParseExpr(p.text[t.Start:p.peek(0).Start])
	p.check(err)
	literal, ok := e.(*sql.Literal)
	if !ok {
		p.unexpected()
	}
	return literal.Text
}

// options reads the # commands at the start of a body.
func (p *parser) options() {
	for p.accept("#") {
		if p.expect("variable_conflict", "print_strict_params", "option") != "variable_conflict" {
			p.name() // these two only change what is logged
			continue
		}
		p.prefers, p.prefersOwn = preferences[p.expect("error", "use_variable", "use_column")], true
	}
}

// preferences maps the values of variable_conflict to those of Bindings.Prefers.
var preferences = map[string]string{"use_variable": "variable", "use_column": "column"}

func (p *parser) optionalLabel() string {
	if !p.accept("<<") {
		return ""
	}
	name := p.name()
	p.expect(">>")
	return name
}

// endLabel reads the label that may follow END.
func (p *parser) endLabel(start string) {
	if !isName(p.peek(0)) {
		return
	}
	if end := p.name(); start == "" {
		p.fail("42601", "end label %q specified for unlabeled block", end)
	} else if end != start {
		p.fail("42601", "end label %q differs from block's label %q", end, start)
	}
}

// enter opens a block or a loop, and returns what closes it.
func (p *parser) enter(name string, loop bool) (leave func()) {
	around := p.scope
	p.labels = append(p.labels, label{name, loop})
	return func() { p.scope, p.labels = around, p.labels[:len(p.labels)-1] }
}

// define makes a name visible in the innermost block or loop.
func (p *parser) define(name string, d *declaration) *declaration {
	p.scope = &scope{up: p.scope, label: p.labels[len(p.labels)-1].name, name: name, decl: d}
	return d
}

func (p *parser) block(name string) *block {
	defer p.enter(name, false)()
	b, seen := &block{label: name}, map[string]bool{}
	for declaring := p.accept("declare"); declaring && !p.at("begin"); {
		if p.accept("declare") {
			continue
		}
		name := p.name()
		if seen[name] {
			p.fail("42601", "duplicate declaration at or near %q", name)
		}
		seen[name] = true
		if d := p.declaration(name); d != nil {
			b.declarations = append(b.declarations, d)
		}
		p.expect(";")
	}
	b.position = position{p.line(), "at statement block"}
	p.expect("begin")
	b.body = p.statements("exception", "end")
	if p.accept("exception") {
		b.state, b.text = p.define("sqlstate", p.newVariable("sqlstate")), p.define("sqlerrm", p.newVariable("sqlerrm"))
		for p.expect("when"); ; p.next++ {
			b.handlers = append(b.handlers, p.handler())
			if !p.at("when") {
				break
			}
		}
	}
	p.expect("end")
	p.endLabel(name)
	return b
}

func (p *parser) handler() (h handler) {
	for more := true; more; more = p.accept("or") {
		if p.accept("others") {
			h.codes = append(h.codes, "")
		} else {
			_, codes := p.condition()
			h.codes = append(h.codes, codes...)
		}
	}
	p.expect("then")
	h.body = p.statements("when", "end")
	return h
}

// condition reads a condition's name, or SQLSTATE and a code.
func (p *parser) condition() (written string, codes []string) {
	if p.accept("sqlstate") {
		code := p.stringLiteral()
		if !isSQLState(code) {
			p.fail("42601", "invalid SQLSTATE code %q", code)
		}
		return code, []string{code}
	}
	name := p.name()
	if codes = sqlstate.Codes(name); codes == nil {
		p.check(errNoCondition(name))
	}
	return name, codes
}

// declaration reads what follows a name in DECLARE; an alias declares nothing.
func (p *parser) declaration(name string) *declaration {
	if p.accept("alias") {
		p.expect("for")
		other := p.qualifiedName()
		d, field := p.scope.resolve(other)
		if d == nil || field != "" {
			p.fail("42704", "variable %q does not exist", other.String())
		}
		p.define(name, d)
		return nil
	}
	d := p.newVariable(name)
	d.line = p.line()
	if p.at("cursor", "scroll", "no") {
		d.typ = &typeSpec{name: sql.TypeName{Name: sql.Name{"refcursor"}}}
		d.cursor = p.cursorDeclaration()
		return p.define(name, d)
	}
	d.constant = p.accept("constant")
	d.typ = p.typeSpec("collate", "not", "default", ":=", "=")
	if p.accept("collate") {
		if name := p.qualifiedName(); name[len(name)-1] != "default" {
			d.collation = name[len(name)-1]
		}
	}
	if d.notNull = p.accept("not"); d.notNull {
		p.expect("null")
	}
	if p.accept("default", ":=", "=") {
		d.initial = p.expression()
	} else if d.notNull {
		p.fail("22004", "variable %q must have a default value, since it's declared NOT NULL", name)
	}
	return p.define(name, d)
}

func (p *parser) typeSpec(stops ...string) *typeSpec {
	start := p.next
	if name := p.qualifiedName(); p.accept("%") {
		t := &typeSpec{name: sql.TypeName{Name: name}, ofColumn: p.expect("type", "rowtype") == "type"}
		if d, field := p.scope.resolve(name); t.ofColumn && d != nil && (field == "" || p.mayBeRecord(d)) {
			t.like = &target{decl: d, field: field}
		}
		return t
	}
	p.next = start
	e, err := sql.ParseExpr("NULL::" + p.until(stops...))
	p.check(err)
	cast, ok := e.(*sql.Cast)
	if !ok {
		p.unexpected()
	}
	return &typeSpec{name: cast.Type}
}

// mayBeRecord reports whether a variable is not certainly a scalar.
func (p *parser) mayBeRecord(d *declaration) bool {
	if i := slices.Index(p.params, d); i >= 0 {
		oid := p.function.Params[i].Type.OID
		return types.IsRow(oid) || builtin.IsPolymorphic(oid)
	}
	if d.typ == nil || d.typ.like != nil || d.typ.ofColumn {
		return true
	}
	name := d.typ.name.Name[len(d.typ.name.Name)-1]
	return name == "record" || types.LookupName(name) == nil
}

func (p *parser) scrollOption() string {
	if p.accept("no") {
		return "no " + p.expect("scroll")
	}
	if p.accept("scroll") {
		return "scroll"
	}
	return ""
}

func (p *parser) cursorDeclaration() *cursorDeclaration {
	c := &cursorDeclaration{scroll: p.scrollOption()}
	p.expect("cursor")
	defer p.enter("", false)()
	if p.accept("(") {
		for more := true; more; more = p.accept(",") {
			d := p.newVariable(p.name())
			d.typ = p.typeSpec(",", ")")
			c.params = append(c.params, p.define(d.name, d))
		}
		p.expect(")")
	}
	p.expect("for", "is")
	c.query = p.newQuery(p.until())
	return c
}

// target reads a variable or a field that is assigned to.
func (p *parser) target() target {
	name := p.qualifiedName()
	d, field := p.scope.resolve(name)
	var path []step
	for n := len(name) - 1; d == nil && n > 1; n-- { // fields of a field
		d, field = p.scope.resolve(name[:n])
		path = slices.Insert(path, 0, step{field: name[n]})
	}
	switch {
	case d == nil, field != "" && !p.mayBeRecord(d):
		p.fail("42601", "%q is not a known variable", strings.Join(name, "."))
	case d.constant:
		p.fail("22005", "variable %q is declared CONSTANT", d.name)
	}
	return target{d, field, path}
}

func (p *parser) targets() []target {
	out := []target{p.target()}
	for p.accept(",") {
		out = append(out, p.target())
	}
	return out
}
