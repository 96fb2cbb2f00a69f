package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func runCommandLine(args ...string) (string, error) {
	var out strings.Builder
	root := command()
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.Execute()
	return out.String(), err
}

func TestUnknownSubcommandFails(t *testing.T) {
	t.Setenv("HELIOS_URL", "")
	var check func(*cobra.Command)
	check = func(parent *cobra.Command) {
		if !parent.HasSubCommands() {
			return
		}
		if _, err := runCommandLine(append(strings.Fields(parent.CommandPath())[1:], "abrot")...); err == nil {
			t.Errorf("%s abrot succeeds", parent.CommandPath())
		}
		for _, cmd := range parent.Commands() {
			check(cmd)
		}
	}
	check(command())
	if _, err := runCommandLine("reshard", "abrot"); err == nil || !strings.Contains(err.Error(), `did you mean "abort"?`) {
		t.Errorf("got %v, want a suggestion", err)
	}
	if out, err := runCommandLine("reshard"); err != nil || !strings.Contains(out, "Available Commands") {
		t.Errorf("without a subcommand: %v\n%s", err, out)
	}
}

func TestVersionFlag(t *testing.T) {
	got, err := runCommandLine("--version")
	if want, _ := runCommandLine("version"); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestEachServerFlagHasATopic(t *testing.T) {
	out, err := runCommandLine("server", "--help")
	if _, other, _ := strings.Cut(out, "Other flags:\n"); err != nil || strings.Count(other, "\n") != 1 {
		t.Errorf("%v; besides --help, these flags have no topic:\n%s", err, other)
	}
}
