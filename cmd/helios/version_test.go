package main

import (
	"runtime/debug"
	"testing"
)

func TestModuleVersion(t *testing.T) {
	for recorded, want := range map[string]string{
		"v0.2.0":                               "0.2.0",
		"v0.2.1-0.20270102030405-1a2b3c4d5e6f": "0.2.1-0.20270102030405-1a2b3c4d5e6f",
		"(devel)":                              "devel",
		"":                                     "devel",
	} {
		if got := moduleVersion(&debug.BuildInfo{Main: debug.Module{Version: recorded}}); got != want {
			t.Errorf("%q: got %q, want %q", recorded, got, want)
		}
	}
	if got := moduleVersion(nil); got != "devel" {
		t.Errorf("without build information: got %q, want devel", got)
	}
}
