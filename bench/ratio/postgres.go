package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
)

// postgresSettings are what both a lone PostgreSQL and a pair run with: buffers that hold
// every table and index, all promises of durability, no parallel query.
const postgresSettings = `
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 4GB
work_mem = 64MB
max_wal_size = 8GB
max_connections = 100
max_parallel_workers_per_gather = 0
fsync = on
full_page_writes = on
`

// startPostgres makes and starts a PostgreSQL, with a synchronous standby if wanted.
func startPostgres(ctx context.Context, o options, dir string, standby bool) (*server, error) {
	p := &postgres{bin: o.postgres, dir: dir}
	if err := p.become(); err != nil {
		return nil, err
	}
	port, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	primary := filepath.Join(dir, "primary")
	if err := p.command(ctx, "initdb", "-D", primary, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale"); err != nil {
		return nil, err
	}
	if err := p.begin(ctx, primary, port, postgresSettings); err != nil {
		return nil, err
	}
	url := func(port int) string {
		return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", port)
	}
	s := &server{url: url(port)}
	dirs := []string{primary}
	if standby {
		second := filepath.Join(dir, "standby")
		if err := p.command(ctx, "pg_basebackup", "-D", second, "-R", "-c", "fast", "-d", url(port)); err != nil {
			return nil, err
		}
		if err := p.begin(ctx, second, port+1, ""); err != nil {
			return nil, err
		}
		dirs = append(dirs, second)
		if err := execute(ctx, s.url, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()"); err != nil {
			return nil, err
		}
	}
	s.pids = func() (pids []int) {
		for _, d := range dirs {
			pids = append(pids, family(d)...)
		}
		return pids
	}
	s.restart = func(ctx context.Context) error {
		if err := p.command(ctx, "pg_ctl", "-D", primary, "-m", "immediate", "-w", "stop"); err != nil {
			return err
		}
		return p.begin(ctx, primary, port, "")
	}
	s.stop = func() (err error) {
		for i := len(dirs) - 1; i >= 0; i-- { // a primary waits for its standby
			err = errors.Join(err, p.command(context.Background(), "pg_ctl", "-D", dirs[i], "-m", "immediate", "-w", "stop"))
		}
		return err
	}
	return s, nil
}

// foreignPostgres is a PostgreSQL that runs already. Its processes are known if it is on this machine
// and tells where its directory is.
func foreignPostgres(ctx context.Context, url string) (*server, error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	var dir string // stays empty for a role that may not know
	err = conn.QueryRow(ctx, "SELECT coalesce(max(setting), '') FROM pg_settings WHERE name = 'data_directory'").Scan(&dir)
	return &server{url: url, pids: func() []int { return family(dir) }, stop: func() error { return nil }}, err
}

type postgres struct {
	bin, dir   string
	credential *syscall.Credential // nil: as who runs this
}

// become has the server run as user postgres if this is root, as whom it refuses to.
func (p *postgres) become() error {
	if os.Getuid() != 0 {
		return nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return err
	}
	uid, err := strconv.Atoi(u.Uid)
	if err != nil {
		return err
	}
	gid, err := strconv.Atoi(u.Gid)
	if err != nil {
		return err
	}
	p.credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return os.Chown(p.dir, uid, gid)
}

func (p *postgres) command(ctx context.Context, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, filepath.Join(p.bin, name), args...)
	cmd.Dir = p.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.credential}
	return run(cmd)
}

// begin starts a server from a directory, with settings added to its own.
func (p *postgres) begin(ctx context.Context, data string, port int, settings string) error {
	if settings != "" {
		f, err := os.OpenFile(filepath.Join(data, "postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteString(settings)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return p.command(ctx, "pg_ctl", "-D", data, "-l", data+".log", "-w", "-o", fmt.Sprint("-p ", port), "start")
}

// family gives a PostgreSQL's process and its children.
func family(data string) (pids []int) {
	text, err := os.ReadFile(filepath.Join(data, "postmaster.pid"))
	if err != nil {
		return nil
	}
	first, _, _ := strings.Cut(string(text), "\n")
	postmaster, err := strconv.Atoi(first)
	if err != nil {
		return nil
	}
	pids = append(pids, postmaster)
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", postmaster, postmaster))
	for field := range strings.FieldsSeq(string(children)) {
		if pid, err := strconv.Atoi(field); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}
