package helios_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/heliosdb/helios/"

// layer is one row of the import table in ARCHITECTURE.md: the floor a package
// stands on and the only Helios packages it may import.
type layer struct {
	floor int
	may   []string
}

// below lists every package under node; node and what stands on it may use all.
var below = []string{"*"}

var layers = map[string]layer{
	"types":    {-1, nil},
	"distance": {0, nil},
	"hashring": {0, nil},
	"hlc":      {0, nil},
	"wal":      {0, nil},
	"cluster":  {0, nil},
	"auth":     {0, nil},
	"rpc":      {0, nil},
	"socket":   {0, nil},
	"mux":      {0, nil},

	"internal/protocol":   {0, nil},
	"internal/extsort":    {0, nil},
	"internal/throttle":   {0, nil},
	"internal/copystatus": {0, nil},

	"internal/feature":  {0, []string{"types"}},
	"internal/pgcrypto": {0, []string{"types"}},
	"internal/trigram":  {-1, nil},
	"internal/tsearch":  {0, []string{"internal/trigram", "types"}},
	"internal/inverted": {1, []string{"internal/trigram", "internal/tsearch", "types"}},
	"internal/postings": {6, []string{"internal/inverted", "internal/tablecodec", "internal/tsearch", "sql/exec", "sql/plan", "storage", "txn", "types"}},

	"sql":         {1, []string{"types"}},
	"sql/builtin": {1, []string{"internal/pgcrypto", "internal/trigram", "internal/tsearch", "distance", "types"}},
	"storage":     {1, []string{"hlc", "wal"}},
	"centroids":   {1, []string{"distance"}},
	"twophase":    {1, []string{"hlc"}},
	"pgwire":      {1, []string{"mux", "types"}},
	"remote":      {1, []string{"cluster", "internal/pgenv", "mux", "types"}},
	"consensus":   {1, []string{"internal/protocol", "cluster"}},
	"ha":          {1, []string{"cluster", "rpc", "wal"}},

	"sql/catalog": {2, []string{"sql", "types"}},
	"txn":         {2, []string{"hlc", "storage", "types"}},
	"vectorpart":  {2, []string{"centroids", "cluster", "distance"}},
	"vecindex":    {2, []string{"centroids", "distance"}},

	"internal/extension":   {2, []string{"sql/builtin", "types"}},
	"internal/catalogcopy": {3, []string{"sql", "sql/catalog", "types"}},
	"internal/portable":    {2, []string{"sql", "types"}},

	"internal/console":    {2, []string{"pgwire", "types"}},
	"internal/sqltext":    {2, []string{"sql"}},
	"internal/sqlmetrics": {2, []string{"remote", "sql", "types"}},
	"internal/stmtstats":  {2, []string{"types"}},
	"internal/stmtlog":    {3, []string{"internal/sqltext", "sql"}},
	"internal/routers":    {3, []string{"internal/sqlmetrics", "internal/stmtstats", "types"}},

	"internal/history": {3, []string{"hlc", "sql/catalog", "types"}},

	"placement":        {3, []string{"centroids", "cluster", "hashring", "sql/catalog", "types", "vectorpart"}},
	"sql/plan":         {3, []string{"internal/inverted", "internal/extension", "sql/builtin", "sql/catalog", "sql", "types"}},
	"internal/plpgsql": {3, []string{"sql/builtin", "sql/catalog", "sql", "types"}},
	"reshard":          {3, []string{"cluster", "hashring", "hlc", "rpc", "vectorpart", "wal"}},

	"sql/exec":      {4, []string{"internal/plpgsql", "sql", "sql/builtin", "sql/catalog", "sql/plan", "types"}},
	"sql/ddl":       {4, []string{"internal/catalogcopy", "internal/plpgsql", "sql/builtin", "internal/inverted", "internal/extension", "internal/portable", "internal/protocol", "placement", "sql/catalog", "sql/plan", "sql", "types"}},
	"sql/pgcatalog": {4, []string{"internal/conninfo", "internal/plpgsql", "internal/inverted", "internal/tsearch", "internal/extension", "internal/portable", "sql/builtin", "sql/catalog", "sql/plan", "sql", "types"}},

	"internal/record": {4, []string{"hlc", "placement", "storage", "twophase", "types", "wal"}},

	"sql/temp": {5, []string{"sql/builtin", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "types"}},

	"internal/tablecodec": {5, []string{"internal/inverted", "cluster", "placement", "sql/builtin", "sql/catalog", "sql/exec", "sql/plan", "storage", "types", "vecindex"}},

	"internal/logtail":  {6, []string{"internal/record", "internal/tablecodec", "hlc", "placement", "sql/catalog", "storage", "types", "wal"}},
	"internal/vecstore": {6, []string{"internal/tablecodec", "hlc", "sql/catalog", "storage", "txn", "types", "vecindex"}},

	"session": {6, []string{
		"internal/catalogcopy",
		"internal/plpgsql",
		"internal/routers", "internal/sqlmetrics", "internal/sqltext", "internal/stmtlog", "internal/stmtstats",
		"pgwire", "sql/builtin", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "sql/temp", "sql", "types",
	}},
	"change": {6, []string{"internal/history", "internal/tablecodec", "hlc", "sql/catalog", "types"}},
	"internal/feed": {7, []string{
		"internal/history", "internal/tablecodec", "hlc", "session", "sql", "sql/builtin", "sql/catalog", "sql/exec", "types",
	}},
	"shard": {7, []string{
		"internal/postings", "internal/extsort",
		"internal/history",
		"session", "sql/builtin", "sql/catalog", "cluster", "distance", "sql/ddl", "sql/exec", "hashring", "hlc",
		"placement", "sql/pgcatalog", "sql/plan", "sql", "storage", "twophase", "txn", "types", "vecindex", "vectorpart", "wal",
		"internal/logtail", "internal/record", "internal/tablecodec", "internal/throttle", "internal/vecstore",
	}},
	"router": {7, []string{
		"internal/history", "internal/protocol",
		"internal/memlimit", "internal/routers", "internal/sqlmetrics", "internal/throttle",
		"session", "sql/builtin", "sql/catalog", "centroids", "cluster", "distance", "sql/ddl", "sql/exec", "hashring", "hlc",
		"placement", "sql/pgcatalog", "sql/plan", "remote", "sql", "twophase", "types", "vectorpart",
	}},

	"internal/walsender": {8, []string{
		"internal/feed", "internal/history", "internal/tablecodec", "hlc", "pgwire", "session", "sql", "sql/catalog", "sql/exec", "sql/plan", "types",
	}},
	"reshard/driver": {8, []string{
		"internal/copystatus", "internal/feature", "internal/protocol", "cluster", "consensus", "hlc", "placement", "remote", "reshard", "shard", "sql", "sql/catalog", "types",
	}},
	"reshard/stream": {8, []string{
		"internal/copystatus", "internal/logtail", "internal/record", "internal/throttle", "cluster", "hlc", "placement", "rpc", "shard", "sql/builtin", "storage", "types", "wal",
	}},

	"admin":            {8, []string{"internal/routers", "internal/sqlmetrics", "sql/catalog", "cluster", "consensus", "ha", "internal/protocol", "placement", "reshard", "router", "session", "shard", "types"}},
	"internal/rebuild": {8, []string{"cluster", "consensus", "ha", "internal/protocol", "internal/record", "placement"}},
	"node":             {9, below},

	"internal/conninfo":   {0, nil},
	"internal/pgclient":   {3, []string{"sql", "sql/catalog"}},
	"internal/tablediff":  {4, []string{"internal/pgclient", "sql"}},
	"internal/schemacopy": {4, []string{"internal/conninfo", "internal/pgclient", "internal/portable", "sql", "sql/catalog"}},
	"internal/applier":    {5, []string{"internal/history", "internal/pgclient", "internal/schemacopy", "internal/tablediff", "sql", "sql/exec", "types"}},
	"logical":             {6, []string{"internal/applier", "internal/pgclient", "internal/schemacopy", "sql"}},

	"internal/migrate":      {6, []string{"internal/applier", "internal/conninfo", "internal/pgclient", "internal/schemacopy", "internal/tablediff", "sql", "sql/builtin"}},
	"internal/subscription": {7, []string{"internal/applier", "internal/pgclient", "internal/pgenv", "session", "sql", "sql/catalog", "sql/ddl", "sql/exec", "types"}},

	"internal/objstore": {0, nil},
	"backup": {8, []string{
		"internal/catalogcopy", "internal/feature", "internal/feed", "internal/history", "internal/objstore", "internal/tablecodec", "hlc", "sql", "sql/catalog", "types",
	}},

	"conflict": {1, []string{"hlc", "types"}},
	"region":   {2, []string{"conflict"}},
	"internal/rowsync": {7, []string{
		"conflict", "internal/history", "internal/tablecodec", "session", "sql", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "types",
	}},
	"internal/branch": {8, []string{
		"conflict", "hlc", "internal/catalogcopy", "internal/feed", "internal/history", "internal/rowsync", "session", "sql", "sql/builtin", "sql/catalog", "types",
	}},
	"internal/regionsync": {8, []string{
		"auth", "conflict", "hlc", "internal/catalogcopy", "internal/feed", "internal/history", "internal/rowsync", "session", "sql", "sql/catalog", "sql/ddl", "types",
	}},
	"internal/branchpush": {9, []string{
		"internal/applier", "internal/feature", "internal/pgclient", "internal/schemacopy", "logical", "sql",
	}},

	"cmd/helios":              {10, below},
	"bench":                   {10, below},
	"bench/search":            {10, nil},
	"bench/page":              {9, nil},
	"bench/failover":          {10, []string{"bench/page"}},
	"bench/ratio":             {10, []string{"bench/page", "distance", "internal/test/vectordata"}},
	"internal/test/alone":     {10, below},
	"internal/test/simtest":   {10, below},
	"internal/test/clients":   {10, below},
	"internal/test/browser":   {10, below},
	"internal/test/e2e":       {10, below},
	"internal/test/install":   {10, nil},
	"internal/test/difftest":  {10, below},
	"internal/test/postgres":  {0, nil},
	"internal/test/sample":    {0, nil},
	"internal/test/broken":    {10, nil},
	"internal/test/nestedsql": {0, nil},

	"internal/pgenv":           {0, nil},
	"internal/memlimit":        {0, nil},
	"internal/test/vectordata": {1, []string{"distance"}},
}

// TestLayers holds the import table: no arrow points up, none is missing from it.
func TestLayers(t *testing.T) {
	for name, pkg := range listPackages(t) {
		row, ok := layers[name]
		if !ok {
			t.Errorf("package %s has no row in the import table", name)
			continue
		}
		for _, dep := range pkg.Imports {
			dep, ours := strings.CutPrefix(dep, module)
			if !ours {
				continue
			}
			if !slices.Contains(row.may, "*") && !slices.Contains(row.may, dep) {
				t.Errorf("%s (floor %d) may not import %s", name, row.floor, dep)
			}
			if below := layers[dep].floor; below >= row.floor {
				t.Errorf("%s (floor %d) imports %s (floor %d): the arrow does not point down", name, row.floor, dep, below)
			}
		}
		if pkg.Doc == "" {
			t.Errorf("package %s has no doc sentence", name)
		}
	}
}

type goPackage struct {
	ImportPath string
	Doc        string
	Imports    []string
}

func listPackages(t *testing.T) map[string]goPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Doc,Imports", "./...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	found := make(map[string]goPackage)
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return found
		} else if err != nil {
			t.Fatal(err)
		}
		if name, ok := strings.CutPrefix(p.ImportPath, module); ok {
			found[name] = p
		}
	}
}
