package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// pgbench is one run of PostgreSQL's pgbench that is stopped between turns, so that its connections stay
// open. A new PostgreSQL backend spends its first seconds mapping the shared buffers, which users' pools
// do not pay for.
type pgbench struct {
	cmd     *exec.Cmd
	reports *bufio.Scanner // its standard error, with a progress line each second
}

// bench runs a script in prepared mode for one turn, and returns its transactions per second. The clients
// stay connected for the next turn, perhaps amid a transaction, until the caller calls s.disconnect.
func bench(ctx context.Context, o options, s *server, script string, clients int) (float64, error) {
	if s.clients == nil {
		cmd := exec.CommandContext(ctx, filepath.Join(o.postgres, "pgbench"), "-n", "-M", "prepared", "-c", strconv.Itoa(clients),
			"-T", "86400", "-P", "1", "--progress-timestamp", "-f", "/dev/stdin", s.url)
		cmd.Stdin = strings.NewReader(script)
		reports, err := cmd.StderrPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			return 0, err
		}
		s.clients = &pgbench{cmd, bufio.NewScanner(reports)}
	}
	if err := s.clients.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		return 0, err
	}
	transactions, seconds, err := readProgress(s.clients.reports, float64(o.seconds))
	s.operations += transactions
	return transactions / seconds, errors.Join(err, s.clients.cmd.Process.Signal(syscall.SIGSTOP))
}

// benchOnce is bench for a step of a run that must leave no transaction open.
func benchOnce(ctx context.Context, o options, s *server, script string, clients, seconds int) (float64, error) {
	defer s.disconnect()
	o.seconds = seconds
	return bench(ctx, o, s, script, clients)
}

// readProgress sums pgbench's progress lines for about length seconds. The first line only marks the start,
// because it covers the time in which pgbench connected or was stopped.
func readProgress(reports *bufio.Scanner, length float64) (transactions, seconds float64, err error) {
	for last := 0.0; seconds < length-0.5; {
		if !reports.Scan() {
			return 0, 0, errors.New("pgbench has ended")
		}
		var at, rate float64
		if _, err := fmt.Sscanf(reports.Text(), "progress: %f s, %f tps", &at, &rate); err != nil {
			return 0, 0, errors.New(reports.Text())
		}
		if last != 0 {
			transactions, seconds = transactions+rate*(at-last), seconds+at-last
		}
		last = at
	}
	return transactions, seconds, nil
}

// close ends pgbench, whose open transactions the server then rolls back.
func (p *pgbench) close() {
	_ = p.cmd.Process.Kill() // it may have ended by an error, which bench has reported
	_ = p.cmd.Wait()
}
