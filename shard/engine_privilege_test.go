package shard

import (
	"net"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// as opens the session of a role that logs in.
func (s *sqlShard) as(user string, pid uint32) (*sqlSession, error) {
	info := &pgwire.ConnInfo{User: user, Database: "heliosdb", PID: pid, Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	x, err := s.host.Open(s.t.Context(), info, &resultText{})
	return &sqlSession{Session: x, t: s.t}, err
}

// TestSessionPrivileges holds what the corpus of statements cannot: who may connect, what
// sessions may know and do of one another.
func TestSessionPrivileges(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	super := s.session()
	for _, text := range []string{"CREATE ROLE ann LOGIN", "CREATE ROLE bob LOGIN", "CREATE ROLE ops LOGIN"} {
		super.run(text)
	}
	open := func(user string, pid uint32) *sqlSession {
		t.Helper()
		x, err := s.as(user, pid)
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	ann, bob := open("ann", 2), open("bob", 3)
	bob.run("SELECT 'secret of bob'")
	const queries = "SELECT query FROM pg_stat_activity WHERE pid = 3"
	ann.expect(queries, "<insufficient privilege>")
	super.expect(queries, "SELECT 'secret of bob'")
	super.run("GRANT pg_monitor TO ann")
	ann.expect(queries, "SELECT 'secret of bob'")

	ops := open("ops", 4)
	ops.refused("SELECT pg_cancel_backend(3)", "42501")
	super.run("GRANT pg_signal_backend TO ops")
	ops.expect("SELECT pg_cancel_backend(3)", "t")
	ops.refused("SELECT pg_cancel_backend(1)", "42501")
	ops.refused("CHECKPOINT", "42501")
	super.run("GRANT pg_checkpoint TO ops")
	ops.run("CHECKPOINT")

	super.run("REVOKE CONNECT ON DATABASE heliosdb FROM PUBLIC")
	super.run("GRANT CONNECT ON DATABASE heliosdb TO ann")
	if _, err := s.as("bob", 5); types.CodeOf(err) != "42501" || !strings.Contains(err.Error(), "heliosdb") {
		t.Errorf("bob connects without the privilege: %v", err)
	}
	open("ann", 6)

	super.run("CREATE ROLE few LOGIN CONNECTION LIMIT 1")
	super.run("GRANT CONNECT ON DATABASE heliosdb TO few")
	few := open("few", 7)
	if _, err := s.as("few", 8); types.CodeOf(err) != "53300" || !strings.Contains(err.Error(), "few") {
		t.Errorf("one session too many for its role: %v", err)
	}
	few.Close()
	open("few", 9)

	super.run("DROP ROLE bob")
	bob.refused("SELECT * FROM pg_authid", "42501")
	bob.refused("CREATE TABLE t (id int)", "42704")
	bob.refused("CREATE TEMP TABLE t (id int)", "42704")
	for _, text := range []string{"DROP ROLE helios_router", "ALTER ROLE helios_router NOLOGIN", "ALTER ROLE helios_router RENAME TO x"} {
		if _, err := super.try(t.Context(), text); err == nil {
			t.Errorf("%s is allowed: no router could reach the shard", text)
		}
	}
}
