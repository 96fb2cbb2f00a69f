package plpgsql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// statements reads statements up to one of the stop words.
func (p *parser) statements(stops ...string) []statement {
	if p.depth++; p.depth > nestingMax {
		p.fail("54001", "statements are nested too deeply")
	}
	defer func() { p.depth-- }()
	out := []statement{}
	for !p.at(stops...) || p.atAssignment() {
		line, name := p.line(), p.optionalLabel()
		s, what := p.statement(name)
		if s.place().line == 0 {
			*s.place() = position{line, "at " + what}
		}
		p.expect(";")
		out = append(out, s)
	}
	return out
}

// atAssignment reports whether a name follows, and then a subscript or an assignment operator.
func (p *parser) atAssignment() bool {
	i := 0
	for isName(p.peek(i)) && is(p.peek(i+1), ".") {
		i += 2
	}
	return isName(p.peek(i)) && is(p.peek(i+1), ":=", "=", "[")
}

// statement reads one statement without its semicolon, and names its kind.
func (p *parser) statement(name string) (statement, string) {
	switch {
	case p.atAssignment() && name == "":
		return p.assignment(), "assignment"
	case p.at("declare", "begin"):
		return p.block(name), ""
	case p.at("loop", "while", "for", "foreach"):
		return p.loop(name)
	case name != "", p.peek(0).Kind != sql.WordToken && !p.at("("):
		p.unexpected()
	}
	word := p.peek(0).Text
	p.next++
	what := strings.ToUpper(word)
	switch word {
	case "if":
		return p.ifStatement(), what
	case "case":
		return p.caseStatement(), what
	case "exit", "continue":
		return p.jump(word), what
	case "return":
		return p.returnStatement()
	case "raise":
		return p.raise(), what
	case "assert":
		s := &assertion{condition: p.expression(",")}
		if p.accept(",") {
			s.message = p.expression()
		}
		return s, what
	case "get":
		return p.diagnostics(), "GET DIAGNOSTICS"
	case "null":
		return &nothing{}, what
	case "perform":
		return &sqlCommand{source: source{static: p.expression()}, perform: true}, what
	case "execute":
		return p.execute(), what
	case "open", "fetch", "move", "close":
		return p.cursorStatement(word), what
	case "commit", "rollback":
		return p.endTransaction(word), what
	case "end", "else", "elsif", "when", "exception":
		p.next--
		p.unexpected()
	}
	if p.next--; word != "call" {
		what = "SQL statement"
	}
	return p.sqlStatement(), what
}

func (p *parser) assignment() statement {
	s := &assignment{target: p.target()}
	s.target.path = append(s.target.path, p.path()...)
	p.expect(":=", "=")
	s.value = p.expression()
	return s
}

func (p *parser) ifStatement() statement {
	s := &conditional{}
	for more := true; more; more = p.accept("elsif", "elseif") {
		s.conditions = append(s.conditions, p.expression("then"))
		p.expect("then")
		s.branches = append(s.branches, p.statements("elsif", "elseif", "else", "end"))
	}
	return p.otherwise(s, "if")
}

func (p *parser) otherwise(s *conditional, closing string) statement {
	if p.accept("else") {
		s.branches = append(s.branches, p.statements("end"))
	}
	p.expect("end")
	p.expect(closing)
	return s
}

func (p *parser) caseStatement() statement {
	const holder = "case subject"
	s, format := &conditional{exhaustive: true}, "SELECT %s"
	defer p.enter("", false)()
	if !p.at("when") {
		s.subject = p.expression("when")
		s.holder, format = p.define(holder, p.newVariable(holder)), `SELECT "`+holder+"\" IN (%s\n)"
	}
	p.expect("when")
	for more := true; more; more = p.accept("when") {
		s.conditions = append(s.conditions, p.newQuery(fmt.Sprintf(format, p.until("then"))))
		p.expect("then")
		s.branches = append(s.branches, p.statements("when", "else", "end"))
	}
	return p.otherwise(s, "case")
}

func (p *parser) jump(word string) statement {
	s := &jump{flow: flowExit}
	if word == "continue" {
		s.flow = flowContinue
	}
	if !p.at("when", ";") {
		s.label = p.name()
	}
	i := slices.IndexFunc(p.labels, func(l label) bool { return s.label == "" && l.loop || s.label != "" && l.name == s.label })
	switch {
	case i < 0 && s.label != "":
		p.fail("42601", "there is no label %q attached to any block or loop enclosing this statement", s.label)
	case i < 0:
		p.fail("42601", "%s cannot be used outside a loop", strings.ToUpper(word))
	case s.flow == flowContinue && !p.labels[i].loop:
		p.fail("42601", "block label %q cannot be used in CONTINUE", s.label)
	}
	if p.accept("when") {
		s.when = p.expression()
	}
	return s
}

func (p *parser) loop(name string) (s statement, what string) {
	defer p.enter(name, true)()
	var common *loop
	switch {
	case p.accept("for"):
		s, common, what = p.forLoop()
	case p.accept("foreach"):
		l := p.arrayLoop()
		s, common, what = l, &l.loop, "FOREACH over array"
	default:
		l := &whileLoop{}
		if s, common, what = l, &l.loop, "LOOP"; p.accept("while") {
			l.condition, what = p.expression("loop"), "WHILE"
		}
	}
	p.expect("loop")
	common.label, common.body = name, p.statements("end")
	p.expect("end")
	p.expect("loop")
	p.endLabel(name)
	return s, what
}

func (p *parser) arrayLoop() *arrayLoop {
	l := &arrayLoop{targets: p.targets()}
	if p.accept("slice") {
		var err error
		if l.slice, err = strconv.Atoi(p.peek(0).Text); err != nil || l.slice < 0 {
			p.unexpected()
		}
		p.next++
	}
	p.expect("in")
	p.expect("array")
	l.array = p.expression("loop")
	return l
}

// forLoop looks past IN to tell the kinds of FOR apart: two of them declare their variable.
func (p *parser) forLoop() (statement, *loop, string) {
	start := p.next
	p.skip("in")
	p.expect("in")
	cursor := p.scope.find("", p.peek(0).Text)
	bound := cursor != nil && cursor.cursor != nil && isName(p.peek(0)) && is(p.peek(1), "(", "loop")
	p.skip("..", "loop")
	integer := p.at("..")
	p.next = start
	if !integer && !bound {
		l := &queryLoop{targets: p.targets()}
		p.expect("in")
		l.source = p.source("loop")
		return l, &l.loop, "FOR over SELECT rows"
	}
	d := p.newVariable(p.name())
	p.expect("in")
	defer p.define(d.name, d)
	if bound {
		p.next++
		l := &cursorLoop{open: p.boundCursor(cursor), record: d}
		return l, &l.loop, "FOR over cursor"
	}
	l := &integerLoop{counter: d, reverse: p.accept("reverse")}
	l.bounds = []*query{p.expression("..")}
	p.expect("..")
	if l.bounds = append(l.bounds, p.expression("by", "loop")); p.accept("by") {
		l.bounds = append(l.bounds, p.expression("loop"))
	}
	return l, &l.loop, "FOR with integer loop variable"
}

// source reads a query, or EXECUTE and a string with its USING.
func (p *parser) source(stops ...string) source {
	if !p.accept("execute") {
		return source{static: p.newQuery(p.until(stops...))}
	}
	p.effects = true
	s := source{text: p.expression(append(stops, "using")...)}
	if p.accept("using") {
		s.using = p.expressions(stops...)
	}
	return s
}

func (p *parser) execute() statement {
	p.effects = true
	s := &sqlCommand{source: source{text: p.expression("into", "using")}}
	for {
		switch {
		case s.into == nil && p.accept("into"):
			s.strict = p.accept("strict")
			s.into = p.targets()
		case s.using == nil && p.accept("using"):
			s.using = p.expressions("into")
		default:
			return s
		}
	}
}

// sqlStatement reads a SQL statement and takes its INTO clause out.
func (p *parser) sqlStatement() statement {
	s, start, text := &sqlCommand{}, p.peek(0).Start, ""
	for p.skip("into"); p.at("into"); p.skip("into") {
		before, end := p.tokens[p.next-1], p.peek(0).Start
		if p.next++; is(before, "insert", "merge") {
			continue
		}
		if s.into != nil {
			p.fail("42601", "INTO specified more than once")
		}
		s.strict = p.accept("strict")
		s.into = p.targets()
		text, start = p.text[start:end], p.peek(0).Start
	}
	s.static = p.newQuery(text + p.text[start:p.peek(0).Start])
	return s
}

func (p *parser) returnStatement() (statement, string) {
	f := p.function
	outputs := slices.ContainsFunc(f.Params, catalog.Parameter.Output)
	s, what := &returnValue{}, "RETURN"
	if p.at("next", "query") && (f.SetOf || p.scope.find("", p.peek(0).Text) == nil) {
		if what += " " + strings.ToUpper(p.peek(0).Text); !f.SetOf {
			p.fail("42804", "cannot use %s in a non-SETOF function", what)
		}
		if s.next = p.expect("next", "query") == "next"; !s.next {
			return &returnQuery{source: p.source()}, what
		}
	}
	refusal := ""
	switch {
	case f.SetOf && !s.next:
		refusal = "function returning set"
	case f.Procedure:
		refusal = "a procedure"
	case outputs:
		refusal = "function with OUT parameters"
	case f.Result.Type.OID == types.VoidOID:
		refusal = "function returning void"
	}
	switch {
	case refusal == "":
		if isName(p.peek(0)) && is(p.peek(1), ";") {
			s.plain = p.scope.find("", p.peek(0).Text)
		}
		s.value = p.expression()
	case !p.at(";"):
		p.fail("42804", "%s cannot have a parameter in %s", what, refusal)
	}
	return s, what
}

func (p *parser) raise() statement {
	s := &raise{again: p.at(";")}
	if p.at("debug", "log", "info", "notice", "warning") {
		s.severity, p.effects = strings.ToUpper(p.name()), true
	} else {
		p.accept("exception")
	}
	switch {
	case p.peek(0).Kind == sql.StringToken:
		format := p.stringLiteral()
		if s.format = &format; p.accept(",") {
			s.args = p.expressions("using")
		}
		if wanted := strings.Count(strings.ReplaceAll(format, "%%", ""), "%"); wanted > len(s.args) {
			p.fail("42601", "too few parameters specified for RAISE")
		} else if wanted < len(s.args) {
			p.fail("42601", "too many parameters specified for RAISE")
		}
	case !s.again && !p.at("using"):
		written, codes := p.condition()
		s.condition, s.code = written, codes[0]
	}
	for more := p.accept("using"); more; more = p.accept(",") {
		name := p.name()
		if errorFields(&types.Error{})[name] == nil {
			p.fail("42601", "unrecognized RAISE statement option at or near %q", name)
		}
		p.expect("=", ":=")
		s.options = append(s.options, raiseOption{name, p.expression(",")})
	}
	return s
}

func (p *parser) diagnostics() statement {
	s := &diagnostics{stacked: p.accept("stacked")}
	if !s.stacked {
		p.accept("current")
	}
	p.expect("diagnostics")
	for more := true; more; more = p.accept(",") {
		s.targets = append(s.targets, p.target())
		p.expect("=", ":=")
		item := p.name()
		if _, stacked := stackedItems[item]; item != "pg_context" && (stacked != s.stacked || !stacked && item != "row_count") {
			p.fail("42601", "diagnostics item %s is not allowed here", strings.ToUpper(item))
		}
		s.items = append(s.items, item)
	}
	return s
}

func (p *parser) endTransaction(word string) statement {
	p.effects = true
	s := &endTransaction{commit: word == "commit"}
	if p.accept("and") {
		s.chain = !p.accept("no")
		p.expect("chain")
	}
	return s
}

func (p *parser) cursorVariable() *declaration {
	name := p.qualifiedName()
	d, field := p.scope.resolve(name)
	if d == nil || field != "" {
		p.fail("42601", "%q is not a known variable", strings.Join(name, "."))
	}
	if i := slices.Index(p.params, d); i >= 0 && p.function.Params[i].Type.OID == types.RefcursorOID {
		return d
	}
	if d.typ == nil || d.typ.name.Name[len(d.typ.name.Name)-1] != "refcursor" {
		p.fail("42804", "variable %q must be of type cursor or refcursor", d.name)
	}
	return d
}

func (p *parser) cursorStatement(word string) statement {
	p.effects = true
	switch word {
	case "close":
		return &closeCursor{cursor: p.cursorVariable()}
	case "fetch", "move":
		return p.fetch(word == "move")
	}
	d := p.cursorVariable()
	if d.cursor != nil {
		return p.boundCursor(d)
	}
	s := &openCursor{cursor: d, scroll: p.scrollOption()}
	p.expect("for")
	s.source = p.source()
	return s
}

// boundCursor reads the arguments of a bound cursor, by position or by name.
func (p *parser) boundCursor(d *declaration) *openCursor {
	p.effects = true
	c := d.cursor
	s := &openCursor{cursor: d, source: source{static: c.query}, scroll: c.scroll, args: make([]*query, len(c.params))}
	if p.accept("(") {
		for i, more := 0, true; more; i, more = i+1, p.accept(",") {
			at := i
			if is(p.peek(1), ":=", "=>") {
				name := p.name()
				at, p.next = slices.IndexFunc(c.params, func(d *declaration) bool { return d.name == name }), p.next+1
			}
			if at < 0 || at >= len(s.args) || s.args[at] != nil {
				p.fail("42601", "arguments do not match the parameters of cursor %q", d.name)
			}
			s.args[at] = p.expression(",", ")")
		}
		p.expect(")")
	}
	if slices.Contains(s.args, nil) {
		p.fail("42601", "not enough arguments for cursor %q", d.name)
	}
	return s
}

// fetchWords are the directions that take no count.
var fetchWords = map[string]sql.Fetch{
	"next": {Direction: "forward", Count: 1}, "prior": {Direction: "backward", Count: 1},
	"first": {Direction: "absolute", Count: 1}, "last": {Direction: "absolute", Count: -1},
}

func (p *parser) fetch(move bool) statement {
	s := &fetch{command: fetchWords["next"]}
	switch {
	case is(p.peek(1), "into", ";"), p.at("from", "in"):
	case p.at("next", "prior", "first", "last"):
		s.command = fetchWords[p.name()]
	default:
		if p.at("forward", "backward", "absolute", "relative") {
			s.command.Direction = p.name()
		}
		if s.command.All = p.accept("all"); !s.command.All && !p.at("from", "in") {
			s.count = p.expression("from", "in")
		}
	}
	p.accept("from", "in")
	s.cursor, s.command.Move = p.cursorVariable(), move
	if move {
		return s
	}
	if d := s.command.Direction; s.command.All || s.count != nil && (d == "forward" || d == "backward") {
		p.fail("0A000", "FETCH statement cannot return multiple rows")
	}
	p.expect("into")
	s.into = p.targets()
	return s
}
