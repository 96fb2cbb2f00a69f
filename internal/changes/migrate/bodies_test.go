package migrate

import (
	"strings"
	"testing"
)

func TestLackedBy(t *testing.T) {
	for body, want := range map[string]string{
		"NOTIFY jobs; PERFORM pg_notify('jobs', NEW.id::text);":               "",
		"LOAD 'x'; PERFORM lo_unlink(NEW.id);":                                "LOAD lo_unlink()",
		"IF true THEN NEW.a := pg_stat_get_subscription(1); END IF;":          "pg_stat_get_subscription()",
		"NEW.a := length(lower('NOTIFY')) + abs(1); UPDATE t SET at = now();": "",
	} {
		got := lackedBy("CREATE FUNCTION public.f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN " + body + " RETURN NEW; END$$")
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
