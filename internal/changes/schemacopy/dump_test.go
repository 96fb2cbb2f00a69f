package schemacopy

import (
	"slices"
	"strings"
	"testing"
)

func TestSplit(t *testing.T) {
	const (
		literal = "CREATE TABLE t (a text DEFAULT 'x\n\\restrict abc\ny')"
		atomic  = "CREATE FUNCTION f() RETURNS integer\n    LANGUAGE sql\n    BEGIN ATOMIC\n SELECT 1;\n SELECT 2;\nEND"
		newer   = "CREATE TABLE u (a integer, b integer GENERATED ALWAYS AS ((a * 2)))"
	)
	for _, texts := range [][]string{{literal, atomic}, {literal, atomic, newer}} {
		script := "--\n-- PostgreSQL database dump\n--\n\n\\restrict Key1\n\nSET lock_timeout = 0;\n" + strings.Join(texts, ";\n\n--\n-- Name: it's\n--\n\n") + `;
			SET SESSION AUTHORIZATION "U";
			GRANT SELECT ON t TO v;
			RESET SESSION AUTHORIZATION;
			GRANT SELECT ON t TO w;` + "\n\n\\unrestrict Key1\n\n"
		list, err := split(script, false)
		var got, want []string
		for _, s := range list {
			got = append(got, strings.Join(strings.Fields(s.Role+" "+s.Text), " "))
		}
		for _, text := range append(texts, "U GRANT SELECT ON t TO v", "GRANT SELECT ON t TO w") {
			want = append(want, strings.Join(strings.Fields(text), " "))
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v\nwant %q", got, err, want)
		}
	}
}
