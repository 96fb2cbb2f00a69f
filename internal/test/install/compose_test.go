//go:build e2e

package install

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// TestCompose starts the tarball's sharded Compose cluster, loads rows, adds the fourth pair and
// reshards onto it.
func TestCompose(t *testing.T) {
	if err := exec.Command("docker", "info").Run(); err != nil { // a client may be installed without an engine
		t.Skip("no Docker engine answers: docker info:", err)
	}
	sh := unpack(t)
	project := "helios-test-" + strings.ToLower(rand.Text()[:8])
	ports := freeBlock(t)
	address, fourth, password := ports.apply("127.0.0.1:7409"), ports.apply("127.0.0.1:7440"), rand.Text()
	// The test also publishes a node of the fourth shard, to count the rows that it stores.
	write(t, sh.dir+"/override.yml", fmt.Sprintf("services: {s4a: {ports: [%q]}}\n", fourth+":5432"))
	sh = sh.with("COMPOSE_FILE=deploy/docker-compose.sharded.yml:override.yml", "COMPOSE_PROJECT_NAME="+project, "COMPOSE_HTTP_TIMEOUT=300",
		"HELIOS_IMAGE="+project, "HELIOS_PUBLISH="+address, "HELIOS_CLUSTER_SECRET="+rand.Text(), "HELIOS_PASSWORD="+password)
	program := []string{"docker", "compose"}
	if _, err := sh.try("docker", "compose", "version"); err != nil {
		program = []string{"docker-compose"}
	}
	compose := func(args ...string) string {
		t.Helper()
		return sh.run(program[0], append(program[1:], args...)...)
	}
	compose("build", "router")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(compose("--profile", "shard4", "logs", "--no-color", "--tail", "30"))
		}
		compose("--profile", "shard4", "down", "--volumes", "--timeout", "0")
		sh.run("docker", "rmi", project)
	})

	compose("up", "-d")
	url := "postgres://helios:" + password + "@" + address + "/heliosdb"
	sh.awaitPairs(url, 3)
	sh.awaitSQL(url, "SELECT count(*) FROM helios.cluster_nodes WHERE role = 'observer'", "3")
	const rows = 10000
	sh.sql(url, "CREATE TABLE items (id bigint PRIMARY KEY, label text) WITH (helios.strategy = 'hash')")
	sh.sql(url, fmt.Sprintf("INSERT INTO items SELECT i, md5(i::text) FROM generate_series(1, %d) i", rows))
	const contents = "SELECT count(*), md5(string_agg(id || label, '' ORDER BY id)) FROM items"
	before := sh.sql(url, contents)

	compose("--profile", "shard4", "up", "-d")
	sh.awaitSQL(url, "SELECT count(*) FROM helios.cluster_nodes WHERE shard = 4", "2")
	sh.run(sh.dir+"/bin/helios", "reshard", "start", "--shards", "4", "--wait", "--url", url)
	sh.awaitPairs(url, 4)

	if got := sh.sql(url, contents); got != before || !strings.HasPrefix(got, fmt.Sprint(rows, "|")) {
		t.Errorf("count and checksum: got %s, want %s with %d rows", got, before, rows)
	}
	onFourth, err := strconv.Atoi(sh.sql(strings.Replace(url, address, fourth, 1), "SET helios.shard_local = on; SELECT count(*) FROM items"))
	if err != nil || onFourth < rows/5 || onFourth > rows*3/10 {
		t.Errorf("rows on shard 4: got %d, %v; want about a quarter of %d", onFourth, err, rows)
	}
}
