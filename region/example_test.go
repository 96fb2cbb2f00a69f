package region_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/node"
	"github.com/heliosdb/helios/region"
)

func ExampleSyncManager() {
	ctx, east, west := context.Background(), start("us-east"), start("eu-west")
	defer east.stop()
	defer west.stop()
	must(east.conn.Exec(ctx, "CREATE TABLE orders (id int PRIMARY KEY, total int); INSERT INTO orders VALUES (1, 100)"))

	manager := region.SyncManager{}.
		AddRegion("us-east", east.endpoint).
		AddRegion("eu-west", west.endpoint).
		ConflictResolution(conflict.LastWriteWins)
	check(manager.Start(ctx, east.conn))

	var total int
	check(west.conn.QueryRow(ctx, "SELECT total FROM orders").Scan(&total))
	fmt.Println(total)
	// Output: 100
}

func ExampleCoordinator() {
	ctx, east, west := context.Background(), start("us-east"), start("eu-west")
	defer east.stop()
	defer west.stop()

	check(region.Coordinator{Conn: east.conn}.Add(ctx, "eu-west", west.endpoint))
	coordinator := region.Coordinator{Conn: west.conn}
	check(coordinator.Promote(ctx))
	for _, r := range must(coordinator.List(ctx)) {
		fmt.Println(r.Name, r.Trunk)
	}
	// Unordered output:
	// us-east false
	// eu-west true
}

// server is "helios server --ha-mode multi-primary" (S44) inside this process.
type server struct {
	conn     *pgx.Conn
	endpoint string
	stop     func()
}

var secret = rand.Text()

func start(name string) server {
	dir := must(os.MkdirTemp("", "region"))
	file := filepath.Join(dir, "secret")
	check(os.WriteFile(file, []byte(secret), 0o600))
	output, out := io.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		check(node.Server(ctx, node.ServerOptions{
			Common: node.Common{Cluster: "example", LogLevel: "error", SecretFile: file, Out: out},
			Mode:   "multi-primary", Region: node.RegionOptions{Name: name}, NodeID: name,
			Listen: "127.0.0.1:0", Native: "127.0.0.1:0", DataDir: filepath.Join(dir, "data"), Database: "heliosdb", PasswordFile: file,
		}))
	})
	ready := strings.Fields(must(bufio.NewReader(output).ReadString('\n')))
	conn := must(pgx.Connect(ctx, "postgres://helios:"+secret+"@"+ready[len(ready)-1]+"/heliosdb"))
	c := region.Coordinator{Conn: conn}
	check(c.Sync(ctx))
	return server{conn, must(c.List(ctx))[0].Endpoint, func() {
		check(conn.Close(ctx))
		cancel()
		running.Wait()
		check(os.RemoveAll(dir))
	}}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
