package node

import (
	"errors"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// TestDataSurvivesPowerLoss holds that a directory that was opened once is there, and
// knows whose it is, after a power loss that keeps only what was synced.
func TestDataSurvivesPowerLoss(t *testing.T) {
	disk := vfs.NewCrashableMem()
	want := identity{Kind: "node", Node: "a", Cluster: "test", Shard: 1}
	d, err := openData(disk, "srv/helios/data", want)
	if err != nil {
		t.Fatal(err)
	}
	after := disk.CrashClone(vfs.CrashCloneCfg{})
	if err := d.close(); err != nil {
		t.Fatal(err)
	}
	if _, err := after.Stat("srv/helios/data/NODE"); err != nil {
		t.Fatalf("after a power loss: %v", err)
	}
	want.Node = "b"
	if _, err := openData(after, "srv/helios/data", want); err == nil {
		t.Error("node b opened the directory of node a")
	}
}

// TestFilesSurvivePowerLoss holds that a secret, a certificate or rules are there as a whole after a
// power loss, or as they were before.
func TestFilesSurvivePowerLoss(t *testing.T) {
	disk := vfs.NewCrashableMem()
	if err := makeDir(disk, "data"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"first", "second"} {
		if err := integrity.ReplaceFile(disk, "data/secret", []byte(want)); err != nil {
			t.Fatal(err)
		}
		f, err := disk.CrashClone(vfs.CrashCloneCfg{}).Open("data/secret")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); string(got) != want || err != nil {
			t.Errorf("after a power loss the file has %q, %v; want %q", got, err, want)
		}
	}
}
