package main

import "testing"

func TestFractionForIntegerFlag(t *testing.T) {
	root := command()
	root.SetArgs([]string{"reshard", "plan", "--shards", "0.5"})
	const want = `invalid argument "0.5" for "--shards" flag: must be an integer`
	if err := root.Execute(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
