package node

import (
	"testing"

	"github.com/heliosdb/helios/internal/test/histories"
)

// TestReplayedColocation is a shrunk history. An online placement change stays local, so a follower may be
// unable to colocate tables as its source does. It must go on all the same.
func TestReplayedColocation(t *testing.T) {
	t.Parallel()
	place := func(text string) histories.Step { return histories.Step{Kind: histories.Placement, Text: text} }
	runHistory(t, startPostgres(t).Config(), histories.History{
		Sharded:   true,
		Followers: []histories.Follower{histories.Pipeline, histories.Region},
		Setup:     []string{"CREATE TABLE a (id int PRIMARY KEY, s serial, k text)", "CREATE TABLE b (id int PRIMARY KEY, s serial, k text)"},
		Steps: []histories.Step{
			place("CALL helios.alter_placement('a', $$strategy = 'single'$$)"),
			place("ALTER TABLE b SET (strategy = 'single', colocate_with = 'a')"),
			place("CALL helios.alter_placement('a', $$strategy = 'hash', shard_key = 'k'$$)"),
			place("ALTER TABLE b SET (strategy = 'hash', shard_key = 'k', colocate_with = 'a')"),
			{Kind: histories.SQL, Text: "INSERT INTO b (id, k) VALUES (1, 'one')"},
		},
	})
}

// TestColocationOfReplica holds that only a replica's session omits a colocation, and only one that cannot hold.
func TestColocationOfReplica(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE a (id int PRIMARY KEY)")
		const colocated = "SELECT coalesce(reloptions::text, '') LIKE '%colocate_with%' FROM pg_class WHERE relname = 'b'"
		for options, code := range map[string]string{
			"colocate_with = 'a'": "22023", "strategy = 'single', colocate_with = 'a'": "22023", "colocate_with = 'absent'": "42P01",
		} {
			create := "CREATE TABLE b (id text PRIMARY KEY) WITH (" + options + ")"
			wantCode(t, conn, create, code)
			mustExec(t, conn, "SET session_replication_role = replica; "+create)
			wantText(t, conn, colocated, "false")
			mustExec(t, conn, "RESET session_replication_role; DROP TABLE b")
		}
		mustExec(t, conn, "SET session_replication_role = replica; CREATE TABLE b (id int PRIMARY KEY) WITH (colocate_with = 'a')")
		wantText(t, conn, colocated, "true")
	})
}
