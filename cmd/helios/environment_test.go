package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// TestEnvironment sets each flag of the processes by its variable, and has a process judge
// what it got so.
func TestEnvironment(t *testing.T) {
	samples := map[string]string{"string": "x", "int": "7", "uint16": "7", "stringSlice": "a,b", "duration": "7s", "bool": "true"}
	for _, name := range []string{"server", "router", "proxy"} {
		cmd, _, err := command().Find([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) { t.Setenv(variableOf(f.Name), samples[f.Value.Type()]) })
		if err := fromEnvironment(cmd.Flags()); err != nil {
			t.Error(err)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if got, want := strings.Trim(f.Value.String(), "[]"), samples[f.Value.Type()]; got != want {
				t.Errorf("%s --%s: %s=%s gives %q", name, f.Name, variableOf(f.Name), want, got)
			}
		})
		cmd.Flags().VisitAll(func(f *pflag.Flag) { t.Setenv(variableOf(f.Name), "") })
	}
	for variable, want := range map[string]string{
		"HELIOS_HA_MODE=boss":          `--ha-mode "boss"`,
		"HELIOS_HA_MODE=multi-primary": "needs --ha-region",
		"HELIOS_HA_REGION=eu":          "--ha-region",
		"HELIOS_SHARD=many":            `HELIOS_SHARD="many"`,
	} {
		t.Run(variable, func(t *testing.T) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
			cmd := command()
			cmd.SetArgs([]string{"server", "--data", t.TempDir()})
			cmd.SetOut(io.Discard)
			if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		})
	}
}
