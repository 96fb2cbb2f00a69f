//go:build e2e

package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// tab is a page of a headless Chromium, driven by the DevTools protocol over a pipe.
type tab struct {
	t        *testing.T
	commands *os.File
	replies  *os.File
	reader   *bufio.Reader
	lastID   int
	session  string

	requests []string // URLs that the page has requested
	problems []string // exceptions and violations of the content security policy
}

func openTab(t *testing.T) *tab {
	binary, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("%v: apt-get install chromium", err)
	}
	theirIn, ourOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ourIn, theirOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, "--headless", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir(), "--disable-gpu", "--hide-scrollbars",
		"--disable-dev-shm-usage", "--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	if os.Geteuid() == 0 { // Chromium has no sandbox for root
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	cmd.ExtraFiles = []*os.File{theirIn, theirOut}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	t.Cleanup(func() {
		ourOut.Close() // Chromium exits at the end of its commands
		defer time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() }).Stop()
		cmd.Wait()
		ourIn.Close()
	})
	b := &tab{t: t, commands: ourOut, replies: ourIn, reader: bufio.NewReader(ourIn)}
	target := b.call("Target.createTarget", `{"url": "about:blank"}`).TargetID
	b.session = b.call("Target.attachToTarget", `{"targetId": %q, "flatten": true}`, target).SessionID
	for _, domain := range []string{"Runtime", "Log", "Network", "Page"} {
		b.call(domain+".enable", "{}")
	}
	return b
}

// result has the fields that the test reads of any command's result.
type result struct {
	TargetID, SessionID string
	Data                []byte
	Result              struct{ Value json.RawMessage }
}

// call sends a command, and notes the events that arrive before its result.
func (b *tab) call(method, format string, args ...any) result {
	b.t.Helper()
	b.lastID++
	fmt.Fprintf(b.commands, `{"id": %d, "sessionId": %q, "method": %q, "params": %s}`+"\x00", b.lastID, b.session, method, fmt.Sprintf(format, args...))
	b.replies.SetReadDeadline(time.Now().Add(time.Minute))
	for {
		text, err := b.reader.ReadBytes(0)
		if err != nil {
			b.t.Fatalf("%s: %v", method, err)
		}
		var message struct {
			ID     int
			Method string
			Result result
			Error  json.RawMessage
			Params struct {
				Request struct{ URL string }
				Entry   struct{ Source, Level string }
			}
		}
		if err := json.Unmarshal(text[:len(text)-1], &message); err != nil || message.Error != nil && method != "Runtime.evaluate" {
			b.t.Fatalf("%s: %v: %s", method, err, text)
		}
		switch entry := message.Params.Entry; {
		case message.ID == b.lastID:
			return message.Result
		case message.Method == "Network.requestWillBeSent":
			b.requests = append(b.requests, message.Params.Request.URL)
		case message.Method == "Runtime.exceptionThrown", entry.Level == "error" && entry.Source != "network":
			b.problems = append(b.problems, string(text))
		}
	}
}

// eval returns the JSON value of an expression, or "" while the page is navigating.
func (b *tab) eval(script string) string {
	b.t.Helper()
	quoted, _ := json.Marshal("{const $ = s => document.querySelector(s), all = s => [...document.querySelectorAll(s)]; " + script + "}")
	return string(b.call("Runtime.evaluate", `{"expression": %s, "returnByValue": true}`, quoted).Result.Value)
}

// await waits until an expression is true.
func (b *tab) await(condition string) {
	b.t.Helper()
	for limit := time.Now().Add(time.Minute); b.eval(condition) != "true"; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			b.t.Fatalf("not true: %s\npage: %s\n%s", condition, b.eval("document.body.innerText"), strings.Join(b.problems, "\n"))
		}
	}
}

func (b *tab) resize(width, height int, scheme string) {
	b.call("Emulation.setDeviceMetricsOverride", `{"width": %d, "height": %d, "deviceScaleFactor": 1, "mobile": false}`, width, height)
	b.call("Emulation.setEmulatedMedia", `{"features": [{"name": "prefers-color-scheme", "value": %q}]}`, scheme)
}

func (b *tab) screenshot(name string) {
	if *screenshots == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), b.call("Page.captureScreenshot", "{}").Data, 0o644); err != nil {
		b.t.Fatal(err)
	}
}
