// Package alone runs a standalone server inside a test's or an example's process.
package alone

import (
	"bufio"
	"context"
	"io"
	"os"
	"regexp"
	"sync"

	"github.com/heliosdb/helios/node"
)

const password = "example"

var ready = regexp.MustCompile(`ready on (\S+)`)

// Start starts a server with an empty database on a free loopback port, and returns a superuser's
// URL. It panics if the server does not start, because an example has no other way to fail. stop
// ends the server and removes its data.
func Start() (url string, stop func()) {
	dir, err := os.MkdirTemp("", "helios-alone")
	if err == nil {
		err = os.Setenv("HELIOS_PASSWORD", password)
	}
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	output, out := io.Pipe()
	var o node.ServerOptions
	o.Mode, o.NodeID, o.Cluster, o.Database, o.LogLevel = "standalone", "alone", "helios", "heliosdb", "error"
	o.DataDir, o.Listen, o.Out = dir, "127.0.0.1:0", out
	var running sync.WaitGroup
	running.Go(func() { out.CloseWithError(node.Server(ctx, o)) })
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		if m := ready.FindStringSubmatch(lines.Text()); m != nil {
			running.Go(func() { io.Copy(io.Discard, output) }) //nolint:errcheck // it ends with the server
			return "postgres://helios:" + password + "@" + m[1] + "/heliosdb", func() {
				cancel()
				running.Wait()
				os.RemoveAll(dir) //nolint:errcheck // a temporary directory
			}
		}
	}
	cancel()
	panic(lines.Err())
}
