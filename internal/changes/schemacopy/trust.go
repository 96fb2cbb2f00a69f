package schemacopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Trust keeps the code of a source's ordinary roles from running as the destination's superuser, who
// owns what a pipeline creates and writes its rows. A nil *Trust trusts every role.
//
// It refuses the definitions that would make the destination evaluate such code. Running them under
// SET ROLE would not do, because on PostgreSQL a function can reset the role.
type Trust struct {
	superusers []string
	routines   []string // names of those that ordinary roles own
	triggers   []string // names of those that call such a routine
	secured    []string // names of the tables with row-level security
}

// ErrUntrusted is wrapped by the refusal of a definition.
var ErrUntrusted = errors.New("an ordinary role's code would run as the destination's superuser; --trust-source-roles permits that")

// ReadTrust reads a source's present roles. It returns nil if all are to be trusted.
func ReadTrust(ctx context.Context, source pgclient.Server, all bool) (*Trust, error) {
	if all {
		return nil, nil
	}
	conn, err := source.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	const ordinary = " JOIN pg_roles r ON r.oid = proowner WHERE NOT rolsuper"
	t := &Trust{}
	for list, query := range map[*[]string]string{
		&t.superusers: "SELECT rolname::text FROM pg_roles WHERE rolsuper",
		&t.routines:   "SELECT proname::text FROM pg_proc p" + ordinary + " AND p.oid NOT IN (" + extensionRoutines + ")",
		&t.triggers:   "SELECT tgname::text FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid" + ordinary,
		&t.secured:    "SELECT relname::text FROM pg_class WHERE relrowsecurity",
	} {
		if *list, err = pgclient.Values[string](ctx, conn, query); err != nil {
			return nil, err
		}
	}
	return t, nil
}

const extensionRoutines = "SELECT objid FROM pg_depend WHERE deptype = 'e' AND classid = 'pg_proc'::regclass"

// dump is Dump without owners and privileges, for statements that t will check.
func (t *Trust) dump(ctx context.Context, source pgclient.Server, args ...string) ([]Statement, error) {
	all, err := Dump(ctx, source, append(args, "--use-set-session-authorization", "--no-acl")...)
	for i := range all {
		s := &all[i]
		s.Author, s.Role, s.trust = s.Role, "", t
	}
	return all, err
}

// CheckWrites returns ErrUntrusted if a superuser who writes rows into a database would run code of its ordinary
// roles. conn is a session there.
func CheckWrites(ctx context.Context, server pgclient.Server, conn *pgclient.Conn) error {
	trust, err := ReadTrust(ctx, server, false)
	if err != nil {
		return err
	}
	all, err := trust.dump(ctx, server)
	for i := 0; i < len(all) && err == nil; i++ {
		if view, ok := all[i].Tree.(*sql.CreateTable); !ok || !view.Materialized {
			err = all[i].Admit(ctx, conn)
		}
	}
	return err
}

// ordinary reports whether a role is no superuser. Definitions without an author are the server's own.
func (t *Trust) ordinary(role string) bool {
	return t != nil && role != "" && !slices.Contains(t.superusers, role)
}

// confineView makes a view of an ordinary role read with the privileges of its reader. Otherwise it would
// read with those of its new owner, whom no policy restricts.
func (t *Trust) confineView(stmt sql.Statement, author string) {
	invoker := sql.Option{Name: "security_invoker", Value: new("true")}
	sets := func(o sql.Option) bool { return o.Name == invoker.Name }
	switch s := stmt.(type) {
	case *sql.CreateView:
		if t.ordinary(author) {
			s.Options = append(slices.DeleteFunc(s.Options, sets), invoker)
		}
	case *sql.AlterTable:
		if slices.ContainsFunc(s.Cmds, func(c sql.AlterCmd) bool {
			handsOver := c.Kind == "owner" && s.Kind == "view" && t.ordinary(c.Name)
			return handsOver || t.ordinary(author) && slices.ContainsFunc(c.Options, sets)
		}) {
			s.Cmds = append(s.Cmds, sql.AlterCmd{Kind: "set options", Options: []sql.Option{invoker}})
		}
	}
}

// code is what a definition makes the destination evaluate, now or when rows arrive.
type code struct {
	functions []string
	relations []string // that a query reads
	triggers  []string // triggers and rules that fire for replicated rows
}

var (
	// evaluatesNothing matches the statements of a dump that only name code.
	evaluatesNothing = regexp.MustCompile(`^(COMMENT|(CREATE|ALTER) (FUNCTION|PROCEDURE|AGGREGATE|(CONSTRAINT )?TRIGGER|POLICY)) `)
	firesForReplica  = regexp.MustCompile(`\bENABLE (ALWAYS|REPLICA) `)
)

func codeOf(s Statement) (c code) {
	switch x := s.Tree.(type) {
	case *sql.CreateTable, *sql.CreateIndex, *sql.CreateDomain, *sql.AlterDomain:
		sql.Inspect(x, c.visit)
	case *sql.AlterTable:
		if slices.ContainsFunc(x.Cmds, func(c sql.AlterCmd) bool { return c.Kind == "unsupported" }) {
			return codeOfText(s.Text)
		}
		sql.Inspect(x, c.visit)
	case *sql.Define:
		if x.Kind == "range" {
			return codeOfText(s.Text)
		}
	case nil, *sql.Unsupported:
		if !evaluatesNothing.MatchString(s.Text) {
			return codeOfText(s.Text)
		}
	}
	return c
}

func (c *code) visit(node any) bool {
	switch x := node.(type) {
	case *sql.FuncCall:
		c.functions = append(c.functions, x.Name[len(x.Name)-1])
	case *sql.Field: // (t).f and t.f can mean f(t)
		c.functions = append(c.functions, x.Name)
	case *sql.ColumnRef:
		if len(x.Parts) > 1 {
			c.functions = append(c.functions, x.Parts[len(x.Parts)-1])
		}
	case *sql.Table:
		c.relations = append(c.relations, x.Name[len(x.Name)-1])
	case *sql.AlterCmd:
		if x.Kind == "enable always trigger" || x.Kind == "enable replica trigger" {
			c.triggers = append(c.triggers, x.Name)
		}
	}
	return true
}

// codeOfText takes each word of a statement that Helios cannot parse for the name of code.
func codeOfText(text string) (c code) {
	scan, _ := pg.Scan(text) // the dump has been scanned before
	for _, token := range scan.GetTokens() {
		word := text[token.Start:token.End]
		if strings.HasPrefix(word, `"`) {
			word = strings.ReplaceAll(word[1:len(word)-1], `""`, `"`)
		}
		c.functions = append(c.functions, word)
	}
	switch {
	case firesForReplica.MatchString(text):
		c.triggers = c.functions[len(c.functions)-1:]
	case strings.HasPrefix(text, "CREATE MATERIALIZED VIEW"):
		c.relations = c.functions
	}
	return c
}

// unsafeFunctions finds the destination's functions of some names whose effect may depend on the caller's
// privileges: all but those of the server and its extensions that compute a value from their arguments.
const unsafeFunctions = `SELECT proname::text FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
	JOIN pg_language l ON l.oid = prolang
	WHERE proname::text = ANY ($1::text[]) AND NOT (nspname = 'helios' AND proname = 'digest') AND NOT (
		(nspname = 'pg_catalog' OR lanname IN ('internal', 'c') OR p.oid IN (` + extensionRoutines + `)) AND (provolatile = 'i'
			OR provolatile = 's' AND nspname = 'pg_catalog' AND proname !~ '^pg_|_to_xml|^current_setting$'
			OR proname ~ '^(nextval|random|clock_timestamp|timeofday|gen_random_.*|gen_salt|uuid.*|unaccent|pg_typeof|pg_column_size)$'))`

// unsafeRelations finds the relations of some names whose rows may depend on the reader's privileges.
const unsafeRelations = `SELECT relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relname::text = ANY ($1::text[]) AND (relkind NOT IN ('r', 'p', 'm', 'i') OR relrowsecurity OR nspname ~ '^(pg_|helios)')`

// evaluatedRoutine finds a routine's name among the expressions and triggers that replicated rows meet.
const evaluatedRoutine = `SELECT $1::text FROM (
		SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c'
		UNION ALL SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
		UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
		UNION ALL SELECT pg_get_viewdef(oid) FROM pg_class WHERE relkind = 'm'
		UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgenabled IN ('A', 'R')
	) e (definition) WHERE strpos(definition, '.' || quote_ident($1::text) || '(') > 0`

// check refuses a statement that may not run next.
func (t *Trust) check(ctx context.Context, conn *pgclient.Conn, s Statement) error {
	if t == nil {
		return nil
	}
	c := codeOf(s)
	culprits := slices.Concat(common(c.functions, t.routines), common(c.triggers, t.triggers))
	var err error
	find := func(query string, names any) {
		found, findErr := pgclient.Values[string](ctx, conn, query, names)
		culprits, err = append(culprits, found...), cmp.Or(err, findErr)
	}
	if t.ordinary(s.Author) {
		culprits = slices.Concat(culprits, c.triggers, common(c.relations, t.secured))
		if c.functions != nil {
			find(unsafeFunctions, c.functions)
		}
		if c.relations != nil {
			find(unsafeRelations, c.relations)
		}
		if routine, ok := s.Tree.(*sql.CreateRoutine); ok && routine.Replace {
			find(evaluatedRoutine, routine.Name[len(routine.Name)-1])
		}
	}
	if err != nil || len(culprits) == 0 {
		return err
	}
	return fmt.Errorf("%s: through %s, %w", s.Summary(), sql.QuoteIdent(culprits[0]), ErrUntrusted)
}

func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}
