// Command ratio compares Helios with PostgreSQL 15 on one machine: each item runs on both
// in turn (A B A B …), both warmed until their rate is level and on connections that stay open,
// PostgreSQL with fsync on, and its line gives the ratio
// of the medians and what each side's processes hold in memory.
//
//	make build && go run ./bench/ratio                    # all items, to the terminal
//	go run ./bench/ratio -run 'item=select' -seconds 5    # some, longer
//	go run ./bench/ratio -save baseline                   # also to bench/results/DATE-baseline.md
//	go run ./bench/ratio -headline                        # the table of "make performance"
//	go run ./bench/ratio -headline -citus URL             # with Citus beside three shards
//	go run ./bench/ratio -soak 30m                        # a mixed load on Helios alone, step by step
//	go run ./bench/ratio -leave                           # TPC-B while its largest table leaves its group
//
// The items about vectors (-run nearest) need HELIOS_DATA, a directory with glove100, and pgvector
// in PostgreSQL. They count by the processor time of the servers, which must run on this machine.
//
// PostgreSQL comes from -postgres (a bin directory) and runs in a directory of its own; as
// root it runs as user postgres. -peer (or HELIOS_BENCH_POSTGRES) names any running server
// instead; its replication is then the caller's to match. The load comes from pgbench on both sides, so that both
// have the same client. Machines differ, and one machine from minute to minute: only the
// ratios mean anything.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/heliosdb/helios/bench/page"
)

// options are the flags.
type options struct {
	run      *regexp.Regexp
	rounds   int
	stretch  int // times rounds at most, while a contender's rounds disagree
	seconds  int
	rows     int // of the large table
	vectors  int // rows of each made-up table of vectors
	docs     int // rows of the tables for text search and GIN
	helios   string
	postgres string
	peer     string // connection string
	save     string
	keep     bool
	headline bool
	write    string // pages
	soak     time.Duration
	leave    bool
	citus    string // connection string
}

func main() {
	page.Main("ratio", func(ctx context.Context) error {
		o, err := parseOptions()
		if err != nil {
			return err
		}
		return compare(ctx, o)
	})
}

func parseOptions() (o options, err error) {
	run := flag.String("run", "", "run only items whose name matches this regular expression")
	flag.IntVar(&o.rounds, "rounds", 4, "how often each side runs an item")
	flag.IntVar(&o.stretch, "stretch", 2, "with -headline: run up to this many times -rounds while the rounds disagree")
	flag.IntVar(&o.seconds, "seconds", 2, "length of one run")
	flag.IntVar(&o.rows, "rows", 1_000_000, "rows of the large table; the small one has a tenth")
	flag.IntVar(&o.vectors, "vectors", 30_000, "rows of each made-up table of vectors")
	flag.IntVar(&o.docs, "documents", 1_000_000, "rows of the table for keyword search; the jsonb table has a fifth, the hybrid one a tenth")
	flag.StringVar(&o.helios, "helios", "bin/helios", "the helios binary")
	flag.StringVar(&o.postgres, "postgres", "/usr/lib/postgresql/15/bin", "directory of PostgreSQL's binaries")
	flag.StringVar(&o.peer, "peer", "", "connection string of a running PostgreSQL to compare with; the items replace their tables there")
	flag.StringVar(&o.save, "save", "", "write the table to bench/results/DATE-NAME.md, too")
	flag.BoolVar(&o.keep, "keep", false, "leave data directories and logs behind")
	flag.BoolVar(&o.headline, "headline", false, "measure the headline tables: one and three shards against PostgreSQL with and without a standby")
	flag.StringVar(&o.write, "write", "", "with -headline: the pages whose tables to replace, separated by spaces")
	flag.DurationVar(&o.soak, "soak", 0, "run a mixed load on three shards for so long, at least 30s, and fail if its rate decays")
	flag.BoolVar(&o.leave, "leave", false, "run TPC-B on -rows accounts while they leave their group, and fail below half its rate")
	flag.StringVar(&o.citus, "citus", "", "with -headline: connection string of a running Citus' coordinator; the workloads replace their tables there")
	flag.Parse()
	if o.citus != "" && !o.headline {
		return o, errors.New("-citus needs -headline")
	}
	if o.leave && (o.soak != 0 || o.headline) {
		return o, errors.New("-leave excludes -soak and -headline")
	}
	if o.soak != 0 && (o.soak < soakSteps*time.Second || o.headline) {
		return o, errors.New("-soak needs at least 30s, and excludes -headline")
	}
	if o.write != "" && !o.headline || o.headline && (o.peer != "" || o.save != "") {
		return o, errors.New("-write needs -headline; -headline excludes -peer and -save")
	}
	if o.rounds < 1 || o.seconds < 1 || o.rows < 1000 || o.docs < 1000 || o.vectors < 1000 || flag.NArg() > 0 {
		return o, errors.New("at least one round of one second over 1,000 rows, and no further arguments")
	}
	if o.helios, err = page.Binary(o.helios); err != nil {
		return o, err
	}
	o.run, err = regexp.Compile(*run)
	return o, err
}

// compare runs the items, sets of servers one after another.
func compare(ctx context.Context, o options) (err error) {
	dir, err := os.MkdirTemp("", "helios-ratio-")
	if err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil { // user postgres has to reach its part
		return err
	}
	if o.keep {
		fmt.Fprintln(os.Stderr, "data and logs:", dir)
	} else {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	w := &world{o: o, dir: dir, running: map[string]*server{}}
	defer func() { err = errors.Join(err, w.stop()) }()
	if o.soak != 0 {
		return soak(ctx, w)
	}
	if o.leave {
		return leave(ctx, w)
	}
	if o.headline {
		return headline(ctx, w, strings.Fields(o.write))
	}
	r := &report{o: o, began: time.Now(), command: page.Command("ratio", "helios", "postgres", "peer", "keep")}
	r.Print(r.head())
	for _, it := range items(o) {
		if !o.run.MatchString(it.name) {
			continue
		}
		helios, postgres, err := w.servers(ctx, it)
		if err != nil {
			return fmt.Errorf("%s: %w", it.name, err)
		}
		l, err := it.measure(ctx, o, helios, postgres)
		if err != nil {
			return fmt.Errorf("%s: %w", it.name, err)
		}
		r.Print(l.text())
	}
	return r.write()
}
