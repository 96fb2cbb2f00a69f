package main

import (
	"strings"
	"testing"
)

func TestMemoryRefused(t *testing.T) {
	for args, want := range map[string]string{
		"server --memory much": "must be a number",
		"router --memory 0":    "must be at least 256MB",
		"proxy --memory 255MB": "must be at least 256MB",
		"demo --memory 1GB":    "must be at least 1792MB",
	} {
		cmd := command()
		cmd.SetArgs(strings.Fields(args))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("helios %s: got %v, want %q", args, err, want)
		}
	}
}

func TestDemoHelpStatesMinimum(t *testing.T) {
	if help := demoCommand().UsageString(); !strings.Contains(help, "1792MB") {
		t.Errorf("the minimum of --memory is missing:\n%s", help)
	}
}
