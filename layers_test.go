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

// layer is one row of the import table: the floor a package
// stands on and the only Helios packages it may import.
type layer struct {
	floor float64 // the planner's phases share floor 3, in tenths
	may   []string
}

// below lists every package under node; node and what stands on it may use all.
var below = []string{"*"}

// everywhere lists the packages that any other may import.
var everywhere = []string{"internal/syncutil", "internal/threshold", "internal/optional"}

var layers = map[string]layer{
	"types":    {-1, nil},
	"distance": {-1, nil},
	"hashring": {0, nil},
	"hlc":      {0, nil},
	"wal":      {0, []string{"internal/integrity"}},
	"cluster":  {0, nil},
	"auth":     {0, nil},
	"rpc":      {0, nil},
	"socket":   {0, nil},
	"mux":      {0, nil},

	"internal/cluster/protocol":   {0, nil},
	"internal/shard/extsort":      {0, nil},
	"internal/syncutil":           {-1, nil},
	"internal/threshold":          {-2, nil},
	"internal/optional":           {-1, nil},
	"internal/integrity":          {-0.5, []string{"types"}},
	"internal/shard/transfer":     {0.5, []string{"internal/integrity", "wal"}},
	"internal/standin":            {-0.5, []string{"types"}},
	"internal/admission":          {-0.5, []string{"types"}},
	"internal/spillmap":           {0, []string{"internal/admission", "types"}},
	"internal/keyfile":            {0, nil},
	"internal/deferral":           {0, nil},
	"internal/keysort":            {0, nil},
	"internal/retry":              {0, nil},
	"internal/boottime":           {0, nil},
	"internal/throttle":           {0, nil},
	"internal/cluster/copystatus": {0, nil},

	"internal/cluster/feature": {0, []string{"types"}},
	"internal/sql/quote":       {0, nil},
	"internal/sql/pgcrypto":    {0, []string{"types"}},
	"internal/sql/ltree":       {0, []string{"types"}},
	"internal/sql/collation":   {0, []string{"types"}},
	"internal/sql/geometry":    {0, []string{"types"}},
	"internal/sql/trigram":     {-1, nil},
	"internal/sql/sqlstate":    {0, nil},
	"internal/sql/tsearch":     {0, []string{"internal/sql/trigram", "types"}},
	"internal/sql/inverted":    {1, []string{"internal/sql/ltree", "internal/sql/trigram", "internal/sql/tsearch", "types"}},
	"internal/shard/postings":  {6, []string{"internal/sql/inverted", "internal/shard/tablecodec", "internal/sql/tsearch", "sql/catalog", "sql/exec", "sql/plan", "storage", "txn", "types"}},

	"sql":         {1, []string{"internal/sql/quote", "types"}},
	"sql/builtin": {1, []string{"internal/sql/collation", "internal/sql/geometry", "internal/sql/ltree", "internal/sql/maxsim", "internal/sql/quote", "internal/sql/pgcrypto", "internal/sql/trigram", "internal/sql/tsearch", "distance", "types"}},
	"storage":     {1, []string{"hlc", "internal/integrity", "internal/throttle", "wal"}},
	"centroids":   {1, []string{"distance", "internal/keysort", "internal/throttle"}},
	"twophase":    {1, []string{"hlc"}},
	"pgwire":      {1, []string{"internal/admission", "internal/retry", "mux", "types"}},
	"remote":      {1, []string{"internal/monitor/stmttrace", "internal/retry", "cluster", "internal/cluster/pgenv", "mux", "types"}},
	"consensus":   {1, []string{"internal/retry", "internal/cluster/protocol", "cluster"}},
	"ha":          {1, []string{"internal/boottime", "internal/integrity", "internal/retry", "internal/shard/transfer", "cluster", "rpc", "wal"}},

	"internal/sql/pghash": {0, []string{"types"}},

	"txn":         {2, []string{"internal/monitor/stmttrace", "internal/shard/serial", "internal/sql/tablelock", "hlc", "storage", "types"}},
	"sql/catalog": {2, []string{"internal/standin", "internal/sql/collation", "internal/sql/pghash", "internal/sql/tsearch", "sql", "types"}},
	"vectorpart":  {2, []string{"centroids", "cluster", "distance", "internal/keysort", "internal/throttle"}},
	"vecindex":    {2, []string{"centroids", "distance", "internal/deferral"}},

	"internal/cluster/balance":    {2, []string{"cluster", "hlc"}},
	"internal/cluster/staged":     {2, []string{"twophase"}},
	"internal/cluster/shardproto": {2, []string{"hlc", "internal/deferral", "sql", "twophase", "types"}},

	"internal/sql/notify":      {2, []string{"hlc", "pgwire", "storage", "types"}},
	"internal/sql/extension":   {2, []string{"sql/builtin", "types"}},
	"internal/sql/catalogcopy": {3.3, []string{"internal/sql/binder", "internal/sql/depend", "internal/sql/tsearch", "sql", "sql/catalog", "types"}},
	"internal/sql/portable":    {2, []string{"sql", "types"}},

	"internal/monitor/console":     {2, []string{"pgwire", "types"}},
	"internal/monitor/sqltext":     {2, []string{"sql"}},
	"internal/monitor/sqlmetrics":  {2, []string{"internal/sql/sqlstate", "remote", "sql", "types"}},
	"internal/monitor/stmtstats":   {2, []string{"types"}},
	"internal/monitor/workload":    {2.5, []string{"sql", "sql/builtin", "types"}},
	"internal/sql/maxsim":          {0, []string{"distance", "types"}},
	"internal/monitor/recall":      {2, []string{"internal/throttle", "internal/retry", "types"}},
	"internal/monitor/stmtlog":     {3, []string{"internal/monitor/sqltext", "internal/monitor/stmttrace", "sql"}},
	"internal/monitor/stmttrace":   {0, nil},
	"internal/monitor/diagnostics": {3, []string{"internal/monitor/sqltext", "internal/retry", "types"}},
	"internal/monitor/routers":     {3, []string{"internal/monitor/sqlmetrics", "internal/monitor/stmtstats", "internal/monitor/workload", "internal/sql/tablelock", "types"}},

	"internal/changes/history": {3, []string{"hlc", "sql/catalog", "types"}},

	"placement":            {3, []string{"centroids", "cluster", "hashring", "sql/catalog", "types", "vectorpart"}},
	"internal/sql/plpgsql": {3, []string{"internal/sql/sqlstate", "sql/builtin", "sql/catalog", "sql", "types"}},
	"reshard":              {3, []string{"cluster", "hashring", "hlc", "rpc", "vectorpart", "wal"}},

	"internal/cluster/autoplace": {5, []string{"cluster", "consensus", "internal/cluster/advisor", "internal/monitor/workload", "placement", "sql/catalog", "types"}},

	"internal/sql/ir":        {3, []string{"internal/sql/collation", "internal/sql/inverted", "sql", "sql/builtin", "sql/catalog", "types"}},
	"internal/sql/recheck":   {3.1, []string{"internal/sql/ir", "sql/catalog", "hlc", "types"}},
	"internal/sql/binder":    {3.1, []string{"internal/sql/collation", "internal/sql/extension", "internal/sql/ir", "sql", "sql/builtin", "sql/catalog", "types"}},
	"internal/sql/optimizer": {3.2, []string{"internal/sql/binder", "internal/sql/inverted", "internal/sql/ir", "sql/builtin", "sql/catalog", "types"}},
	"internal/sql/depend":    {3.2, []string{"internal/sql/binder", "internal/sql/collation", "internal/sql/extension", "internal/sql/inverted", "internal/sql/ir", "internal/sql/plpgsql", "internal/sql/tsearch", "sql", "sql/builtin", "sql/catalog", "types"}},
	"internal/sql/explain":   {3.3, []string{"internal/monitor/stmttrace", "internal/sql/ir", "internal/sql/optimizer", "sql", "sql/catalog", "types"}},
	"sql/plan":               {3.4, []string{"internal/sql/binder", "internal/sql/collation", "internal/sql/explain", "internal/sql/ir", "internal/sql/optimizer", "sql", "sql/builtin", "sql/catalog", "types"}},

	"internal/cluster/relay": {3.5, []string{"internal/cluster/shardproto", "internal/sql/ir", "internal/sql/tablelock", "sql/catalog", "sql/plan", "types"}},

	"sql/exec":             {4, []string{"internal/admission", "internal/cluster/relay", "internal/sql/plpgsql", "internal/sql/recheck", "sql", "sql/builtin", "sql/catalog", "sql/plan", "types"}},
	"sql/ddl":              {4, []string{"internal/sql/depend", "internal/sql/collation", "internal/sql/pghash", "internal/sql/tsearch", "internal/sql/catalogcopy", "internal/sql/plpgsql", "sql/builtin", "internal/sql/inverted", "internal/sql/extension", "internal/sql/portable", "internal/cluster/protocol", "placement", "sql/catalog", "sql/plan", "sql", "types"}},
	"internal/sql/deparse": {4, []string{"sql/builtin", "sql/plan", "sql", "types"}},
	"sql/pgcatalog":        {5, []string{"internal/sql/depend", "internal/sql/collation", "internal/sql/ir", "internal/sql/deparse", "internal/conninfo", "internal/sql/plpgsql", "internal/sql/inverted", "internal/sql/tsearch", "internal/sql/extension", "internal/sql/portable", "sql/builtin", "sql/catalog", "sql/plan", "sql", "types"}},

	"internal/shard/serial":  {1, []string{"hlc", "types"}},
	"internal/sql/ddllock":   {5, []string{"internal/sql/tablelock", "sql", "sql/catalog", "sql/ddl", "types"}},
	"internal/sql/tablelock": {0, []string{"types"}},
	"internal/shard/record":  {4, []string{"hlc", "placement", "storage", "twophase", "types", "wal"}},

	"internal/sql/workmem":    {4.5, []string{"sql/exec", "types"}},
	"internal/sql/samplesize": {5, []string{"internal/sql/workmem", "sql/catalog", "sql/exec", "types"}},

	"sql/temp": {5, []string{"internal/admission", "internal/spillmap", "sql/builtin", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "types"}},

	"internal/shard/tablecodec": {5, []string{"internal/standin", "internal/sql/ir", "internal/sql/maxsim", "internal/sql/inverted", "cluster", "placement", "sql/builtin", "sql/catalog", "sql/exec", "sql/plan", "storage", "types", "vecindex"}},

	"internal/shard/commit":       {5, []string{"internal/shard/record", "internal/throttle", "hlc", "types", "wal"}},
	"internal/shard/txntable":     {6, []string{"internal/cluster/shardproto", "internal/cluster/staged", "internal/shard/commit", "internal/shard/record", "internal/shard/serial", "hlc", "storage", "twophase", "txn", "types", "wal"}},
	"internal/shard/catalogcache": {6, []string{"internal/shard/tablecodec", "hlc", "sql/catalog", "storage", "types"}},
	"internal/shard/sequence":     {6, []string{"internal/cluster/shardproto", "internal/shard/commit", "internal/shard/record", "hlc", "sql/catalog", "storage", "types", "wal"}},

	"internal/shard/logtail":    {6, []string{"internal/shard/record", "internal/shard/tablecodec", "hlc", "placement", "sql/catalog", "storage", "types", "wal"}},
	"internal/shard/unitgrid":   {6, []string{"hlc", "internal/shard/tablecodec", "sql/catalog", "storage"}},
	"internal/shard/purge":      {6, []string{"internal/shard/tablecodec", "hlc", "storage"}},
	"internal/shard/filterterm": {5, []string{"internal/sql/ir", "types"}},
	"internal/shard/vecstore":   {6, []string{"internal/shard/filterterm", "internal/shard/extsort", "internal/shard/tablecodec", "internal/sql/maxsim", "internal/integrity", "internal/memlimit", "internal/retry", "internal/throttle", "distance", "hlc", "sql/catalog", "storage", "txn", "types", "vecindex"}},

	"internal/cluster/detour":     {1, []string{"internal/retry"}},
	"internal/cluster/liveness":   {2, []string{"internal/retry", "cluster", "types"}},
	"internal/cluster/rowid":      {2, []string{"internal/retry", "consensus", "types"}},
	"internal/cluster/wallclock":  {2, []string{"internal/retry"}},
	"internal/shard/conform":      {6, []string{"internal/standin", "internal/cluster/shardproto", "internal/shard/tablecodec", "sql", "sql/builtin", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "types"}},
	"internal/cluster/redundancy": {6.5, []string{"cluster", "consensus", "ha", "types"}},
	"internal/cluster/repair": {6.5, []string{
		"internal/changes/pgclient", "internal/cluster/copystatus", "internal/cluster/protocol", "internal/cluster/shardproto", "internal/retry",
		"cluster", "consensus", "ha", "placement", "sql", "sql/catalog", "types",
	}},

	"session": {6, []string{
		"internal/admission", "internal/memlimit", "internal/spillmap", "internal/sql/workmem", "internal/throttle",
		"internal/retry", "internal/retry", "internal/sql/ddllock", "internal/sql/inverted", "internal/sql/tablelock",
		"internal/sql/notify", "internal/sql/recheck", "internal/changes/history", "hlc", "placement", "internal/cluster/relay",
		"internal/cluster/shardproto",
		"internal/sql/catalogcopy",
		"internal/sql/plpgsql",
		"internal/monitor/recall",
		"internal/monitor/routers", "internal/monitor/sqlmetrics", "internal/monitor/sqltext", "internal/monitor/stmtlog", "internal/monitor/stmtstats", "internal/monitor/stmttrace", "internal/monitor/workload",
		"pgwire", "sql/builtin", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "sql/temp", "sql", "types",
	}},
	"change": {6, []string{"internal/changes/history", "internal/shard/tablecodec", "hlc", "sql/catalog", "types"}},
	"internal/changes/feed": {7, []string{
		"internal/changes/history", "internal/shard/tablecodec", "hlc", "session", "sql", "sql/builtin", "sql/catalog", "sql/exec", "types",
	}},
	"shard": {7, []string{
		"internal/shard/conform", "internal/shard/unitgrid", "internal/sql/maxsim", "internal/sql/samplesize", "internal/sql/workmem", "internal/sql/notify", "internal/sql/recheck",
		"internal/cluster/shardproto", "internal/cluster/liveness", "internal/boottime",
		"internal/shard/catalogcache", "internal/shard/commit", "internal/shard/purge", "internal/shard/sequence", "internal/shard/txntable",
		"internal/shard/postings", "internal/shard/filterterm", "internal/shard/extsort", "internal/shard/serial", "internal/sql/ddllock", "internal/sql/tablelock",
		"internal/changes/history", "internal/cluster/protocol",
		"session", "sql/builtin", "sql/catalog", "cluster", "distance", "sql/ddl", "sql/exec", "hashring", "hlc",
		"internal/integrity", "internal/shard/transfer",
		"placement", "sql/pgcatalog", "sql/plan", "sql", "storage", "twophase", "txn", "types", "vecindex", "vectorpart", "wal",
		"internal/shard/logtail", "internal/shard/record", "internal/shard/tablecodec", "internal/throttle", "internal/shard/vecstore",
	}},
	"router": {7, []string{
		"internal/cluster/liveness", "internal/cluster/repair", "internal/sql/ddllock", "internal/sql/samplesize", "internal/sql/workmem", "internal/sql/tablelock",
		"internal/sql/notify", "internal/sql/recheck",
		"internal/cluster/balance", "internal/cluster/relay", "internal/cluster/shardproto", "internal/cluster/staged",
		"internal/cluster/autoplace",
		"internal/deferral", "internal/retry", "internal/standin",
		"internal/changes/history", "internal/cluster/protocol", "internal/shard/tablecodec",
		"internal/memlimit", "internal/monitor/recall", "internal/monitor/routers", "internal/monitor/sqlmetrics", "internal/throttle",
		"session", "sql/builtin", "sql/catalog", "centroids", "cluster", "distance", "sql/ddl", "sql/exec", "hashring", "hlc",
		"placement", "sql/pgcatalog", "sql/plan", "remote", "sql", "twophase", "types", "vectorpart",
	}},

	"internal/changes/walsender": {8, []string{
		"internal/retry",
		"internal/changes/feed", "internal/changes/history", "internal/cluster/protocol", "internal/shard/tablecodec", "hlc", "pgwire", "session", "sql", "sql/catalog", "sql/exec", "sql/plan", "types",
	}},
	"reshard/driver": {8, []string{
		"internal/cluster/redundancy", "internal/cluster/shardproto",
		"internal/retry",
		"internal/cluster/copystatus", "internal/cluster/feature", "internal/cluster/protocol", "internal/throttle", "cluster", "consensus", "ha", "hlc", "placement", "remote", "reshard", "shard", "sql", "sql/catalog", "types",
	}},
	"reshard/stream": {8, []string{
		"internal/retry", "internal/shard/unitgrid",
		"internal/cluster/copystatus", "internal/shard/logtail", "internal/shard/record", "internal/throttle", "cluster", "hlc", "placement", "rpc", "shard", "sql/builtin", "storage", "types", "wal",
	}},

	"admin":                    {8, []string{"sql", "internal/integrity", "internal/cluster/autoplace", "internal/cluster/repair", "internal/monitor/routers", "internal/monitor/sqlmetrics", "sql/catalog", "cluster", "consensus", "ha", "internal/cluster/protocol", "placement", "reshard", "router", "session", "shard", "types"}},
	"internal/cluster/rebuild": {8, []string{"cluster", "consensus", "ha", "internal/cluster/protocol", "internal/shard/record", "placement"}},
	"node":                     {9, below},

	"internal/conninfo":           {0, nil},
	"internal/changes/dbcopy":     {6, []string{"internal/changes/pgclient", "internal/retry", "internal/sql/catalogcopy", "sql", "sql/catalog", "types"}},
	"internal/changes/pgclient":   {3, []string{"internal/retry", "sql", "sql/catalog"}},
	"internal/changes/tablediff":  {4, []string{"internal/changes/pgclient", "sql"}},
	"internal/changes/schemacopy": {4, []string{"internal/conninfo", "internal/changes/history", "internal/changes/pgclient", "internal/sql/portable", "sql", "sql/catalog"}},
	"internal/changes/applier":    {5, []string{"internal/retry", "internal/changes/history", "internal/changes/pgclient", "internal/changes/schemacopy", "internal/changes/tablediff", "sql", "sql/exec", "types"}},
	"logical":                     {6, []string{"internal/changes/applier", "internal/changes/pgclient", "internal/changes/schemacopy", "sql"}},

	"internal/cluster/advisor":      {4.5, []string{"internal/cluster/protocol", "internal/cluster/relay", "internal/monitor/workload", "internal/sql/ir", "internal/sql/optimizer", "placement", "sql", "sql/builtin", "sql/catalog", "sql/ddl", "sql/plan", "types"}},
	"internal/changes/migrate":      {6, []string{"internal/cluster/advisor", "internal/retry", "internal/changes/applier", "internal/conninfo", "internal/changes/pgclient", "internal/changes/schemacopy", "internal/changes/tablediff", "sql", "sql/builtin", "sql/catalog"}},
	"internal/changes/subscription": {7, []string{"internal/retry", "internal/changes/applier", "internal/changes/pgclient", "internal/cluster/pgenv", "session", "sql", "sql/catalog", "sql/ddl", "sql/exec", "types"}},

	"internal/objstore": {1, []string{"internal/retry"}},
	"internal/datafile": {2, []string{"internal/objstore", "types"}},
	"internal/exporter": {4, []string{"internal/changes/pgclient", "internal/datafile", "internal/objstore", "sql", "types"}},
	"internal/importer": {4, []string{"internal/changes/pgclient", "internal/datafile", "internal/retry", "sql", "types"}},
	"backup": {8, []string{
		"internal/cluster/repair", "internal/cluster/shardproto", "internal/changes/tablediff", "internal/retry",
		"internal/sql/catalogcopy", "internal/cluster/feature", "internal/changes/feed", "internal/changes/history", "internal/changes/pgclient", "internal/objstore", "internal/shard/tablecodec", "hlc", "sql", "sql/catalog", "types",
		"placement", "sql/exec",
	}},

	"conflict": {1, []string{"hlc", "types"}},
	"region":   {2, []string{"conflict"}},
	"internal/changes/rowsync": {7, []string{
		"conflict", "internal/changes/history", "internal/shard/tablecodec", "session", "sql", "sql/catalog", "sql/ddl", "sql/exec", "sql/plan", "types",
	}},
	"internal/changes/branch": {8, []string{
		"conflict", "hlc", "internal/sql/catalogcopy", "internal/changes/feed", "internal/changes/history", "internal/changes/rowsync", "session", "sql", "sql/builtin", "sql/catalog", "types",
	}},
	"internal/changes/regionsync": {8, []string{
		"internal/changes/tablediff", "internal/retry",
		"auth", "conflict", "hlc", "internal/sql/catalogcopy", "internal/changes/feed", "internal/changes/history", "internal/changes/rowsync", "session", "sql", "sql/catalog", "sql/ddl", "types",
	}},
	"internal/changes/branchpush": {9, []string{
		"internal/changes/applier", "internal/cluster/feature", "internal/changes/history", "internal/changes/pgclient", "internal/changes/schemacopy", "logical", "sql",
	}},

	"cmd/helios":              {10, below},
	"bench":                   {10, below},
	"bench/search":            {10, nil},
	"bench/page":              {9, nil},
	"bench/failover":          {10, []string{"bench/page"}},
	"bench/ratio":             {10, []string{"bench/page", "distance", "internal/test/shop", "internal/test/vectordata"}},
	"internal/test/alone":     {10, below},
	"internal/test/simtest":   {10, below},
	"internal/test/simworld":  {1, []string{"internal/retry"}},
	"internal/test/clients":   {10, below},
	"internal/test/browser":   {10, below},
	"internal/test/e2e":       {10, below},
	"internal/test/install":   {10, nil},
	"internal/test/difftest":  {10, below},
	"internal/test/ports":     {0, nil},
	"internal/test/postgres":  {1, []string{"internal/test/ports"}},
	"internal/test/histories": {0, nil},
	"internal/test/sample":    {0, nil},
	"internal/test/summary":   {0, nil},
	"internal/test/primary":   {10, []string{"internal/shard/commit", "hlc", "storage", "wal"}},
	"internal/test/broken":    {10, nil},
	"internal/test/nestedsql": {0, nil},
	"internal/test/plantest":  {5, []string{"internal/sql/binder", "internal/sql/ir", "sql", "sql/catalog", "sql/ddl"}},
	"internal/test/slowdisk":  {0, nil},
	"internal/test/shop":      {0, nil},

	"internal/cluster/pgenv":   {0, nil},
	"internal/memlimit":        {0, []string{"internal/admission"}},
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
			if !ours || slices.Contains(everywhere, dep) {
				continue
			}
			if !slices.Contains(row.may, "*") && !slices.Contains(row.may, dep) {
				t.Errorf("%s (floor %v) may not import %s", name, row.floor, dep)
			}
			if below := layers[dep].floor; below >= row.floor {
				t.Errorf("%s (floor %v) imports %s (floor %v): the arrow does not point down", name, row.floor, dep, below)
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
