package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// standardSetup is the cluster that the headline figures describe. In autoSetup its tables begin in a group.
const (
	standardSetup = "router/shards=3"
	autoSetup     = "router/auto/shards=3"
)

// The names of contenders in the tables.
const (
	oneShardName    = "one shard"
	threeShardsName = "three shards, by hash"
	replicatedName  = "PostgreSQL with a standby"
	aloneName       = "PostgreSQL alone"
	citusName       = "Citus"
)

// field is the servers that take turns. Helios' two are databases of one cluster, because a second cluster
// would use processor time during every other server's turns.
type field struct {
	oneShard, threeShards *server
	replicated            *server
	alone, citus          *server // nil unless they take part
	citusVersion          string
}

func (f *field) all() []*server {
	all := []*server{f.oneShard, f.threeShards, f.replicated, f.alone, f.citus}
	return slices.DeleteFunc(all, func(s *server) bool { return s == nil })
}

func (f *field) nameOf(s *server) string {
	return map[*server]string{f.oneShard: oneShardName, f.threeShards: threeShardsName, f.replicated: replicatedName, f.alone: aloneName, f.citus: citusName}[s]
}

// of returns the servers that take part in a workload.
func (f field) of(b benchmark) *field {
	if b.section == transactions {
		f.alone = nil
	}
	if !b.everyday {
		f.citus = nil
	}
	return &f
}

func startField(ctx context.Context, w *world) (f *field, err error) {
	f = &field{}
	if w.o.citus != "" {
		if f.citus, f.citusVersion, err = foreignCitus(ctx, w.o.citus); err != nil {
			return nil, fmt.Errorf("-citus: %w", err)
		}
		f.citus.shardKeys = transactionKeys
	}
	if f.alone, err = w.start(ctx, "postgres"); err != nil {
		return nil, err
	}
	if f.threeShards, err = w.start(ctx, standardSetup); err != nil {
		return nil, err
	}
	if f.replicated, err = w.start(ctx, "postgres+standby"); err != nil {
		return nil, err
	}
	cluster := f.threeShards
	cluster.shardKeys = transactionKeys
	f.oneShard = &server{name: autoSetup, url: strings.Replace(cluster.url, "/heliosdb", "/grouped", 1), pids: cluster.pids, loaded: map[string]bool{}}
	return f, execute(ctx, cluster.url, "CREATE DATABASE grouped", "ALTER DATABASE grouped SET helios.default_strategy = 'auto'",
		"CALL helios.set_auto_placement('pause')") // no table leaves its group in the middle of the rounds
}

// benchmark is one workload of the headline.
type benchmark struct {
	name, unit string
	lower      bool // a smaller figure is better
	once       bool // too slow to warm up and repeat
	everyday   bool // Citus takes part
	section    section
	// enter loads the data and returns the contenders.
	enter func(context.Context, options, *field) ([]*contender, error)
}

// result is a workload with its measured contenders.
type result struct {
	benchmark
	contenders []*contender
}

// headline measures the workloads that -run selects, and replaces in the given pages the table of each section that has
// run whole. It fails, after it has written them, if a contender's rounds disagree.
func headline(ctx context.Context, w *world, pages []string) error {
	f, err := startField(ctx, w)
	if err != nil {
		return err
	}
	list := append(transactionWorkloads(), workloads(w.o)...)
	if err := execute(ctx, f.replicated.url, "CREATE EXTENSION vector"); err != nil || os.Getenv("HELIOS_DATA") == "" {
		if len(pages) > 0 {
			return fmt.Errorf("the vector rows need HELIOS_DATA and a PostgreSQL with pgvector (%v); without -write, the other rows are printed", err)
		}
	} else {
		list = append(vectorWorkloads(filepath.Join(os.Getenv("HELIOS_DATA"), "glove100")), list...)
	}
	results, err := f.measure(ctx, w.o, list)
	if err != nil {
		return err
	}
	for _, s := range wholeSections(list, w.o.run) {
		own := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.section != s })
		if err := s.write(pages, own, provenance(w.o, own, f.citusVersion)); err != nil {
			return err
		}
	}
	return checkSteady(results)
}

// selectedBy reports whether -run selects the workload. The pattern is matched against "section/name".
func (b benchmark) selectedBy(run *regexp.Regexp) bool {
	return run.MatchString(b.section.String() + "/" + b.name)
}

// wholeSections returns the sections of which -run leaves out no workload.
func wholeSections(list []benchmark, run *regexp.Regexp) []section {
	return slices.DeleteFunc([]section{searches, transactions, statements}, func(s section) bool {
		return slices.ContainsFunc(list, func(b benchmark) bool { return b.section == s && !b.selectedBy(run) })
	})
}

// measure runs the workloads that -run selects, and prints the details of each.
func (f *field) measure(ctx context.Context, o options, list []benchmark) (results []result, err error) {
	for _, b := range list {
		if !b.selectedBy(o.run) {
			continue
		}
		r, err := b.measure(ctx, o, f.of(b))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", b.name, err)
		}
		fmt.Print(r.details())
		results = append(results, r)
	}
	return results, nil
}

// checkSteady returns an error for each workload in which a contender's rounds disagree.
func checkSteady(results []result) (err error) {
	for _, r := range results {
		if !allSteady(r.contenders) {
			err = errors.Join(err, fmt.Errorf("%s: the earlier and the later rounds disagree", r.name))
		}
	}
	return err
}

// measure lets the contenders take turns. After each turn all servers finish their background work, so that
// none is charged for another's.
func (b benchmark) measure(ctx context.Context, o options, f *field) (result, error) {
	defer func() {
		for _, s := range f.all() {
			s.disconnect()
		}
	}()
	settle := func() error { return quiesce(ctx, f.all()) }
	contenders, err := b.enter(ctx, o, f)
	if err == nil {
		err = settle()
	}
	if err == nil && !b.once {
		err = atRecall(ctx, contenders, func() error { return interleave(ctx, contenders, o, b.lower, settle) })
	}
	for _, c := range contenders {
		if err == nil && b.once {
			err = c.measure(ctx, settle)
		}
	}
	return result{b, contenders}, err
}
