package schemacopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/net/conninfo"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Dump returns a database's schema. It runs the pg_dump on the PATH with further arguments.
func Dump(ctx context.Context, source pgclient.Server, args ...string) (all []Statement, err error) {
	for _, section := range []string{"pre-data", "post-data"} {
		cmd := exec.CommandContext(ctx, "pg_dump", append([]string{
			"--section=" + section, "--no-password", "--no-publications", "--no-subscriptions", "--no-tablespaces", "--no-blobs", "--encoding=UTF8",
			"--exclude-schema=" + catalog.ReplicationSchema, "--exclude-schema=" + fenceSchema,
			"--dbname=" + conninfo.WithoutPassword(source.Config.ConnString()),
		}, args...)...)
		var complaint bytes.Buffer
		cmd.Env, cmd.Stderr = append(os.Environ(), "PGPASSWORD="+source.Config.Password), &complaint // other users can read arguments
		script, err := cmd.Output()
		if errors.Is(err, exec.ErrNotFound) {
			return nil, errors.New("pg_dump is not on the PATH: install PostgreSQL's client programs, of the source's version or later")
		} else if err != nil {
			return nil, fmt.Errorf("reading the source's schema: %v: %s", err, bytes.TrimSpace(complaint.Bytes()))
		}
		some, err := split(string(script), section == "post-data")
		if err != nil {
			return nil, fmt.Errorf("parsing the output of pg_dump: %w", err)
		}
		all = append(all, some...)
	}
	return all, nil
}

var (
	// restrictCommand precedes the first statement. pg_dump draws its key at random, so no literal has it.
	restrictCommand = regexp.MustCompile(`\A(?:(?:--.*)?\n)*\\(restrict \w+)\n`)
	leadingComments = regexp.MustCompile(`^(\s*--.*\n)*\s*`)
)

// statementsOf cuts a dump into statements.
func statementsOf(script string) (texts []string, err error) {
	if m := restrictCommand.FindStringSubmatch(script); m != nil {
		script = strings.NewReplacer(`\`+m[1]+"\n", "", `\un`+m[1]+"\n", "").Replace(script)
	}
	if texts, err = pg.SplitWithParser(script, true); err == nil {
		return texts, nil
	}
	pieces, err := pg.SplitWithScanner(script, true) // the source has newer syntax than the parser
	inBody := false
	for _, piece := range pieces {
		if inBody {
			texts[len(texts)-1] += ";\n" + piece
		} else {
			texts = append(texts, piece)
		}
		inBody = (inBody || beginsBody(piece)) && !strings.HasSuffix("\n"+piece, "\nEND")
	}
	return texts, err
}

// beginsBody reports whether a text has the keywords BEGIN ATOMIC, after which semicolons end no statement.
func beginsBody(text string) bool {
	scan, _ := pg.Scan(text) // the text has been scanned before
	tokens := scan.GetTokens()
	for i := 1; i < len(tokens); i++ {
		if tokens[i-1].Token == pg.Token_BEGIN_P && tokens[i].Token == pg.Token_ATOMIC {
			return true
		}
	}
	return false
}

func split(script string, postData bool) (list []Statement, err error) {
	texts, err := statementsOf(script)
	role := ""
	for _, text := range texts {
		s := Statement{Text: leadingComments.ReplaceAllString(text, ""), Late: postData, Role: role}
		s.Tree, _ = sql.ParseOne(s.Text) // the destination reports what it cannot run
		switch x := s.Tree.(type) {
		case *sql.Set: // pg_dump's session settings
			if x.Name == "session_authorization" {
				role = ""
				for _, value := range x.Values {
					role = value.(*sql.Literal).Text
				}
			}
			continue
		case *sql.Select:
			continue
		case *sql.CreateTrigger:
			if isFence(x) {
				continue
			}
		case *sql.Policy: // no row may be readable before it
			s.Late = false
		case *sql.AlterTable: // Helios stores rows by their primary key, so adding it later would rewrite them
			keys := slices.ContainsFunc(x.Cmds, func(c sql.AlterCmd) bool { return c.Constraint != nil && c.Constraint.Kind == "primary key" })
			s.Late = postData && !keys && (x.Kind != "table" || !Restricts(x))
		}
		list = append(list, s)
	}
	return list, err
}

// Dump returns the definitions at a snapshot of the source under the rules, without owners and privileges,
// and without those of the omitted tables. With a table filter, other objects remain only if the tables
// need them.
func (r *Rules) Dump(ctx context.Context, source pgclient.Server, trust *Trust, snapshot string, omitted []pgclient.Name, forHelios bool) (
	[]Statement, error,
) {
	dump, err := trust.dump(ctx, source, "--snapshot="+snapshot)
	return r.choose(dump, omitted, forHelios), err
}

func (r *Rules) choose(dump []Statement, omitted []pgclient.Name, forHelios bool) []Statement {
	dump = keep(dump, func(s *Statement) bool {
		table, ok := TableOf(s.Tree)
		if s.Optional, s.Unowned = !ok, true; ok && slices.Contains(omitted, table) {
			return false
		}
		if s.Tree == nil {
			return true
		}
		original := sql.Clone(s.Tree)
		s.trust.confineView(s.Tree, s.Author)
		s.loss = r.closedPolicy(s.Tree)
		if ok = r.Rewrite(s.Tree, forHelios); ok && !sql.Equal(original, s.Tree) {
			s.Text = sql.Print(s.Tree)
		}
		return ok
	})
	if r.Tables == nil {
		return dump
	}
	var later strings.Builder // a dump defines an object before its uses
	slices.Reverse(dump)
	dump = keep(dump, func(s *Statement) bool {
		needed := !s.Optional || mentioned(s.Tree, later.String())
		if needed {
			later.WriteString(s.Text)
		}
		return needed
	})
	slices.Reverse(dump)
	return dump
}

// mentioned reports whether a text may refer to the object of a statement.
func mentioned(stmt sql.Statement, text string) bool {
	var name sql.Name
	switch s := stmt.(type) {
	case *sql.CreateExtension: // its objects have other names
		return true
	case *sql.CreateSchema:
		name = sql.Name{s.Name}
	case *sql.CreateSequence:
		name = s.Name
	case *sql.AlterTable:
		name = s.Name
	case *sql.CreateEnum:
		name = s.Name
	case *sql.Define:
		name = s.Name
	case *sql.CreateDomain:
		name = s.Name
	case *sql.CreateComposite:
		name = s.Name
	case *sql.CreateRoutine:
		name = s.Name
	default:
		return false
	}
	quoted := sql.QuoteIdent(name[len(name)-1])
	return strings.Contains(text, quoted) || strings.Contains(text, strings.ReplaceAll(quoted, "'", "''"))
}
