package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// explain is EXPLAIN.
func (s *Session) explain(ctx context.Context, x *sql.Explain, po *portal, w pgwire.ResultWriter) (string, error) {
	options, err := explainOptions(x.Options)
	if err != nil {
		return "", err
	}
	start := time.Now()
	inner, params, err := s.explained(ctx, x, po, options.Analyze)
	if err != nil {
		return "", err
	}
	if inner, err = s.atCursor(inner); err != nil {
		return "", err
	}
	var out *explain.Explanation
	relays := s.relayer.tries(inner)
	traced := options.Analyze && options.Summary && s.info.tracker != nil
	if traced {
		s.info.trace.Start()
	}
	err = s.replanning(ctx, func() (err error) {
		out, err = s.explainOnce(ctx, inner, params, options, start, &relays)
		return err
	})
	if err != nil {
		return "", err
	}
	if traced {
		writes := s.tx.writes
		if writes && s.info.tracker.runsAlone(po) { // the commit is due, and belongs in the summary
			if err := s.commit(ctx); err != nil {
				return "", err
			}
		}
		if out.Trace = s.info.trace.Summary(); !writes {
			out.Trace.Commit = 0 // shards end a read's transaction too
		}
	}
	var rows [][]string
	for _, line := range out.Lines() {
		rows = append(rows, []string{line})
	}
	if po.columns == nil {
		po.columns = explainColumns(x)
	}
	return "EXPLAIN", s.sendText(po, w, nil, rows)
}

// explainOnce plans a query, on which work began at start, and has the engine explain it. relays
// is as in a portal.
func (s *Session) explainOnce(ctx context.Context, inner *prepared, params []types.Value, options explain.ExplainOptions, start time.Time, relays *int) (*explain.Explanation, error) {
	q, err := s.planned(inner)
	if err == nil {
		err = s.permitted(inner)
	}
	if err != nil {
		return nil, err
	}
	if options.Analyze && !q.ReadOnly {
		if err := s.mayWrite(commandOf(inner.parsed.Statement)); err != nil {
			return nil, err
		}
	}
	relayed, err := s.relayer.begin(ctx, inner, inner.values(params), relays)
	if relayed != nil {
		q, err = s.relayer.described(relayed, inner)
	}
	if err == nil {
		err = prepareNesting(ctx, s, q)
	}
	if err != nil {
		return nil, err
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return nil, err
	}
	s.tx.ran = true
	env := s.execEnv(inner.values(params))
	env.Log = &exec.KeyLog{}
	if q, err = exec.Pruned(ctx, q, env); err != nil {
		return nil, err
	}
	out := &explain.Explanation{ExplainOptions: options, Catalog: s.catalog(), Planning: time.Since(start)}
	if options.Analyze {
		out.Actuals = make(ir.Actuals)
		env.Actuals, env.Attempts = out.Actuals, &engineAttempts{of: &s.repeated}
	}
	if options.Settings {
		out.Changed = s.changedPlanning()
	}
	start = time.Now()
	var triggers []*ir.Triggers
	if options.Analyze {
		triggers = q.Triggers
	}
	err = s.relayer.run(relayed, env, relays, func() error {
		return runNesting(ctx, s, q, triggers, env, func() error { return tx.Explain(ctx, q, env, out) })
	})
	out.Execution = time.Since(start)
	tx.EndStatement(err)
	if err != nil {
		return nil, err
	}
	return out, afterStatement(ctx, s, triggers, env.Log)
}

// explained finds the query in an EXPLAIN, and its parameters.
func (s *Session) explained(ctx context.Context, x *sql.Explain, po *portal, analyze bool) (*prepared, []types.Value, error) {
	inner := &prepared{text: po.statement.text, parsed: sql.Parsed{
		Statement: x.Statement, Text: po.statement.parsed.Text, Offset: po.statement.parsed.Offset,
	}, fromSQL: true, variables: po.statement.variables, declared: po.statement.declared}
	params := po.params
	switch y := x.Statement.(type) {
	case *sql.Execute:
		var err error
		if inner, err = s.statements.use(y.Name); err != nil {
			return nil, nil, err
		}
		if params, err = s.executeArgs(ctx, y, inner); err != nil {
			return nil, nil, err
		}
	case *sql.CreateTable:
		if y.Query != nil && !analyze {
			inner.parsed.Statement = y.Query
		}
	case *sql.DeclareCursor:
		inner.parsed.Statement, inner.cursor = y.Query, true
	}
	if !isQuery(inner.parsed.Statement) {
		return nil, nil, types.Errorf("0A000", "EXPLAIN of %s is not supported", commandOf(inner.parsed.Statement))
	}
	return inner, params, nil
}

// explainColumns are the result's: JSON has its type.
func explainColumns(x *sql.Explain) []pgwire.Column {
	columns := textColumns("QUERY PLAN")
	for _, o := range x.Options {
		if o.Name == "format" && o.Value != nil && strings.EqualFold(*o.Value, "json") {
			columns[0].Type = types.T(types.JSONOID)
		}
	}
	return columns
}

// explainOptions reads the options as PostgreSQL does: a later one wins.
func explainOptions(options []sql.Option) (explain.ExplainOptions, error) {
	out := explain.ExplainOptions{Costs: true, Format: "text"}
	given, wal := map[string]bool{}, false
	flags := map[string]*bool{
		"analyze": &out.Analyze, "verbose": &out.Verbose, "costs": &out.Costs, "settings": &out.Settings,
		"buffers": &out.Buffers, "wal": &wal, "timing": &out.Timing, "summary": &out.Summary,
	}
	for _, o := range options {
		value := "true"
		if o.Value != nil {
			value = *o.Value
		}
		if o.Name == "format" {
			if out.Format = strings.ToLower(value); !slices.Contains([]string{"text", "json", "yaml", "xml"}, out.Format) {
				return out, types.Errorf("22023", "unrecognized value for EXPLAIN option \"%s\": \"%s\"", o.Name, value)
			}
			continue
		}
		flag := flags[o.Name]
		if flag == nil {
			return out, types.Errorf("42601", "unrecognized EXPLAIN option \"%s\"", o.Name)
		}
		on, err := optionBool(o.Name, value)
		if err != nil {
			return out, err
		}
		*flag, given[o.Name] = on, true
	}
	switch {
	case wal && !out.Analyze: // it has nothing to show: a statement logs nothing, its commit does
		return out, types.Errorf("22023", "EXPLAIN option WAL requires ANALYZE")
	case out.Timing && !out.Analyze:
		return out, types.Errorf("22023", "EXPLAIN option TIMING requires ANALYZE")
	}
	out.Timing = out.Timing || out.Analyze && !given["timing"]
	out.Summary = out.Summary || out.Analyze && !given["summary"]
	return out, nil
}

// changedPlanning are the settings that decide how statements run and are not at their
// defaults.
func (s *Session) changedPlanning() [][2]string {
	var out [][2]string
	for _, name := range []string{"helios.recall_target", "hnsw.ef_search", "ivfflat.probes", "search_path", "temp_file_limit", "work_mem"} {
		decl, _ := findSetting(name)
		if now, _ := s.values.get(name); now != decl.boot {
			out = append(out, [2]string{name, decl.withUnit(now)})
		}
	}
	return out
}
