package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/heliosdb/helios/consensus"
)

func httpText(t *testing.T, method, url, token, body string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func TestConsoleLogin(t *testing.T) {
	t.Parallel()
	rules := filepath.Join(t.TempDir(), "hba.conf")
	setRules := func(first string) {
		if err := os.WriteFile(rules, []byte(first+"\nhost all all all scram-sha-256\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setRules("")
	c := startTwoRouters(t, func(o *frontOptions) { o.door.rules = rules })
	admin, api := c.connect(c.a.addr), "http://"+c.a.web.addr+"/console/api/"
	logIn := func(user, password, database string, want int) string {
		t.Helper()
		status, body := httpText(t, "POST", api+"login", "", fmt.Sprintf(`{"user": %q, "password": %q, "database": %q}`, user, password, database))
		var reply struct{ Token string }
		if err := json.Unmarshal([]byte(body), &reply); err != nil || status != want {
			t.Fatalf("login of %s: %d %s", user, status, body)
		}
		return reply.Token
	}
	get := func(page, token string, want int) string {
		t.Helper()
		status, body := httpText(t, "GET", api+page, token, "")
		if status != want || want == 200 && strings.Contains(body, `"error":"`) {
			t.Errorf("%s: %d %s", page, status, body)
		}
		return body
	}
	logIn("helios", "wrong", "heliosdb", 401)
	logIn("nobody", "", "heliosdb", 401)
	logIn("helios_router", c.options.secret, "heliosdb", 401)
	logIn("app", "app-secret", "missing", 401)
	logIn("", "", "", 400)
	super, app := logIn("helios", testPassword, "heliosdb", 200), logIn("app", "app-secret", "heliosdb", 200)
	for _, page := range []string{"cluster", "cells", "statements"} {
		get(page, "", 401)
		get(page, app, 200)
	}
	if body := get("statements", super, 200); !strings.Contains(body, "CREATE TABLE t") || strings.Contains(body, "helios.") {
		t.Errorf("a superuser sees %s", body)
	}
	if body := get("statements", app, 200); strings.Contains(body, "CREATE TABLE t") {
		t.Errorf("another role sees %s", body)
	}

	for _, x := range [][2]string{{"NOLOGIN", "LOGIN"}, {"VALID UNTIL '2001-01-01'", "VALID UNTIL 'infinity'"}} {
		mustExec(t, admin, "ALTER ROLE app "+x[0])
		get("statements", app, 401)
		mustExec(t, admin, "ALTER ROLE app "+x[1])
		get("statements", app, 200)
	}
	setRules("hostnossl all app all reject")
	mustExec(t, admin, "SELECT pg_reload_conf()")
	get("statements", app, 401)
	logIn("app", "app-secret", "heliosdb", 401)
	httpText(t, "POST", api+"logout", super, "")
	get("statements", super, 401)
}

// TestShippedMetricsExist scrapes a working cluster for each metric that the alert rules and the
// dashboard use.
func TestShippedMetricsExist(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	c.start("s1b")
	c.published("s1", "s1b")
	conn := c.connect(c.a.addr)
	mustExec(t, conn, "CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v VALUES (1, '[1,1]')")
	mustExec(t, conn, "SELECT id FROM v ORDER BY e <-> '[0,0]' LIMIT 1")
	expectSelected(t, conn, "INSERT INTO t VALUES (1, 1)", "23505")
	c.start("s3", first, func(o *memberOptions) { o.shard = 3 })
	mustExec(t, conn, "CALL helios.reshard(3)")
	if _, err := consensus.Nodes(c.store.Client("observer")).At("observer").Update(t.Context(), func(n *consensus.Node) error {
		*n = consensus.Node{ID: "observer", State: consensus.Joined, Native: c.nodes["s1"].nativeAddr}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	searchOften(t, c.connect(c.b.addr))
	// Each attempt of the subscription below is one more client of its router.
	if _, text := httpText(t, "GET", "http://"+c.a.web.addr+"/metrics", "", ""); !strings.Contains(text, "\nhelios_sql_connections 2\n") {
		t.Error("the metrics lack helios_sql_connections 2")
	}
	mustExec(t, conn, "SELECT pg_create_logical_replication_slot('slot', 'test_decoding')")
	_, port, _ := net.SplitHostPort(c.b.addr)
	mustExec(t, conn, "CREATE SUBSCRIPTION failing CONNECTION 'host=127.0.0.1 port="+port+" user=nobody' PUBLICATION p WITH (connect = false)")
	mustExec(t, conn, "ALTER SUBSCRIPTION failing ENABLE")
	eventually(t, "the slot and the subscription have metrics", func() error {
		_, a := httpText(t, "GET", "http://"+c.a.web.addr+"/metrics", "", "")
		_, b := httpText(t, "GET", "http://"+c.b.web.addr+"/metrics", "", "")
		if !strings.Contains(a+b, "\nhelios_pin_lost{") || !strings.Contains(a+b, "\nhelios_subscription_up{") {
			return errors.New("not yet")
		}
		return nil
	})
	scraped := "\nhelios_follower_up " // of the commands, whose own test scrapes it
	scraped += "\nhelios_link_down "   // only while a link is down: package detour's test collects it
	for _, addr := range []string{c.a.web.addr, c.b.web.addr, c.nodes["s1"].web.addr, c.nodes["s1b"].web.addr} {
		_, text := httpText(t, "GET", "http://"+addr+"/metrics", "", "")
		scraped += text
	}
	for _, want := range []string{
		`helios_sql_errors_total{sqlstate="23505"} 1`, `helios_sql_statement_duration_seconds_count{kind="insert"} 3`,
		"helios_router_search_shards_sum 2", `helios_router_distributed_commit_duration_seconds_count{result="error"} 0`,
	} {
		if !strings.Contains(scraped, "\n"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile("../deploy/monitoring/" + file)
		names := regexp.MustCompile(`\b(helios|go|process)_\w+`).FindAllString(string(text), -1)
		if err != nil || len(names) == 0 {
			t.Fatalf("%s has no metrics: %v", file, err)
		}
		for _, name := range names {
			if !strings.Contains(scraped, "\n"+name+"{") && !strings.Contains(scraped, "\n"+name+" ") {
				t.Errorf("%s uses %s, which no process exports", file, name)
			}
		}
	}
}

func TestConsoleOfStandalone(t *testing.T) {
	t.Parallel()
	o := newPair(t).options
	s, err := startStandalone(t.Context(), standaloneOptions{
		world: o.world, id: "alone", cluster: "test", sql: "127.0.0.1:0", http: "127.0.0.1:0", data: t.TempDir(), database: "heliosdb", verifier: o.verifier,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.stop()
	api := "http://" + s.web.addr + "/console/api/"
	for password, want := range map[string]int{"wrong": 401, testPassword: 200} {
		_, body := httpText(t, "POST", api+"login", "", fmt.Sprintf(`{"user": "helios", "password": %q, "database": "heliosdb"}`, password))
		var reply struct{ Token string }
		if err := json.Unmarshal([]byte(body), &reply); err != nil {
			t.Fatal(err)
		}
		if status, body := httpText(t, "GET", api+"cluster", reply.Token, ""); status != want || want == 200 && strings.Contains(body, `"error":"`) {
			t.Errorf("password %q: %d %s", password, status, body)
		}
	}
}
