package shard

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// answeredByAnyNode lists the functions that a node may answer although it is not the serving primary,
// each with the reason why no caller takes the answer as proof of absence (T30).
var answeredByAnyNode = map[string]string{
	"ctx":             "returns nothing",
	"read_definition": "returns nothing",
	"advisory_check":  "fails for a session that held locks",
	"advisory_unlock": "returns nothing",
	"await_turn":      "only paces the caller",
	"catalog_version": "a lower bound; routers ask a primary with shardproto.PrimaryCatalogVersion",
	"catalog_at":      "a shard refuses a plan of an outdated catalog (T22)",
	"map_version":     "a lower bound",
	"owns":            "false until the node leads, and the caller waits for true",
	"refresh_held":    "only a primary takes the run that follows",
	"scans":           "this node's own statistics",
}

// TestOnlyPrimaryAnswers calls every function of the routers on a node that has stepped down. A new
// function must refuse there, or be listed above.
func TestOnlyPrimaryAnswers(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("SELECT 1")
	s.StepDown()
	refused := 0
	for _, f := range NewEngine(s.Shard, EngineOptions{}).ownFunctions() {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, err := c.try(ctx, callOf(f))
		cancel()
		if _, listed := answeredByAnyNode[strings.TrimPrefix(f.Name, "helios.")]; err == nil && !listed {
			t.Errorf("a node that is not primary answers %s", callOf(f))
		} else if types.CodeOf(err) == "57P03" {
			refused++
		}
	}
	if refused < 20 {
		t.Errorf("only %d calls came as far as the check of the node's role", refused)
	}
}

// TestOnlyPrimaryDeniesTable holds that a node which may have yet to apply a table's definition does
// not say that there is no such table.
func TestOnlyPrimaryDeniesTable(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	s.StepDown()
	for _, text := range []string{
		"SELECT * FROM later", "COPY later FROM STDIN", "COPY later TO STDOUT", "BEGIN; LOCK later IN ACCESS SHARE MODE",
	} {
		if _, err := s.session().try(t.Context(), text); types.CodeOf(err) != "57P03" {
			t.Errorf("%s: got %v, want 57P03", text, err)
		}
	}
}

// callOf returns a call of f with empty arguments.
func callOf(f *builtin.Func) string {
	var args []string
	for _, arg := range f.Args {
		switch {
		case slices.Contains([]types.OID{types.TextOID, types.ByteaOID}, arg):
			args = append(args, "''")
		default:
			args = append(args, "'0'")
		}
	}
	return "SELECT " + f.Name + "(" + strings.Join(args, ", ") + ")"
}
