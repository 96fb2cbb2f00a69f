package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/types"
)

// TestReport: people get an error as a line, and scripts, which say --json, as an object.
func TestReport(t *testing.T) {
	refused := fmt.Errorf("wrapped: %w", &pgconn.PgError{Message: "standby <a> is behind", Hint: "Wait.", Code: "55000"})
	for _, c := range []struct {
		args []string
		err  error
		want string
	}{
		{[]string{"status"}, refused, "helios: standby <a> is behind (Wait.) [55000]\n"},
		{[]string{"status"}, types.Errorf("55000", "it has a branch").WithHint("Drop it."), "helios: 55000: it has a branch (Drop it.)\n"},
		{[]string{"status", "--json"}, refused, `{"message":"standby <a> is behind","hint":"Wait.","sqlstate":"55000"}` + "\n"},
		{[]string{"status", "--json"}, nil, `{"message":"no server specified: pass --url postgres://USER:PASSWORD@HOST:PORT/DATABASE or set HELIOS_URL"}` + "\n"},
		{[]string{"status", "--url", "password = SECRET port=x"}, nil, "helios: --url must look like postgres://USER:PASSWORD@HOST:PORT/DATABASE, with valid options and readable certificate files\n"},
		{[]string{"status"}, nil, "helios: no server specified: pass --url postgres://USER:PASSWORD@HOST:PORT/DATABASE or set HELIOS_URL\n"},
	} {
		t.Setenv("HELIOS_URL", "")
		root := command()
		root.SetArgs(c.args)
		cmd, err := root.ExecuteContextC(t.Context())
		if c.err != nil {
			err = c.err
		}
		var out bytes.Buffer
		if report(&out, cmd, err); out.String() != c.want {
			t.Errorf("%q: got %s, want %s", c.args, out.String(), c.want)
		}
	}
}

// TestHelpKeepsPassword: help texts are pasted and recorded.
func TestHelpKeepsPassword(t *testing.T) {
	t.Setenv("HELIOS_URL", "postgres://helios:hushhush@127.0.0.1/postgres")
	root := command()
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetArgs([]string{"status", "--help"})
	if err := root.Execute(); err != nil || !strings.Contains(out.String(), "--url") || strings.Contains(out.String(), "hushhush") {
		t.Errorf("%v\n%s", err, out.String())
	}
}
