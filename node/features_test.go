package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/cluster/feature"
)

// TestDisabledFeatures requires each refusal to name its flag (S5, S7, S8).
func TestDisabledFeatures(t *testing.T) {
	t.Parallel()
	refused := func(err error, flag feature.Flag) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), string(flag)) {
			t.Errorf("got %v, want a refusal that names %s", err, flag)
		}
	}
	common := Common{Features: "none", LogLevel: "error"}
	refused(Server(t.Context(), ServerOptions{Common: common, Mode: "standby"}), feature.Standbys)
	refused(Server(t.Context(), ServerOptions{Common: common, Mode: "primary", Shard: 2}), feature.Sharding)
	demo := DemoOptions{Listen: "127.0.0.1:0", Shards: 2, LogLevel: "error", Features: "none"}
	refused(Demo(t.Context(), demo), feature.Standbys)
	demo.Features = "ha-tier1"
	refused(Demo(t.Context(), demo), feature.Sharding)
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(`{cluster: c, features: [ha-tier1], observers: ["127.0.0.1:1"], shards: [
  {id: 1, nodes: [{id: a, sql: "127.0.0.1:3", native: "127.0.0.1:4"}]},
  {id: 2, nodes: [{id: b, sql: "127.0.0.1:5", native: "127.0.0.1:6"}]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(Router(t.Context(), RouterOptions{Common: Common{LogLevel: "error"}, Config: file, Check: true}), feature.Sharding)

	p := newPair(t)
	p.options.world.features, _ = feature.Parse("ha-tier1")
	p.start("s1a", first)
	conn := p.route()
	wantText(t, conn, feature.Query, "ha-tier1")
	wantCode(t, conn, "SET helios.features = 'all'", "55P02")
	_, err := conn.Exec(t.Context(), "CALL helios.reshard(2)")
	refused(err, feature.Sharding)
	r, err := backup.Open(t.Context(), t.TempDir(), backup.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Backup(t.Context(), conninfo(p.front.addr), backup.BackupOptions{})
	refused(err, feature.Dedup)
	refused(r.Follow(t.Context(), conninfo(p.front.addr), backup.FollowOptions{}), feature.Dedup)
	if _, err = r.Backup(t.Context(), conninfo(p.front.addr), backup.BackupOptions{Full: true}); err != nil {
		t.Error(err)
	}
}
