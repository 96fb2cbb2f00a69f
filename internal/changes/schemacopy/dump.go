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
	"github.com/heliosdb/helios/internal/conninfo"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
)

// Statement is one definition of a schema.
type Statement struct {
	Text string
	Tree sql.Statement // nil if Helios cannot parse it
	// SearchPath resolves its names; nil if they are qualified.
	SearchPath []string
	// Late statements run after the rows are loaded: secondary indexes, foreign keys and triggers.
	Late bool
	// Optional statements may fail because the destination has the object, or lacks what it needs.
	Optional bool
}

// Dump returns a database's schema. It runs the pg_dump on the PATH with further arguments.
func Dump(ctx context.Context, source pgclient.Server, args ...string) (all []Statement, err error) {
	for _, section := range []string{"pre-data", "post-data"} {
		cmd := exec.CommandContext(ctx, "pg_dump", append([]string{
			"--section=" + section, "--no-password", "--no-publications", "--no-subscriptions", "--no-tablespaces", "--no-blobs", "--encoding=UTF8",
			"--exclude-schema=" + catalog.ReplicationSchema, "--dbname=" + conninfo.WithoutPassword(source.Config.ConnString()),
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
	psqlCommand     = regexp.MustCompile(`(?m)^\\(un)?restrict \w+$`)
	leadingComments = regexp.MustCompile(`^(\s*--.*\n)*\s*`)
)

func split(script string, postData bool) (list []Statement, err error) {
	texts, err := pg.SplitWithParser(psqlCommand.ReplaceAllString(script, ""), true)
	for _, text := range texts {
		s := Statement{Text: leadingComments.ReplaceAllString(text, ""), Late: postData}
		s.Tree, _ = sql.ParseOne(s.Text) // the destination reports what it cannot run
		switch x := s.Tree.(type) {
		case *sql.Set, *sql.Select: // pg_dump's session settings
			continue
		case *sql.AlterTable: // Helios stores rows by their primary key, so adding it later would rewrite them
			s.Late = postData && !slices.ContainsFunc(x.Cmds, func(c sql.AlterCmd) bool { return c.Constraint != nil && c.Constraint.Kind == "primary key" })
		}
		list = append(list, s)
	}
	return list, err
}

// Select returns the statements of a dump under the rules, except for those of existing tables.
// With a table filter, other objects remain only if the tables need them.
func (r *Rules) Select(dump []Statement, existing []pgclient.Name, forHelios bool) []Statement {
	dump = keep(dump, func(s *Statement) bool {
		table, ok := TableOf(s.Tree)
		if s.Optional = !ok; ok && slices.Contains(existing, table) {
			return false
		}
		if s.Tree == nil {
			return true
		}
		original := sql.Clone(s.Tree)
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

// Run executes the statement in the open transaction. notice is told if an optional one is skipped.
func (s Statement) Run(ctx context.Context, conn *pgclient.Conn, notice func(string)) error {
	text := s.Text
	if len(s.SearchPath) > 0 {
		text = "SELECT set_config('search_path', " + sql.QuoteLiteral(pgclient.List(s.SearchPath)) + ", true); " + text + "; RESET search_path"
	}
	err := conn.Attempt(ctx, func() error { return conn.Run(ctx, text) })
	switch {
	case err == nil, s.Optional && pgclient.HasCode(err, "42710", "42P06", "42P07", "42723"):
		return nil
	case s.Optional && pgclient.HasCode(err, "42P01", "42703", "42704", "42883", "3F000", "0A000"):
		notice(fmt.Sprintf("skipped %s: %v", s.Summary(), err))
		return nil
	}
	return fmt.Errorf("%s: %w", s.Summary(), err)
}

// Summary returns the beginning of the statement on one line.
func (s Statement) Summary() string {
	const most = 100
	text := []rune(strings.Join(strings.Fields(s.Text), " "))
	if len(text) > most {
		return string(text[:most]) + "…"
	}
	return string(text)
}
