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
var everywhere = []string{"internal/base/syncutil", "internal/base/threshold", "internal/base/optional", "internal/base/unicode15"}

var layers = map[string]layer{
	"types":               {-1, nil},
	"distance":            {-1, nil},
	"hashring":            {0, nil},
	"hlc":                 {0, nil},
	"wal":                 {0, []string{"internal/shard/integrity"}},
	"cluster":             {0, nil},
	"internal/net/auth":   {0, nil},
	"internal/net/rpc":    {0, nil},
	"internal/net/socket": {0, nil},
	"internal/net/mux":    {0, nil},

	"internal/cluster/protocol":   {0, nil},
	"internal/shard/extsort":      {0, nil},
	"internal/base/syncutil":      {-1, nil},
	"internal/base/threshold":     {-2, nil},
	"internal/base/optional":      {-1, nil},
	"internal/base/unicode15":     {-2, nil},
	"internal/shard/integrity":    {-0.5, []string{"types"}},
	"internal/shard/transfer":     {0.5, []string{"internal/shard/integrity", "wal"}},
	"internal/sql/standin":        {-0.5, []string{"types"}},
	"internal/resource/admission": {-0.5, []string{"types"}},
	"internal/resource/spillmap":  {0, []string{"internal/resource/admission", "types"}},
	"internal/net/keyfile":        {0, nil},
	"internal/vector/deferral":    {0, nil},
	"internal/vector/keysort":     {0, nil},
	"internal/base/retry":         {0, nil},
	"internal/base/boottime":      {0, nil},
	"internal/resource/throttle":  {0, nil},
	"internal/cluster/copystatus": {0, nil},

	"internal/cluster/feature": {0, []string{"types"}},
	"internal/sql/quote":       {0, nil},
	"internal/sql/pgcrypto":    {0, []string{"types"}},
	"internal/sql/ltree":       {0, []string{"types"}},
	"internal/sql/collation":   {0, []string{"types"}},
	"internal/sql/fixedmath":   {0, nil},
	"internal/sql/fuzzy":       {0, nil},
	"internal/sql/geometry":    {0, []string{"types"}},
	"internal/sql/trigram":     {-1, nil},
	"internal/sql/sqlstate":    {0, nil},
	"internal/sql/tsearch":     {0, []string{"internal/sql/trigram", "types"}},
	"internal/sql/inverted":    {1, []string{"internal/sql/ltree", "internal/sql/trigram", "internal/sql/tsearch", "types"}},
	"internal/shard/postings":  {6, []string{"internal/sql/inverted", "internal/shard/tablecodec", "internal/sql/tsearch", "internal/sql/catalog", "internal/sql/exec", "internal/shard/storage", "internal/shard/txn", "types", "internal/sql/ir"}},

	"internal/sql":              {1, []string{"internal/sql/quote", "types"}},
	"internal/sql/builtin":      {1, []string{"internal/sql/collation", "internal/sql/fixedmath", "internal/sql/fuzzy", "internal/sql/geometry", "internal/sql/ltree", "internal/sql/maxsim", "internal/sql/quote", "internal/sql/pgcrypto", "internal/sql/trigram", "internal/sql/tsearch", "distance", "types"}},
	"internal/shard/storage":    {1, []string{"hlc", "internal/base/retry", "internal/shard/integrity", "internal/resource/throttle", "wal"}},
	"centroids":                 {1, []string{"distance", "internal/vector/keysort", "internal/resource/throttle"}},
	"internal/cluster/twophase": {1, []string{"hlc"}},
	"pgwire":                    {1, []string{"internal/resource/admission", "internal/base/retry", "internal/net/mux", "types"}},
	"remote":                    {1, []string{"internal/monitor/stmttrace", "internal/base/retry", "cluster", "internal/cluster/pgenv", "internal/net/mux", "types"}},
	"consensus":                 {1, []string{"internal/base/retry", "internal/cluster/protocol", "cluster"}},
	"ha":                        {1, []string{"internal/base/boottime", "internal/shard/integrity", "internal/base/retry", "internal/shard/transfer", "cluster", "internal/net/rpc", "wal"}},

	"internal/sql/pghash": {0, []string{"types"}},

	"internal/shard/txn":       {2, []string{"internal/resource/admission", "internal/monitor/stmttrace", "internal/shard/serial", "internal/sql/tablelock", "hlc", "internal/shard/storage", "types"}},
	"internal/sql/catalog":     {2, []string{"internal/sql/standin", "internal/sql/collation", "internal/sql/pghash", "internal/sql/tsearch", "internal/sql", "types"}},
	"vectorpart":               {2, []string{"centroids", "cluster", "distance", "internal/vector/keysort", "internal/resource/throttle"}},
	"internal/vector/vecindex": {2, []string{"centroids", "distance", "internal/vector/deferral"}},

	"internal/cluster/balance":    {2, []string{"cluster", "hlc"}},
	"internal/cluster/staged":     {2, []string{"internal/cluster/twophase"}},
	"internal/cluster/shardproto": {2, []string{"hlc", "internal/vector/deferral", "internal/sql", "internal/cluster/twophase", "types"}},

	"internal/sql/notify":      {2, []string{"hlc", "pgwire", "internal/shard/storage", "types"}},
	"internal/sql/extension":   {2, []string{"internal/sql/builtin", "types"}},
	"internal/sql/catalogcopy": {3.3, []string{"internal/sql/binder", "internal/sql/depend", "internal/sql/tsearch", "internal/sql", "internal/sql/catalog", "types"}},
	"internal/sql/portable":    {2, []string{"internal/sql", "types"}},

	"internal/monitor/console":     {2, []string{"pgwire", "types"}},
	"internal/monitor/sqltext":     {2, []string{"internal/sql", "types"}},
	"internal/monitor/sqlmetrics":  {2, []string{"internal/sql/sqlstate", "remote", "internal/sql", "types"}},
	"internal/monitor/stmtstats":   {2, []string{"types"}},
	"internal/monitor/workload":    {2.5, []string{"internal/sql", "internal/sql/builtin", "types"}},
	"internal/sql/maxsim":          {0, []string{"distance", "types"}},
	"internal/monitor/recall":      {2, []string{"internal/resource/throttle", "internal/base/retry", "types"}},
	"internal/monitor/stmtlog":     {3, []string{"internal/monitor/sqltext", "internal/monitor/stmttrace", "internal/sql"}},
	"internal/monitor/stmttrace":   {0, nil},
	"internal/monitor/diagnostics": {3, []string{"internal/monitor/sqltext", "internal/base/retry", "types"}},
	"internal/monitor/routers":     {3, []string{"internal/monitor/sqlmetrics", "internal/monitor/stmtstats", "internal/monitor/workload", "internal/sql/tablelock", "types"}},

	"internal/changes/history": {3, []string{"hlc", "internal/sql/catalog", "types"}},

	"internal/cluster/placement": {3, []string{"centroids", "cluster", "hashring", "internal/sql/catalog", "types", "vectorpart"}},
	"internal/sql/plpgsql":       {3, []string{"internal/sql/sqlstate", "internal/sql/builtin", "internal/sql/catalog", "internal/sql", "types"}},
	"reshard":                    {3, []string{"cluster", "hashring", "hlc", "internal/net/rpc", "vectorpart", "wal"}},

	"internal/cluster/autoplace": {5, []string{"cluster", "consensus", "internal/cluster/advisor", "internal/monitor/workload", "internal/cluster/placement", "internal/sql/catalog", "types"}},

	"internal/sql/ir":        {3, []string{"internal/sql/collation", "internal/sql/inverted", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "types"}},
	"internal/sql/recheck":   {3.1, []string{"internal/sql/ir", "internal/sql/catalog", "hlc", "types"}},
	"internal/sql/binder":    {3.1, []string{"internal/sql/collation", "internal/sql/extension", "internal/sql/ir", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "types"}},
	"internal/sql/optimizer": {3.2, []string{"internal/sql/binder", "internal/sql/inverted", "internal/sql/ir", "internal/sql/builtin", "internal/sql/catalog", "types"}},
	"internal/sql/depend":    {3.2, []string{"internal/sql/binder", "internal/sql/collation", "internal/sql/extension", "internal/sql/inverted", "internal/sql/ir", "internal/sql/plpgsql", "internal/sql/tsearch", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "types"}},
	"internal/sql/explain":   {3.3, []string{"internal/monitor/stmttrace", "internal/sql/ir", "internal/sql/optimizer", "internal/sql", "internal/sql/catalog", "types"}},
	"internal/sql/plan":      {3.4, []string{"internal/sql/binder", "internal/sql/collation", "internal/sql/explain", "internal/sql/ir", "internal/sql/optimizer", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "types"}},

	"internal/cluster/relay": {3.5, []string{"internal/cluster/placement", "internal/cluster/shardproto", "internal/sql/ir", "internal/sql/tablelock", "internal/sql/catalog", "internal/sql/plan", "types"}},

	"internal/sql/exec":      {4, []string{"internal/resource/admission", "internal/cluster/placement", "internal/cluster/relay", "internal/sql/plpgsql", "internal/sql/recheck", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/plan", "types", "internal/sql/binder", "internal/sql/ir", "internal/sql/optimizer"}},
	"internal/sql/ddl":       {4, []string{"internal/sql/depend", "internal/sql/collation", "internal/sql/pghash", "internal/sql/tsearch", "internal/sql/catalogcopy", "internal/sql/plpgsql", "internal/sql/builtin", "internal/sql/inverted", "internal/sql/extension", "internal/sql/portable", "internal/cluster/protocol", "internal/cluster/placement", "internal/sql/catalog", "internal/sql/plan", "internal/sql", "types", "internal/sql/binder", "internal/sql/ir"}},
	"internal/sql/deparse":   {4, []string{"internal/sql/builtin", "internal/sql", "types", "internal/sql/binder", "internal/sql/ir"}},
	"internal/sql/pgcatalog": {5, []string{"internal/sql/depend", "internal/sql/collation", "internal/sql/ir", "internal/sql/deparse", "internal/net/conninfo", "internal/sql/plpgsql", "internal/sql/inverted", "internal/sql/tsearch", "internal/sql/extension", "internal/sql/portable", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/plan", "internal/sql", "types", "internal/sql/binder"}},

	"internal/shard/serial":  {1, []string{"hlc", "types"}},
	"internal/sql/ddllock":   {5, []string{"internal/sql/tablelock", "internal/sql", "internal/sql/catalog", "internal/sql/ddl", "types"}},
	"internal/sql/tablelock": {0, []string{"types"}},
	"internal/shard/record":  {4, []string{"hlc", "internal/cluster/placement", "internal/shard/storage", "internal/cluster/twophase", "types", "wal"}},

	"internal/sql/workmem":    {4.5, []string{"internal/sql/exec", "types"}},
	"internal/sql/samplesize": {5, []string{"internal/sql/workmem", "internal/sql/catalog", "internal/sql/exec", "types"}},

	"internal/sql/temp": {5, []string{"internal/resource/admission", "internal/resource/spillmap", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/exec", "types", "internal/sql/binder", "internal/sql/ir"}},

	"internal/shard/tablecodec": {5, []string{"internal/sql/standin", "internal/sql/ir", "internal/sql/maxsim", "internal/sql/inverted", "cluster", "internal/cluster/placement", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/exec", "internal/shard/storage", "types", "internal/vector/vecindex", "internal/sql/binder", "internal/sql/optimizer"}},

	"internal/shard/commit":       {5, []string{"internal/resource/admission", "internal/shard/record", "internal/resource/throttle", "hlc", "types", "wal"}},
	"internal/shard/txntable":     {6, []string{"internal/cluster/shardproto", "internal/cluster/staged", "internal/shard/commit", "internal/shard/record", "internal/shard/serial", "hlc", "internal/shard/storage", "internal/cluster/twophase", "internal/shard/txn", "types", "wal"}},
	"internal/shard/catalogcache": {6, []string{"internal/shard/tablecodec", "hlc", "internal/sql/catalog", "internal/shard/storage", "types"}},
	"internal/shard/sequence":     {6, []string{"internal/base/retry", "internal/cluster/shardproto", "internal/shard/commit", "internal/shard/record", "hlc", "internal/sql/catalog", "internal/shard/storage", "types", "wal"}},

	"internal/shard/logtail":     {6, []string{"internal/shard/record", "internal/shard/tablecodec", "hlc", "internal/cluster/placement", "internal/sql/catalog", "internal/shard/storage", "types", "wal"}},
	"internal/shard/unitgrid":    {6, []string{"hlc", "internal/shard/tablecodec", "internal/sql/catalog", "internal/shard/storage"}},
	"internal/shard/purge":       {6, []string{"internal/shard/tablecodec", "hlc", "internal/shard/storage"}},
	"internal/vector/filterterm": {5, []string{"internal/sql/ir", "types"}},
	"internal/vector/search": {6.5, []string{
		"distance", "hlc", "internal/cluster/shardproto", "internal/resource/throttle", "internal/shard/storage", "internal/shard/tablecodec",
		"internal/shard/txn", "internal/sql/catalog", "internal/sql/exec", "internal/sql/ir", "internal/sql/maxsim", "internal/vector/filterterm",
		"internal/vector/vecindex", "internal/vector/vecstore", "types",
	}},
	"internal/vector/vecstore": {6, []string{"internal/vector/filterterm", "internal/shard/extsort", "internal/shard/tablecodec", "internal/sql/maxsim", "internal/shard/integrity", "internal/resource/memlimit", "internal/base/retry", "internal/resource/throttle", "distance", "hlc", "internal/sql/catalog", "internal/shard/storage", "internal/shard/txn", "types", "internal/vector/vecindex"}},

	"internal/cluster/detour":     {1, []string{"internal/base/retry"}},
	"internal/cluster/liveness":   {2, []string{"internal/base/retry", "cluster", "types"}},
	"internal/cluster/rowid":      {2, []string{"internal/base/retry", "consensus", "types"}},
	"internal/cluster/wallclock":  {2, []string{"internal/base/retry"}},
	"internal/shard/conform":      {6, []string{"internal/sql/standin", "internal/cluster/shardproto", "internal/shard/tablecodec", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/exec", "types", "internal/sql/binder"}},
	"internal/cluster/redundancy": {6.5, []string{"cluster", "consensus", "ha", "types"}},
	"internal/cluster/repair": {6.5, []string{
		"internal/changes/pgclient", "internal/cluster/copystatus", "internal/cluster/protocol", "internal/cluster/shardproto", "internal/base/retry",
		"cluster", "consensus", "ha", "internal/cluster/placement", "internal/sql", "internal/sql/catalog", "types",
	}},

	"session": {6, []string{
		"internal/resource/admission", "internal/resource/memlimit", "internal/resource/spillmap", "internal/sql/workmem", "internal/resource/throttle",
		"internal/base/retry", "internal/base/retry", "internal/sql/ddllock", "internal/sql/inverted", "internal/sql/tablelock",
		"internal/sql/notify", "internal/sql/recheck", "internal/changes/history", "hlc", "internal/cluster/placement", "internal/cluster/relay",
		"internal/cluster/shardproto",
		"internal/sql/catalogcopy", "internal/sql/depend",
		"internal/sql/plpgsql",
		"internal/monitor/recall",
		"internal/monitor/routers", "internal/monitor/sqlmetrics", "internal/monitor/sqltext", "internal/monitor/stmtlog", "internal/monitor/stmtstats", "internal/monitor/stmttrace", "internal/monitor/workload",
		"pgwire", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/exec", "internal/sql/plan", "internal/sql/binder", "internal/sql/explain", "internal/sql/ir", "internal/sql/temp", "internal/sql", "types",
	}},
	"change": {6, []string{"internal/changes/history", "internal/shard/tablecodec", "hlc", "internal/sql/catalog", "types"}},
	"internal/changes/feed": {7, []string{
		"internal/net/conninfo",
		"internal/changes/history", "internal/shard/tablecodec", "hlc", "session", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/exec", "types",
	}},
	"shard": {7, []string{
		"internal/shard/conform", "internal/shard/unitgrid", "internal/sql/maxsim", "internal/sql/samplesize", "internal/sql/workmem", "internal/sql/notify", "internal/sql/recheck",
		"internal/cluster/shardproto", "internal/cluster/liveness", "internal/base/boottime", "internal/resource/admission", "internal/base/retry",
		"internal/shard/catalogcache", "internal/shard/commit", "internal/shard/purge", "internal/shard/sequence", "internal/shard/txntable",
		"internal/shard/postings", "internal/vector/search", "internal/shard/extsort", "internal/shard/serial", "internal/sql/ddllock", "internal/sql/tablelock",
		"internal/changes/history", "internal/cluster/protocol", "internal/cluster/relay",
		"session", "internal/sql/builtin", "internal/sql/catalog", "cluster", "distance", "internal/sql/ddl", "internal/sql/exec", "hashring", "hlc",
		"internal/shard/integrity", "internal/shard/transfer", "internal/resource/readahead",
		"internal/cluster/placement", "internal/sql/pgcatalog", "internal/sql/plan", "internal/sql/binder", "internal/sql/explain", "internal/sql/ir", "internal/sql/optimizer", "internal/sql", "internal/shard/storage", "internal/cluster/twophase", "internal/shard/txn", "types", "internal/vector/vecindex", "vectorpart", "wal",
		"internal/shard/logtail", "internal/shard/record", "internal/shard/tablecodec", "internal/resource/throttle", "internal/vector/vecstore",
	}},
	"router": {7, []string{
		"internal/cluster/liveness", "internal/cluster/repair", "internal/sql/ddllock", "internal/sql/samplesize", "internal/sql/workmem", "internal/sql/tablelock",
		"internal/sql/notify", "internal/sql/recheck",
		"internal/cluster/balance", "internal/cluster/relay", "internal/cluster/shardproto", "internal/cluster/staged",
		"internal/cluster/autoplace", "internal/resource/readahead",
		"internal/vector/deferral", "internal/base/retry", "internal/sql/standin",
		"internal/changes/history", "internal/cluster/protocol", "internal/shard/tablecodec",
		"internal/resource/memlimit", "internal/monitor/recall", "internal/monitor/routers", "internal/monitor/sqlmetrics", "internal/resource/throttle",
		"session", "internal/sql/builtin", "internal/sql/catalog", "centroids", "cluster", "distance", "internal/sql/ddl", "internal/sql/exec", "hashring", "hlc",
		"internal/cluster/placement", "internal/sql/pgcatalog", "internal/sql/plan", "internal/sql/binder", "internal/sql/explain", "internal/sql/ir", "internal/sql/optimizer", "remote", "internal/sql", "internal/cluster/twophase", "types", "vectorpart",
	}},

	"internal/changes/walsender": {8, []string{
		"internal/sql/pgcatalog",
		"internal/base/retry",
		"internal/changes/feed", "internal/changes/history", "internal/cluster/protocol", "internal/shard/tablecodec", "hlc", "pgwire", "session", "internal/sql", "internal/sql/catalog", "internal/sql/exec", "internal/sql/plan", "internal/sql/binder", "types",
	}},
	"internal/reshard/driver": {8, []string{
		"internal/cluster/autoplace", "internal/cluster/redundancy", "internal/cluster/shardproto",
		"internal/base/retry",
		"internal/cluster/copystatus", "internal/cluster/feature", "internal/cluster/protocol", "internal/resource/throttle", "cluster", "consensus", "ha", "hlc", "internal/cluster/placement", "remote", "reshard", "shard", "internal/sql", "internal/sql/catalog", "types",
	}},
	"internal/reshard/stream": {8, []string{
		"internal/base/retry", "internal/shard/unitgrid",
		"internal/cluster/copystatus", "internal/shard/logtail", "internal/shard/record", "internal/resource/throttle", "cluster", "hlc", "internal/cluster/placement", "internal/net/rpc", "shard", "internal/sql/builtin", "internal/shard/storage", "types", "wal",
	}},

	"internal/admin":           {8, []string{"internal/sql", "internal/shard/integrity", "internal/cluster/autoplace", "internal/cluster/repair", "internal/monitor/routers", "internal/monitor/sqlmetrics", "internal/sql/catalog", "cluster", "consensus", "ha", "internal/cluster/protocol", "internal/cluster/placement", "reshard", "router", "session", "shard", "types"}},
	"internal/cluster/rebuild": {8, []string{"cluster", "consensus", "ha", "internal/cluster/protocol", "internal/shard/record", "internal/cluster/placement"}},
	"node":                     {9, below},

	"internal/net/conninfo":       {0, nil},
	"internal/changes/dbcopy":     {6, []string{"internal/changes/pgclient", "internal/base/retry", "internal/sql/catalogcopy", "internal/sql", "internal/sql/catalog", "types"}},
	"internal/changes/pgclient":   {3, []string{"internal/base/retry", "internal/sql", "internal/sql/catalog"}},
	"internal/changes/tablediff":  {4, []string{"internal/changes/pgclient", "internal/sql"}},
	"internal/changes/schemacopy": {4, []string{"internal/net/conninfo", "internal/changes/history", "internal/changes/pgclient", "internal/sql/portable", "internal/sql", "internal/sql/catalog", "types"}},
	"internal/changes/applier":    {5, []string{"internal/base/retry", "internal/changes/history", "internal/changes/pgclient", "internal/changes/schemacopy", "internal/changes/tablediff", "internal/sql", "internal/sql/exec", "types"}},
	"logical":                     {6, []string{"internal/changes/applier", "internal/changes/pgclient", "internal/changes/schemacopy", "internal/sql"}},

	"internal/cluster/advisor":      {4.5, []string{"internal/cluster/protocol", "internal/cluster/relay", "internal/monitor/workload", "internal/sql/ir", "internal/sql/optimizer", "internal/cluster/placement", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/plan", "types", "internal/sql/binder"}},
	"internal/changes/migrate":      {6, []string{"internal/cluster/advisor", "internal/base/retry", "internal/changes/applier", "internal/net/conninfo", "internal/changes/pgclient", "internal/changes/schemacopy", "internal/changes/tablediff", "internal/sql", "internal/sql/builtin", "internal/sql/catalog"}},
	"internal/changes/subscription": {7, []string{"internal/base/retry", "internal/changes/applier", "internal/changes/pgclient", "internal/cluster/pgenv", "session", "internal/sql", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/exec", "types"}},

	"internal/files/objstore": {1, []string{"internal/base/retry"}},
	"internal/files/datafile": {2, []string{"internal/files/objstore", "types"}},
	"internal/files/tenancy":  {4, []string{"internal/changes/pgclient", "internal/sql"}},
	"internal/files/exporter": {5, []string{"internal/files/tenancy", "internal/changes/pgclient", "internal/files/datafile", "internal/files/objstore", "internal/sql", "types"}},
	"internal/files/importer": {4, []string{"internal/changes/pgclient", "internal/files/datafile", "internal/base/retry", "internal/sql", "types"}},
	"backup": {8, []string{
		"internal/cluster/repair", "internal/cluster/shardproto", "internal/changes/tablediff", "internal/base/retry",
		"internal/sql/catalogcopy", "internal/cluster/feature", "internal/changes/feed", "internal/changes/history", "internal/changes/pgclient", "internal/files/objstore", "internal/shard/tablecodec", "hlc", "internal/sql", "internal/sql/catalog", "types",
		"internal/cluster/placement", "internal/sql/exec", "internal/files/tenancy",
	}},

	"conflict": {1, []string{"hlc", "types"}},
	"region":   {2, []string{"conflict"}},
	"internal/changes/rowsync": {7, []string{
		"internal/sql/pgcatalog",
		"conflict", "internal/changes/history", "internal/shard/tablecodec", "session", "internal/sql", "internal/sql/catalog", "internal/sql/ddl", "internal/sql/exec", "internal/sql/plan", "internal/sql/ir", "types",
	}},
	"internal/changes/branch": {8, []string{
		"conflict", "hlc", "internal/sql/catalogcopy", "internal/changes/feed", "internal/changes/history", "internal/changes/rowsync", "session", "internal/sql", "internal/sql/builtin", "internal/sql/catalog", "types",
	}},
	"internal/changes/regionsync": {8, []string{
		"internal/changes/schemacopy",
		"internal/changes/tablediff", "internal/base/retry",
		"internal/net/auth", "conflict", "hlc", "internal/sql/catalogcopy", "internal/changes/feed", "internal/changes/history", "internal/changes/rowsync", "session", "internal/sql", "internal/sql/catalog", "internal/sql/ddl", "types",
	}},
	"internal/changes/branchpush": {9, []string{
		"internal/changes/applier", "internal/cluster/feature", "internal/changes/history", "internal/changes/pgclient", "internal/changes/schemacopy", "logical", "internal/sql",
		"internal/changes/tablediff",
	}},

	"cmd/helios":              {10, below},
	"bench":                   {10, below},
	"bench/search":            {10, nil},
	"bench/page":              {9, nil},
	"bench/failover":          {10, []string{"bench/page"}},
	"bench/ratio":             {10, []string{"bench/page", "distance", "internal/test/shop", "internal/test/vectordata"}},
	"internal/test/alone":     {10, below},
	"internal/test/simtest":   {10, below},
	"internal/test/simworld":  {1, []string{"internal/base/retry"}},
	"internal/test/clients":   {10, below},
	"internal/test/browser":   {10, below},
	"internal/test/e2e":       {10, below},
	"internal/test/install":   {10, nil},
	"internal/test/difftest":  {10, below},
	"internal/test/cgroup":    {0, nil},
	"internal/test/ports":     {0, nil},
	"internal/test/postgres":  {1, []string{"internal/test/ports"}},
	"internal/test/histories": {0, nil},
	"internal/test/sample":    {0, nil},
	"internal/test/schedule":  {0, nil},
	"internal/test/summary":   {0, nil},
	"internal/test/primary":   {10, []string{"internal/shard/commit", "hlc", "internal/shard/storage", "wal"}},
	"internal/test/broken":    {10, nil},
	"internal/test/nestedsql": {0, nil},
	"internal/test/plantest":  {5, []string{"internal/sql/binder", "internal/sql/ir", "internal/sql", "internal/sql/catalog", "internal/sql/ddl"}},
	"internal/test/slowdisk":  {0, nil},
	"internal/test/shop":      {0, nil},

	"internal/cluster/pgenv":      {0, nil},
	"internal/resource/memlimit":  {0, []string{"internal/resource/admission"}},
	"internal/resource/readahead": {1, []string{"internal/resource/memlimit"}},
	"internal/test/vectordata":    {1, []string{"distance"}},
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
