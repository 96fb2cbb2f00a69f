//go:build e2e

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// sqlExample is a fenced sql block of the manual. CONTRIBUTING.md describes the markup.
type sqlExample struct {
	line        int
	sql         string
	sqlstate    string // the error that the block must raise, if any
	output      string // what psql must print, if the page shows it
	numbersVary bool
	eventually  bool // the output depends on background work, so the block is repeated
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^(?:<!-- ([^\n]*) -->\n)? *```(\\w*)\n(.*?)^ *```$")
	psqlError   = regexp.MustCompile(`ERROR:  (\w{5}):`)
	indexRow    = regexp.MustCompile(`(?m)^\| \[[^]]+\]\(([\w-]+\.md)\)`)
	tableRule   = regexp.MustCompile(`-{2,}`)
	anyNumber   = regexp.MustCompile(`\d+(\.\d+)?`)
)

// TestManualExamples runs the SQL examples of the README and the manual through the router of "helios demo", as a
// reader does: in the order of the index, in one database, with one psql session for each page.
func TestManualExamples(t *testing.T) {
	t.Parallel()
	demo := startManualDemo(t)
	total := 0
	for _, path := range pagesInOrder(t) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		page := filepath.Base(path)
		examples := parseSQLExamples(t, page, string(text))
		if total += len(examples); len(examples) == 0 {
			continue
		}
		t.Run(page, func(t *testing.T) {
			session := startPsql(t, demo)
			for _, e := range examples {
				var limit time.Duration
				if e.eventually {
					limit = time.Minute
				}
				eventually(t, limit, fmt.Sprintf("%s:%d", page, e.line), func() (bool, string) {
					fault := e.check(session.run(t, e.sql))
					return fault == "", fault
				})
			}
		})
	}
	if total < 20 {
		t.Errorf("found %d examples, want at least 20", total)
	}
}

// pagesInOrder returns the paths of the README and of the user pages, in the order of the manual's index.
func pagesInOrder(t *testing.T) []string {
	t.Helper()
	const root = "../../.."
	index, err := os.ReadFile(root + "/docs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	paths := []string{root + "/README.md"}
	for _, m := range indexRow.FindAllSubmatch(index, -1) {
		paths = append(paths, root+"/docs/"+string(m[1]))
	}
	return paths
}

// psqlSession is a running psql, whose standard output and error share one pipe.
type psqlSession struct {
	input  io.Writer
	output *bufio.Scanner
}

// startPsql connects until the test ends.
func startPsql(t *testing.T, url string) psqlSession {
	t.Helper()
	cmd := psqlCommand(url, "-q", "-v", "VERBOSITY=verbose")
	cmd.Env = append(cmd.Env, "PGOPTIONS=-c client_min_messages=warning")
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			t.Errorf("psql: %v", err)
		}
	})
	return psqlSession{input, bufio.NewScanner(output)}
}

// run returns what psql prints for some complete statements.
func (s psqlSession) run(t *testing.T, statements string) string {
	t.Helper()
	const end = "end of the example"
	if _, err := fmt.Fprintf(s.input, "%s\n\\echo %s\n", statements, end); err != nil {
		t.Fatal(err)
	}
	var printed strings.Builder
	for s.output.Scan() {
		if s.output.Text() == end {
			return printed.String()
		}
		printed.WriteString(s.output.Text() + "\n")
	}
	t.Fatalf("psql has ended (%v):\n%s", s.output.Err(), &printed)
	return ""
}

// parseSQLExamples returns a page's examples in order. It fails on a marker that it does not know,
// so that a typing error cannot disable a check.
func parseSQLExamples(t *testing.T, page, text string) []sqlExample {
	t.Helper()
	var examples []sqlExample
	afterSQL := false
	for _, at := range fencedBlock.FindAllStringSubmatchIndex(text, -1) {
		marker, language, body := "", text[at[4]:at[5]], text[at[6]:at[7]]
		if at[2] >= 0 {
			marker = text[at[2]:at[3]]
		}
		line := 1 + strings.Count(text[:at[4]], "\n")
		sqlstate, fails := strings.CutPrefix(marker, "error ")
		runs := language == "sql" && (marker == "" || fails)
		switch {
		case runs:
			examples = append(examples, sqlExample{line: line, sql: body, sqlstate: sqlstate})
		case language == "sql" && strings.HasPrefix(marker, "not run: "):
		case language == "output" && afterSQL:
			e := &examples[len(examples)-1]
			e.output = body
			for word := range strings.SplitSeq(marker, ", ") {
				switch word {
				case "":
				case "numbers vary":
					e.numbersVary = true
				case "eventually":
					e.eventually = true
				default:
					t.Errorf("%s:%d: unknown marker %q", page, line, word)
				}
			}
		case language == "sql" || language == "output":
			t.Errorf("%s:%d: cannot check this %s block with marker %q", page, line, language, marker)
		}
		afterSQL = runs
	}
	return examples
}

// check describes how psql's output differs from the page. It returns "" if they agree.
func (e sqlExample) check(printed string) string {
	var raised []string
	for _, m := range psqlError.FindAllStringSubmatch(printed, -1) {
		raised = append(raised, m[1])
	}
	if got := strings.Join(raised, " "); got != e.sqlstate {
		return fmt.Sprintf("got errors %q, want %q:\n%s", got, e.sqlstate, printed)
	}
	if e.output == "" {
		return ""
	}
	// An ellipsis matches any text within its line. On a line of its own, it matches any lines.
	pattern := strings.NewReplacer("\n…", "\n(?s:.*)", "…", ".*").Replace(regexp.QuoteMeta(e.stable(e.output)))
	if !regexp.MustCompile("^" + pattern + "$").MatchString(e.stable(printed)) {
		return fmt.Sprintf("psql prints\n%s\nbut the page shows\n%s", printed, e.output)
	}
	return ""
}

// stable removes what a page need not reproduce: alignment, row counts and the heading of a plan.
func (e sqlExample) stable(output string) string {
	var lines []string
	for line := range strings.Lines(output) {
		line = tableRule.ReplaceAllString(strings.Join(strings.Fields(line), " "), "--")
		rowCount := strings.HasPrefix(line, "(") && strings.Contains(line, " row")
		if line == "" || line == "--" || line == "QUERY PLAN" || rowCount {
			continue
		}
		if e.numbersVary {
			line = anyNumber.ReplaceAllString(line, "0")
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// startManualDemo runs "helios demo" until the test ends, and returns the URL that it prints.
func startManualDemo(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	guard(t, dir)
	cmd := exec.Command(helios, "demo", "--data", filepath.Join(dir, "data"), "--listen", "127.0.0.1:"+itoa(freePorts(t, 1)))
	cmd.Stderr = t.Output()
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	pidFile := filepath.Join(dir, "demo.pid")
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // Wait reports a process that has already failed
		if err := cmd.Wait(); err != nil {
			t.Errorf("helios demo: %v", err)
		}
		if err := os.Remove(pidFile); err != nil {
			t.Error(err)
		}
	})
	if err := os.WriteFile(pidFile, []byte(itoa(cmd.Process.Pid)), 0o600); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if _, url, ok := strings.Cut(lines.Text(), "psql '"); ok {
			return strings.TrimSuffix(url, "'")
		}
	}
	t.Fatal("helios demo printed no psql command")
	return ""
}
