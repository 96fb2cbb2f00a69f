package main

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/regionsync"
	"github.com/heliosdb/helios/internal/changes/subscription"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// The tests of this file keep docs/reference.md in step with the code. They generate its lists of
// commands, metrics and columns, and require that its other sections mention every name.
const (
	moduleRoot    = "../.."
	referencePage = moduleRoot + "/docs/reference.md"
)

var rewriteReference = flag.Bool("rewrite", false, "update the generated parts of docs/reference.md")

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestReferenceGenerated(t *testing.T) {
	t.Setenv("HELIOS_URL", "") // would be shown as a default
	t.Setenv("HELIOS_DATA_DIR", "")
	page := readText(t, referencePage)
	for name, want := range map[string]string{
		"commands": commandLists(command()), "settings": postgresSettings(t), "columns": columnLists(), "metrics": metricLists(t),
	} {
		begin := "<!-- generated: " + name + " -->\n"
		before, rest, found := strings.Cut(page, begin)
		got, after, closed := strings.Cut(rest, "<!-- end -->")
		if !found || !closed {
			t.Fatalf("the page has no generated part %q", name)
		}
		if got != want && !*rewriteReference {
			t.Errorf("the %s are out of date: go test ./cmd/helios -run TestReference -rewrite", name)
		}
		page = before + begin + want + "<!-- end -->" + after
	}
	if *rewriteReference {
		if err := os.WriteFile(referencePage, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// flagRow is a flag's line in the reference.
type flagRow struct{ name, text string }

// sharedFlags returns the flags that several commands have with the same meaning, by name. Of two
// meanings of one name, it takes the more common.
func sharedFlags(commands []*cobra.Command) (shared []flagRow) {
	uses := map[flagRow]int{}
	for _, cmd := range commands {
		for _, row := range flagRows(cmd) {
			if uses[row]++; uses[row] == 2 {
				shared = append(shared, row)
			}
		}
	}
	slices.SortStableFunc(shared, func(a, b flagRow) int { return cmp.Or(cmp.Compare(a.name, b.name), uses[b]-uses[a]) })
	return slices.CompactFunc(shared, func(a, b flagRow) bool { return a.name == b.name })
}

// commandLists documents the visible commands below root: a section for each command of root, with
// its flags and its subcommands.
func commandLists(root *cobra.Command) string {
	commands := visibleCommands(root)
	shared := sharedFlags(commands)
	var b strings.Builder
	for _, cmd := range commands {
		use, indent := strings.TrimSuffix(cmd.UseLine(), " [flags]"), ""
		if cmd.Parent() == root {
			fmt.Fprintf(&b, "\n### %s\n\n%s.", use, cmd.Short)
		} else {
			fmt.Fprintf(&b, "- `%s`: %s.", strings.TrimPrefix(use, "helios "), cmd.Short)
			indent = "  "
		}
		var names []string
		list := ""
		for _, row := range flagRows(cmd) {
			if slices.Contains(shared, row) {
				names = append(names, "`--"+row.name+"`")
			} else {
				list += indent + row.text
			}
		}
		if names != nil {
			fmt.Fprintf(&b, " [Shared flags](#shared-flags): %s.", strings.Join(names, ", "))
		}
		b.WriteString("\n")
		if cmd.Parent() == root && list != "" {
			b.WriteString("\n")
		}
		b.WriteString(list)
		if cmd.Parent() == root && visibleCommands(cmd) != nil {
			b.WriteString("\nSubcommands:\n\n")
		}
	}
	b.WriteString("\n### Shared flags\n\n")
	for _, row := range shared {
		b.WriteString(row.text)
	}
	return b.String()
}

func visibleCommands(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			all = append(append(all, sub), visibleCommands(sub)...)
		}
	}
	return all
}

func flagRows(cmd *cobra.Command) (rows []flagRow) {
	add := func(f *pflag.Flag) {
		if f.Hidden || commonFlag(f) {
			return
		}
		argument, usage := pflag.UnquoteUsage(f)
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) && !strings.Contains(usage, "the default has no effect") {
			usage += " (default `" + f.DefValue + "`)"
		}
		usage = strings.NewReplacer("\n", " ", ", and the default has no effect", "").Replace(usage)
		rows = append(rows, flagRow{f.Name, fmt.Sprintf("- `%s`: %s\n", strings.TrimSpace("--"+f.Name+" "+argument), usage)})
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return rows
}

// commonFlag reports whether a flag is --url or --json with the meaning that the page states once.
func commonFlag(f *pflag.Flag) bool {
	return f.Name == "url" && strings.Contains(f.Usage, "HELIOS_URL") || f.Name == "json" && strings.HasPrefix(f.Usage, "print results as JSON")
}

// settingDefaults returns the name and default of each setting, in the order of their declaration.
func settingDefaults(t *testing.T) (settings [][2]string) {
	for line := range strings.Lines(readText(t, moduleRoot+"/session/settings.txt")) {
		if fields := strings.Split(line, "|"); len(fields) > 2 && !strings.HasPrefix(line, "#") {
			settings = append(settings, [2]string{fields[0], fields[2]})
		}
	}
	return settings
}

// postgresSettings lists the settings that belong to no extension, by initial.
func postgresSettings(t *testing.T) string {
	var b strings.Builder
	var initial string
	for _, s := range settingDefaults(t) {
		switch first := strings.ToLower(s[0][:1]); {
		case strings.Contains(s[0], "."):
		case first != initial:
			initial = first
			fmt.Fprintf(&b, "\n- `%s`", s[0])
		default:
			fmt.Fprintf(&b, ", `%s`", s[0])
		}
	}
	return b.String() + "\n"
}

func userFunctions() []admin.Function {
	return append(new(admin.Procedures).Functions(), new(admin.ClusterViews).CentroidsFunction())
}

// userViews returns Helios' own views without their aliases in pg_catalog.
func userViews() []*catalog.Relation {
	return slices.DeleteFunc(slices.Clone(admin.Relations()), func(rel *catalog.Relation) bool { return strings.HasPrefix(rel.Name, "helios_") })
}

// columnLists lists the columns of each view and function, once for those that have the same.
func columnLists() string {
	short := strings.NewReplacer(" text[]", " text[]", " text", "", "timestamp with time zone", "timestamptz", "double precision", "float8")
	var lists []string
	names := map[string][]string{}
	add := func(name string, columns []catalog.Column) {
		each := make([]string, len(columns))
		for i, c := range columns {
			each[i] = "`" + c.Name + "`" + short.Replace(" "+c.Type.OID.Name())
		}
		list := strings.Join(each, ", ")
		if names[list] == nil {
			lists = append(lists, list)
		}
		names[list] = append(names[list], "**"+name+"**")
	}
	for _, rel := range userViews() {
		add(rel.Name, rel.Columns)
	}
	for _, fn := range userFunctions() {
		add(strings.TrimPrefix(fn.Name, "helios.")+"()", fn.Columns)
	}
	var b strings.Builder
	for _, list := range lists {
		fmt.Fprintf(&b, "\n- %s: %s", strings.Join(names[list], ", "), list)
	}
	return b.String() + "\n"
}

// metricLists lists the metrics by process, without the labels that all of a node's own have.
func metricLists(t *testing.T) string {
	described := regexp.MustCompile(`fqName: "(\w+)", help: "(.*?)", .*variableLabels: \{(.*)\}\}$`)
	var b strings.Builder
	list := func(title, common string, collectors ...prometheus.Collector) {
		fmt.Fprintf(&b, "\n### Metrics of %s\n\n", title)
		descs := make(chan *prometheus.Desc, 1000)
		for _, c := range collectors {
			c.Describe(descs)
		}
		close(descs)
		for d := range descs {
			m := described.FindStringSubmatch(d.String())
			if m == nil {
				t.Fatalf("cannot read %s", d)
			}
			labels, found := strings.CutPrefix(m[3], common)
			if !found {
				t.Errorf("%s lacks the labels %s", m[1], common)
			}
			if labels = strings.TrimPrefix(labels, ","); labels != "" {
				labels = "{" + labels + "}"
			}
			fmt.Fprintf(&b, "- `%s%s`: %s\n", m[1], labels, m[2])
		}
	}
	list("a node", "node,shard", new(admin.NodeViews))
	list("a router or proxy", "", new(admin.ClusterViews), sqlmetrics.NewRouter(nil))
	list("a router, proxy or standalone server", "", new(feed.Pins), new(regionsync.Agent))
	list("a node, router or proxy", "", sqlmetrics.NewStatements(), sqlmetrics.Connections(nil), sqlmetrics.Certificates(nil),
		new(subscription.Health), recall.NewMonitor(), new(detour.Dialer))
	return b.String()
}

// TestReferenceComplete requires that each hand-written section has all names that the code has.
func TestReferenceComplete(t *testing.T) {
	page := readText(t, referencePage)
	var views []string
	for _, rel := range userViews() {
		views = append(views, rel.Schema+"."+rel.Name)
	}
	var settings []string
	for _, s := range settingDefaults(t) {
		if !strings.Contains(s[0], ".") {
			continue
		}
		settings = append(settings, s[0])
		cell := "`" + regexp.QuoteMeta(s[1]) + "`"
		if s[1] == "" {
			cell = "none"
		}
		if row := "`" + regexp.QuoteMeta(s[0]) + "`[^|]* \\| " + cell + " "; !regexp.MustCompile(row).MatchString(page) {
			t.Errorf("the default of %s is %s", s[0], s[1])
		}
	}
	code, optionalArgument := productCode(t), regexp.MustCompile(`\[(\w+)\]`)
	for section, names := range map[string][]string{
		"Environment variables":    submatches(code, `Getenv\("(\w+)"\)`),
		"Cluster file":             clusterFileKeys(t),
		"Settings":                 settings,
		"Table options":            tableOptions(),
		"Views":                    views,
		"Procedures and functions": signatures(),
		"HTTP routes":              submatches(code, `"((?:GET|POST) /[a-z]+)"`),
		"Errors to retry":          submatches(code, `"(40[0P]0[13]|53[0-9]00|55P03|57[0P][0-9]{2}|72000)"`),
	} {
		_, text, _ := strings.Cut(page, "\n## "+section+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
		text = optionalArgument.ReplaceAllString(text, "$1")
		if len(names) == 0 {
			t.Errorf("%s: no name was found in the code", section)
		}
		for _, name := range names {
			if !strings.Contains(text, "`"+name+"`") {
				t.Errorf("%s: %s is missing", section, name)
			}
		}
	}
}

// productCode returns the source of the helios binary, without tests and test builds.
func productCode(t *testing.T) string {
	var b strings.Builder
	err := filepath.WalkDir(moduleRoot, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bench", "test", "testdata"}, d.Name()):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasSuffix(path, "_chaosbug.go"):
			b.WriteString(readText(t, path))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// submatches returns the distinct texts of the pattern's first group.
func submatches(text, pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// clusterFileKeys reads the keys of each level from the parser's errors for an unknown key.
func clusterFileKeys(t *testing.T) (keys []string) {
	_, err := cluster.ParseFile("f", []byte("{x: 1, limits: {x: 1}, tls: {x: 1}, shards: [{x: 1, nodes: [{x: 1}]}]}"))
	levels := regexp.MustCompile(`(\S*)x: unknown key \(known: (.*)\)`).FindAllStringSubmatch(fmt.Sprint(err), -1)
	if len(levels) != 5 {
		t.Fatalf("want the keys of five levels: %v", err)
	}
	for _, m := range levels {
		for key := range strings.SplitSeq(m[2], ", ") {
			keys = append(keys, strings.ReplaceAll(m[1], "[0]", "[]")+key)
		}
	}
	return keys
}

// tableOptions reads the options from the hint for an unknown one.
func tableOptions() []string {
	_, err := catalog.ParsePlacement([]sql.Option{{Namespace: "helios", Name: "x"}})
	return submatches(types.AsError(err).Hint, `(helios\.\w+)`)
}

// signatures returns procedures and functions as name(argument, argument).
func signatures() (list []string) {
	for _, name := range new(admin.Procedures).Names() {
		var args []string
		for _, a := range admin.Signature(name) {
			args = append(args, a.Name)
		}
		list = append(list, name+"("+strings.Join(args, ", ")+")")
	}
	for _, fn := range userFunctions() {
		var args []string
		for _, a := range fn.Args {
			args = append(args, a.Name)
		}
		list = append(list, fn.Name+"("+strings.Join(args, ", ")+")")
	}
	return list
}
