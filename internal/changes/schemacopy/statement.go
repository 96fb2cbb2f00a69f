package schemacopy

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Statement is one definition of a schema.
type Statement struct {
	Text string
	Tree sql.Statement // nil if Helios cannot parse it
	// SearchPath resolves its names; nil if they are qualified.
	SearchPath []string
	// Settings are those by which the source read its constants.
	Settings map[string]string
	// Role, if set, runs it. A dump names the grantor of a privilege in that way.
	Role string
	// Late statements run after the rows are loaded: secondary indexes, foreign keys and triggers.
	Late bool
	// Optional statements may fail because the destination has the object, or lacks what it needs.
	Optional bool
	// Unowned statements come without the owner of their object, which the session's user then is.
	Unowned bool
	// Author is the source's role that wrote an unowned statement, or owns its object.
	Author string

	trust *Trust
	loss  string // what the rules have taken from it, for a notice
}

// Admit refuses a statement whose code the destination must not run. Run calls it too.
func (s Statement) Admit(ctx context.Context, conn *pgclient.Conn) error {
	return s.trust.check(ctx, conn, s)
}

// Run executes the statement in the open transaction. notice is told if an optional one is skipped.
func (s Statement) Run(ctx context.Context, conn *pgclient.Conn, notice func(string)) error {
	if err := s.Admit(ctx, conn); err != nil {
		return err
	}
	if s.loss != "" {
		notice(s.loss)
	}
	run := func() error { return conn.Run(ctx, s.script()) }
	err := conn.Attempt(ctx, func() error {
		if s.Unowned && mayBeDefiner.MatchString(s.Text) {
			return withoutDefiners(ctx, conn, run, notice)
		}
		return run()
	})
	switch {
	case err == nil, s.Optional && pgclient.HasCode(err, "42710", "42P06", "42P07", "42723"):
		return nil
	case s.Optional && (missing(err) || pgclient.HasCode(err, "0A000")):
		notice(fmt.Sprintf("skipped %s: %v", s.Summary(), err))
		return nil
	}
	return fmt.Errorf("%s: %w", s.Summary(), err)
}

// missing reports whether a statement has failed for lack of an object.
func missing(err error) bool {
	return pgclient.HasCode(err, "42P01", "42703", "42704", "42883", "3F000")
}

// script returns the text with the statements that set and reset its settings.
func (s Statement) script() string {
	settings := map[string]string{}
	if maps.Copy(settings, s.Settings); len(s.SearchPath) > 0 {
		settings["search_path"] = pgclient.List(s.SearchPath)
	}
	if s.Role != "" {
		settings["role"] = s.Role
	}
	text := s.Text
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Sprintf("SELECT pg_catalog.set_config(%s, %s, true); %s; RESET %s", sql.QuoteLiteral(name), sql.QuoteLiteral(settings[name]), text, sql.QuoteIdent(name))
	}
	return text
}

var mayBeDefiner = regexp.MustCompile(`(?i)\bdefiner\b`)

// withoutDefiners calls run, and takes SECURITY DEFINER and the privilege of PUBLIC from the routines
// to which it has given the first. They would run as the session's superuser.
func withoutDefiners(ctx context.Context, conn *pgclient.Conn, run func() error, notice func(string)) error {
	const definers = `SELECT quote_ident(nspname) || '.' || quote_ident(proname) || '(' || pg_get_function_identity_arguments(p.oid) || ')'
		FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace WHERE prosecdef`
	before, err := pgclient.Values[string](ctx, conn, definers)
	if err == nil {
		err = run()
	}
	if err != nil {
		return err
	}
	after, err := pgclient.Values[string](ctx, conn, definers)
	for _, routine := range after {
		if err == nil && !slices.Contains(before, routine) {
			err = conn.Run(ctx, fmt.Sprintf("ALTER ROUTINE %s SECURITY INVOKER; REVOKE ALL ON ROUTINE %[1]s FROM PUBLIC", routine))
			notice(fmt.Sprintf("%s is private and not SECURITY DEFINER at the destination: give it an owner there before you change that", routine))
		}
	}
	return err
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
