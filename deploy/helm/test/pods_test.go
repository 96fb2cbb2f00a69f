package helmtest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

// cluster is an installed release under load.
type cluster struct {
	*kubelet
	release release
	values  []string
	load    *load
}

// TestPods takes one release through its life while clients write. After each step, every write that
// was acknowledged must be there.
func TestPods(t *testing.T) {
	if err := exec.Command("docker", "info").Run(); err != nil { // a client may be installed without an engine
		t.Skip("no Docker engine answers: docker info:", err)
	}
	binary := os.Getenv("HELIOS_STATIC")
	if binary == "" {
		t.Skip("HELIOS_STATIC is not set: run make test-helm")
	}
	if os.Getuid() != 0 {
		t.Fatal("the test needs root, to give volumes the owners that Kubernetes gives them")
	}
	c := &cluster{kubelet: newKubelet(t, binary)}
	c.objects["Secret/key"] = &core.Secret{Data: map[string][]byte{"key": []byte(rand.Text() + rand.Text())}}
	c.mustUpgrade(t, fmt.Sprintf(`
image: {repository: %s}
shards: 2
backup: {enabled: true, existingClaim: backups, keySecret: key}
monitoring: {podMonitor: true, allowFrom: ["%s/32"]}`, c.id, c.mu.last)) // the gateway, from which the test connects
	c.load = startLoad(t, c.kubelet, string(get[*core.Secret](t, c.release, "Secret/db-helios").Data["password"]))
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"connections", c.testConnections},
		{"empty volume", c.testEmptyVolume},
		{"lost machine", c.testLostMachine},
		{"rolling update", c.testRollingUpdate},
		{"raise shards", c.testRaise},
		{"lower shards", c.testLower},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t); c.load.verify(t) }) {
			return
		}
	}
	t.Run("backup", c.testBackup)
}

// upgrade adds values to the release, unless a hook refuses them.
func (c *cluster) upgrade(t *testing.T, values string) (refusal string) {
	t.Helper()
	merged := append(slices.Clone(c.values), values)
	next := c.release.mustUpgrade(t, merged...)
	if refusal = c.apply(t, next); refusal == "" {
		c.release, c.values = next, merged
	}
	return refusal
}

func (c *cluster) mustUpgrade(t *testing.T, values string) {
	t.Helper()
	if refusal := c.upgrade(t, values); refusal != "" {
		t.Fatalf("%s was refused with %s", values, refusal)
	}
}

// exec runs a command as "kubectl exec" into a router does.
func (c *cluster) exec(t *testing.T, args ...string) string {
	t.Helper()
	return docker(t, append([]string{"exec", c.pods("db-helios-router")[0].container, "/helios"}, args...)...)
}

func (c *cluster) testConnections(t *testing.T) {
	for _, p := range c.pods("db-helios-router") {
		conn, err := c.load.connect(t.Context(), p, "application_name=witness")
		must(t, err)
		defer conn.Close(t.Context())
	}
	// A router sees the other's session only if it reaches that router.
	c.load.expect(t, "", "SELECT count(*)::text FROM pg_stat_activity WHERE application_name = 'witness'", "2")
	for _, p := range slices.Concat(c.pods("db-helios-router"), c.pods("db-helios-shard")) {
		if metrics, err := p.fetch("http", "/metrics"); !strings.Contains(metrics, "helios_uptime_seconds") {
			t.Errorf("%s serves no metrics: %v", p.name, err)
		}
	}
	if status := c.exec(t, "status"); strings.Count(status, "streaming") != 2 {
		t.Errorf("helios status shows no two standbys:\n%s", status)
	}
}

// testEmptyVolume brings a shard's first primary back without its data, while the only copy is down.
func (c *cluster) testEmptyVolume(t *testing.T) {
	shard := c.pods("db-helios-shard-2")
	c.kill(t, shard[0])
	await(t, "the standby to fail its readiness probe", func() error {
		err := shard[1].probe(shard[1].template.Spec.Containers[0].ReadinessProbe)
		if err == nil || !strings.Contains(err.Error(), "not streaming") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	c.kill(t, shard[1])
	must(t, os.RemoveAll(c.claim("data-"+shard[0].name)))
	empty := c.start(t, *shard[0])
	await(t, "the empty node to decline the role", func() error {
		if log := docker(t, "logs", empty.container); !strings.Contains(log, "not ready yet") {
			return fmt.Errorf("it logs %s", log)
		}
		return nil
	})
	if _, err := empty.fetch("http", "/ready?role=primary"); err == nil {
		t.Fatal("the empty node has initialized the shard again")
	}
	awaitReady(t, c.start(t, *shard[1]), empty)
}

// testLostMachine loses a primary, an observer and a router together, and replaces them after the failover.
func (c *cluster) testLostMachine(t *testing.T) {
	lost := []*pod{c.pods("db-helios-observer")[0], c.pods("db-helios-router")[0]}
	for _, p := range c.pods("db-helios-shard-1") {
		if _, err := p.fetch("http", "/ready?role=primary"); err == nil {
			lost = append(lost, p)
		}
	}
	if len(lost) != 3 {
		t.Fatal("shard 1 has not exactly one primary")
	}
	for _, p := range lost {
		c.lose(t, p)
	}
	c.load.verify(t)
	for _, p := range lost {
		c.start(t, *p)
	}
	awaitReady(t, c.pods("")...)
}

// testRollingUpdate replaces every pod, and gives the routers a certificate from a Secret.
func (c *cluster) testRollingUpdate(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{DNSNames: []string{"db.example"}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	c.objects["Secret/tls"] = &core.Secret{Data: map[string][]byte{
		"tls.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}}
	before := c.pods("")
	c.mustUpgrade(t, "{router: {tlsSecret: tls}, node: {env: {HELIOS_LOG_LOCK_WAITS: true}}, observer: {env: {HELIOS_LOG_LEVEL: warn}}}")
	for i, p := range c.pods("") {
		if p.ip == before[i].ip {
			t.Errorf("%s was not replaced", p.name)
		}
	}
	conn, err := c.load.anyRouter(t.Context(), "")
	must(t, err)
	defer conn.Close(t.Context())
	if shown := conn.PgConn().Conn().(*tls.Conn).ConnectionState().PeerCertificates[0]; !bytes.Equal(shown.Raw, certificate) {
		t.Errorf("the router shows a certificate for %v", shown.DNSNames)
	}
}

const shardsWithSlots = "SELECT string_agg(shard::text, ',' ORDER BY shard) FROM helios.shards WHERE slots > 300"

func (c *cluster) testRaise(t *testing.T) {
	c.mustUpgrade(t, "shards: 3")
	c.load.expect(t, "", shardsWithSlots, "1,2,3")
	c.mustUpgrade(t, "")
	c.load.expect(t, "", "SELECT string_agg(state, ',') FROM helios.reshard_jobs", "done")
}

func (c *cluster) testLower(t *testing.T) {
	if refusal := c.upgrade(t, "shards: 2"); !strings.Contains(refusal, "exit code 3: helios: shard 3 is not drained") {
		t.Fatalf("got %q, want a refusal", refusal)
	}
	c.exec(t, "reshard", "start", "--shards", "2", "--wait")
	c.mustUpgrade(t, "shards: 2")
	c.load.expect(t, "", shardsWithSlots, "1,2")
}

// testBackup runs the CronJob's pod, and restores its snapshot in a pod of the same kind.
func (c *cluster) testBackup(t *testing.T) {
	c.load.stop()
	template := get[*batch.CronJob](t, c.release, "CronJob/db-helios-backup").Spec.JobTemplate.Spec.Template.DeepCopy()
	if output, code := c.complete(t, *template); code != 0 || !strings.Contains(output, "snapshot at") || !strings.Contains(output, "removed 0 snapshots") {
		t.Fatalf("backup: exit code %d: %s", code, output)
	}
	template.Spec.InitContainers = nil
	template.Spec.Containers[0].Args = []string{"restore", "--key-file=/key/key", "--database=heliosdb", "--as=restored"}
	if output, code := c.complete(t, *template); code != 0 {
		t.Fatalf("restore: exit code %d: %s", code, output)
	}
	c.load.check(t, "dbname=restored")
}
