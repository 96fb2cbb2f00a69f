//go:build e2e

package browser

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/node"
)

var (
	screenshots = flag.String("screenshots", "", "existing directory for pictures of the pages")
	traffic     = flag.Duration("traffic", 0, "how long clients work before the first picture")
)

// startDemo returns a superuser's connection and the console's address as the demo prints it.
func startDemo(t *testing.T) (conn *pgx.Conn, console string) {
	var out strings.Builder
	ready, ended := make(chan [2]string, 1), make(chan error, 1)
	o := node.DemoOptions{Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0", DataDir: t.TempDir(), Shards: 3, LogLevel: "error", Out: &out}
	o.Ready = func(url string) { ready <- [2]string{url, regexp.MustCompile(`http://\S+`).FindString(out.String())} }
	go func() { ended <- node.Demo(t.Context(), o) }()
	select {
	case err := <-ended:
		t.Fatal(err)
	case urls := <-ready:
		t.Cleanup(func() { <-ended })
		var err error
		if conn, err = pgx.Connect(t.Context(), urls[0]); err != nil {
			t.Fatal(err)
		}
		console = urls[1]
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn, console
}

func run(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, text := range statements {
		if _, err := conn.Exec(t.Context(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

// work runs a mix of statements until done returns true.
func work(t *testing.T, conn *pgx.Conn, done func() bool) {
	for round := 0; round == 0 || !done(); round++ {
		id := 1 + rand.IntN(9000)
		run(t, conn,
			fmt.Sprintf("SELECT word FROM words ORDER BY embedding <-> (SELECT embedding FROM words WHERE id = %d) LIMIT 10", id),
			fmt.Sprintf("INSERT INTO visits VALUES (%d, now())", id))
		for range 8 {
			run(t, conn, fmt.Sprintf("SELECT max(at) FROM visits WHERE word_id = %d", 1+rand.IntN(9000)))
		}
		if round%20 == 0 {
			run(t, conn, fmt.Sprintf("UPDATE words SET word = lower(word) WHERE id IN (%d, %d)", id, id+1),
				"SELECT length(word), count(*) FROM words GROUP BY 1 ORDER BY 2 DESC LIMIT 5")
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (b *tab) logIn(user, password string) {
	b.t.Helper()
	b.await("$('#login')?.hidden === false")
	b.eval(fmt.Sprintf("const f = $('#login'); f.user.value = %q; f.password.value = %q; f.requestSubmit()", user, password))
}

func TestConsole(t *testing.T) {
	conn, address := startDemo(t)
	run(t, conn, "CREATE TABLE visits (word_id bigint, at timestamptz, PRIMARY KEY (word_id, at)) WITH (helios.shard_key = 'word_id')",
		"SELECT pg_stat_statements_reset()")
	b := openTab(t)
	b.resize(1280, 1096, "dark")
	b.call("Page.navigate", `{"url": %q}`, address)
	b.logIn("helios", "wrong")
	b.await("$('#login-error').textContent.includes('password authentication failed') && $('#app').hidden")
	b.screenshot("login")
	b.logIn("helios", conn.Config().Password)

	end := time.Now().Add(*traffic)
	work(t, conn, func() bool { return time.Now().After(end) })
	b.await("$('#health').textContent === 'All nodes up' && all('.shard').length === 3 && all('.node').length === 6")
	b.await("all('.shard').every(s => /primary/.test(s.innerText) && /lag \\d/.test(s.innerText) && /[kM]B/.test(s.innerText))")
	b.await("new Set(all('#map circle').map(c => c.style.color)).size === 3")
	b.await("all('#latency .series').some(path => path.getAttribute('d') !== '') && all('#throughput .series').length === 2")
	b.await("$('#statements').innerText.includes('WHERE id = $1) LIMIT $2')")
	b.screenshot("dark")

	checkMarkupIsText(t, b, conn)
	checkMoves(t, b, conn)
	checkOrdinaryRole(t, b, conn)

	for _, url := range b.requests {
		if !strings.HasPrefix(url, address) {
			t.Errorf("the page requested %s", url)
		}
	}
	if len(b.problems) > 0 {
		t.Errorf("the browser reported:\n%s", strings.Join(b.problems, "\n"))
	}
}

func checkMarkupIsText(t *testing.T, b *tab, conn *pgx.Conn) {
	const name = `<img src=x id=injected>`
	run(t, conn, `CREATE TABLE "`+name+`" (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '10, 20')`,
		`SELECT pg_sleep(0.5) AS "`+name+`"`)
	b.eval("document.dispatchEvent(new Event('visibilitychange'))")
	b.await("['#statements', '#table'].every(s => $(s).textContent.includes('" + name + "')) && !$('#injected')")
	b.eval("$('#table').value = '" + name + "'; $('#table').dispatchEvent(new Event('change'))")
	b.await("all('#map rect').length >= 3 && all('#map circle').length === 0")
}

// checkMoves keeps a move running with a prepared transaction that has written to every shard.
func checkMoves(t *testing.T, b *tab, conn *pgx.Conn) {
	run(t, conn, "BEGIN", "INSERT INTO visits SELECT i, now() FROM generate_series(1, 5000) i", "PREPARE TRANSACTION 'hold'")
	run(t, conn, "CALL helios.reshard(4)")
	b.resize(1280, 1240, "light")
	b.await("all('.shard').length === 4 && /shard \\d → shard 4/.test($('#moves').innerText)")
	b.screenshot("reshard")
	run(t, conn, "ROLLBACK PREPARED 'hold'")
}

func checkOrdinaryRole(t *testing.T, b *tab, conn *pgx.Conn) {
	run(t, conn, "CREATE USER reader PASSWORD 'reads'")
	b.eval("$('#logout').click()")
	b.logIn("reader", "reads")
	b.await("$('#who').textContent === 'reader @ heliosdb' && $('#statements').innerText.includes('<insufficient privilege>')")
	b.await("!$('#statements').innerText.includes('SELECT') && $('#map-note').textContent.includes('permission denied')")
	b.resize(420, 1900, "light")
	b.await("document.documentElement.scrollWidth <= 420 && $('#map svg').clientWidth < 420")
	b.screenshot("narrow")
	run(t, conn, "ALTER ROLE reader PASSWORD 'changed'")
	b.await("$('#login')?.hidden === false && $('#login-error').textContent.includes('changed')")
}
