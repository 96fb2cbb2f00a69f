package builtin

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// preparedQuery is a cached tsquery with the value that it was made from.
type preparedQuery struct {
	encoded string
	*tsearch.Query
}

// preparedQueries saves decoding a query for each row. It is direct-mapped and lock-free.
var preparedQueries [64]atomic.Pointer[preparedQuery]

const cachedQueryBytesMax = 64 << 10

func queryOf(v types.Value) *tsearch.Query {
	slot := &preparedQueries[types.HashValue(v)%uint64(len(preparedQueries))]
	if p := slot.Load(); p != nil && p.encoded == v.AsText() {
		return p.Query
	}
	q := tsearch.Prepare(v.AsTSQuery())
	if len(v.AsText()) <= cachedQueryBytesMax {
		slot.Store(&preparedQuery{strings.Clone(v.AsText()), q})
	}
	return q
}

func currentConfig(ctx *Context, _ []types.Value) (types.Value, error) {
	name := "english"
	if ctx.Settings != nil {
		name, _ = ctx.Settings("default_text_search_config")
	}
	return ctx.Input(types.T(types.RegconfigOID), name)
}

// searchCatalog is what a catalog in Context.Labels knows of users' configurations and dictionaries.
// Stored expressions have that catalog, but no Context.Catalog.
type searchCatalog interface {
	TextSearch() *tsearch.Definitions
	ParseTextSearch(regType types.OID, searchPath []string, text string) (types.Value, error)
	FormatTextSearch(oid types.OID, searchPath []string) (string, bool)
}

func namesSearchObject(t types.OID) bool {
	return t == types.RegconfigOID || t == types.RegdictionaryOID
}

func (c *Context) searchCatalog() (searchCatalog, bool) {
	if c == nil {
		return nil, false
	}
	cat, ok := c.Labels.(searchCatalog)
	return cat, ok
}

func (c *Context) searchObjects() *tsearch.Definitions {
	if cat, ok := c.searchCatalog(); ok {
		return cat.TextSearch()
	}
	return nil
}

// configFunc is a function that needs a text search configuration.
type configFunc func(ctx context.Context, c *tsearch.Config, args []types.Value) (types.Value, error)

// explicit returns the overload whose first argument is the configuration.
func (f configFunc) explicit(ctx *Context, a []types.Value) (types.Value, error) {
	c, err := ctx.searchObjects().Config(types.OID(a[0].AsInt()))
	if err != nil {
		return types.Null, err
	}
	return f(ctx.context(), c, a[1:])
}

// implicit returns the overload that uses default_text_search_config.
func (f configFunc) implicit(ctx *Context, a []types.Value) (types.Value, error) {
	config, err := currentConfig(ctx, nil)
	if err != nil {
		return types.Null, err
	}
	return f.explicit(ctx, append([]types.Value{config}, a...))
}

func queryFunc(parse func(*tsearch.Config, context.Context, string) (*types.TSQuery, error)) configFunc {
	return func(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
		q, err := parse(c, ctx, a[0].AsText())
		if err != nil {
			return types.Null, err
		}
		return q.Value()
	}
}

func toVector(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
	return c.Vector(ctx, a[0].AsText())
}

// TSVector is to_tsvector.
func (c *Context) TSVector(config types.Value, text string) (types.Value, error) {
	return configFunc(toVector).explicit(c, []types.Value{config, types.Text(text)})
}

// configFuncs are the functions with an optional configuration, by their signature without it.
func configFuncs() map[string]configFunc {
	m := map[string]configFunc{
		"to_tsvector(text)":          toVector,
		"to_tsquery(text)":           queryFunc((*tsearch.Config).Query),
		"plainto_tsquery(text)":      queryFunc((*tsearch.Config).PlainQuery),
		"phraseto_tsquery(text)":     queryFunc((*tsearch.Config).PhraseQuery),
		"websearch_to_tsquery(text)": queryFunc((*tsearch.Config).WebQuery),
	}
	for _, t := range []string{"json", "jsonb"} {
		m["to_tsvector("+t+")"], m[t+"_to_tsvector("+t+",jsonb)"] = jsonToVector, jsonToVector
	}
	for t, f := range map[string]configFunc{"text": textHeadline, "json": jsonHeadline, "jsonb": jsonHeadline} {
		m["ts_headline("+t+",tsquery)"], m["ts_headline("+t+",tsquery,text)"] = f, f
	}
	return m
}

// searchFuncs are the functions of text search and of the extensions that have only scalar members.
func searchFuncs() map[string]evalFunc {
	matchText := configFunc(func(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
		v, err := toVector(ctx, c, a)
		if q := a[1]; err == nil && q.Kind() == types.KindText {
			a[1], err = queryFunc((*tsearch.Config).PlainQuery)(ctx, c, a[1:])
		}
		if err != nil {
			return types.Null, err
		}
		return types.Bool(queryOf(a[1]).Matches(v.AsTSVector())), nil
	})
	m := map[string]evalFunc{
		"get_current_ts_config": currentConfig, "ts_lexize": lexize,
		"ts_match_tt": matchText.implicit, "ts_match_tq": matchText.implicit,
		"ts_match_vq": plain(func(a []types.Value) types.Value { return types.Bool(queryOf(a[1]).Matches(a[0].AsTSVector())) }),
		"ts_match_qv": plain(func(a []types.Value) types.Value { return types.Bool(queryOf(a[0]).Matches(a[1].AsTSVector())) }),
		"ts_rank":     rankFunc((*tsearch.Query).Rank), "ts_rank_cd": rankFunc((*tsearch.Query).RankCoverDensity),
		"unaccent": unaccent,
	}
	for signature, f := range configFuncs() {
		m[signature], m[strings.Replace(signature, "(", "(regconfig,", 1)] = f.implicit, f.explicit
	}
	for _, group := range []map[string]evalFunc{tsqueryFuncs(), tsvectorFuncs(), bm25Funcs(), trigramFuncs(), cryptoFuncs(), citextFuncs(), hstoreFuncs()} {
		maps.Copy(m, group)
	}
	return m
}

func tsqueryFuncs() map[string]evalFunc {
	combine := func(op types.TSOp) evalFunc {
		return func(_ *Context, a []types.Value) (types.Value, error) {
			distance := 1
			if len(a) > 2 {
				distance = int(a[2].AsInt())
			}
			if distance < 0 || distance > types.MaxTSDistance {
				return types.Null, types.Errorf("22023", "distance in phrase operator must be an integer value between zero and %d inclusive", types.MaxTSDistance)
			}
			return tsearch.Combine(op, distance, a[0].AsTSQuery(), a[1].AsTSQuery()).Value()
		}
	}
	return map[string]evalFunc{
		"tsquery_and": combine(types.TSAnd), "tsquery_or": combine(types.TSOr), "tsquery_phrase": combine(types.TSPhrase),
		"ts_rewrite(tsquery,tsquery,tsquery)": func(_ *Context, a []types.Value) (types.Value, error) {
			q, err := tsearch.Rewrite(a[0].AsTSQuery(), a[1].AsTSQuery(), a[2].AsTSQuery())
			if err != nil {
				return types.Null, err
			}
			return q.Value()
		},
		"tsquery_not": func(_ *Context, a []types.Value) (types.Value, error) {
			if q := a[0].AsTSQuery(); q != nil {
				return (&types.TSQuery{Op: types.TSNot, Right: q}).Value()
			}
			return a[0], nil
		},
		"tsq_mcontains":  plain(func(a []types.Value) types.Value { return types.Bool(queryOf(a[0]).Contains(queryOf(a[1]))) }),
		"tsq_mcontained": plain(func(a []types.Value) types.Value { return types.Bool(queryOf(a[1]).Contains(queryOf(a[0]))) }),
		"numnode":        plain(func(a []types.Value) types.Value { return types.Int(int64(queryOf(a[0]).Nodes)) }),
		"querytree": plain(func(a []types.Value) types.Value {
			q := a[0].AsTSQuery()
			if q != nil && tsearch.Indexable(q) == nil {
				return types.Text("T")
			}
			return types.Text(tsearch.Indexable(q).String())
		}),
	}
}

// rankFunc adapts a ranking to the arguments [weights,] vector, query [, normalization].
func rankFunc(rank func(*tsearch.Query, context.Context, types.TSVector, *tsearch.Weights, int) (float32, error)) evalFunc {
	return func(ctx *Context, a []types.Value) (_ types.Value, err error) {
		weights, normalization := &tsearch.DefaultWeights, 0
		if a[0].Kind() == types.KindArray {
			if weights, err = rankWeights(a[0].AsArray()); err != nil {
				return types.Null, err
			}
			a = a[1:]
		}
		if len(a) > 2 {
			normalization = int(a[2].AsInt())
		}
		r, err := rank(queryOf(a[1]), ctx.context(), a[0].AsTSVector(), weights, normalization)
		return types.Float(float64(r)), err
	}
}

func rankWeights(a *types.Array) (*tsearch.Weights, error) {
	w := tsearch.DefaultWeights
	switch {
	case len(a.Dims) != 1:
		return nil, types.Errorf("2202E", "array of weight must be one-dimensional")
	case len(a.Elems) < len(w):
		return nil, types.Errorf("2202E", "array of weight is too short")
	case slices.ContainsFunc(a.Elems, types.Value.IsNull):
		return nil, types.Errorf("22004", "array of weight must not contain nulls")
	}
	for i := range w {
		if x := a.Elems[i].AsFloat(); x > 1 {
			return nil, types.Errorf("22023", "weight out of range")
		} else if x >= 0 {
			w[i] = float32(x)
		}
	}
	return &w, nil
}

// headliner returns the function that makes headlines for the arguments document, query [, options].
func headliner(ctx context.Context, c *tsearch.Config, a []types.Value) (func(string) (string, error), error) {
	list := ""
	if len(a) > 2 {
		list = a[2].AsText()
	}
	options, err := tsearch.ParseHeadlineOptions(list)
	return func(text string) (string, error) { return c.Headline(ctx, text, queryOf(a[1]), options) }, err
}

func textHeadline(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
	headline, err := headliner(ctx, c, a)
	if err != nil {
		return types.Null, err
	}
	text, err := headline(a[0].AsText())
	return types.Text(text), err
}

// jsonHeadline replaces each string of a document by its headline.
func jsonHeadline(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
	headline, err := headliner(ctx, c, a)
	if err != nil {
		return types.Null, err
	}
	doc, err := types.ParseJSONText(a[0].AsText())
	var out []byte
	var write func(j types.JSON)
	write = func(j types.JSON) {
		switch {
		case err != nil:
		case j.Kind == types.JSONString:
			j.Str, err = headline(j.Str)
			if out = types.AppendJSONString(out, j.Str); err == nil {
				err = checkSize(int64(len(out)))
			}
		case j.Kind < types.JSONArray:
			out = append(out, j.Raw...)
		default:
			out = append(out, j.Raw[0])
			for i, e := range j.Elems {
				if i > 0 {
					out = append(out, ',')
				}
				if j.Kind == types.JSONObject {
					out = append(types.AppendJSONString(out, j.Keys[i]), ':')
				}
				write(e)
			}
			out = append(out, j.Raw[len(j.Raw)-1])
		}
	}
	if write(doc); err != nil {
		return types.Null, err
	}
	return jsonResult(nil, out, a[0].Kind() == types.KindJSONB)
}

// jsonToVector indexes the strings of a document, or the kinds of items that a second argument names.
func jsonToVector(ctx context.Context, c *tsearch.Config, a []types.Value) (types.Value, error) {
	kinds := []string{"string"}
	doc, err := types.ParseJSONText(a[0].AsText())
	if err == nil && len(a) > 1 {
		kinds, err = jsonKinds(a[1])
	}
	if err != nil {
		return types.Null, err
	}
	var texts []string
	add := func(kind, text string) {
		if slices.Contains(kinds, kind) || slices.Contains(kinds, "all") {
			texts = append(texts, text)
		}
	}
	var visit func(j types.JSON)
	visit = func(j types.JSON) {
		switch j.Kind {
		case types.JSONString:
			add("string", j.Str)
		case types.JSONNumber:
			add("numeric", j.Raw)
		case types.JSONBool:
			add("boolean", j.Raw)
		}
		for i, e := range j.Elems {
			if j.Kind == types.JSONObject {
				add("key", j.Keys[i])
			}
			visit(e)
		}
	}
	visit(doc)
	return c.Vector(ctx, texts...)
}

func jsonKinds(filter types.Value) (kinds []string, err error) {
	j, err := parseJSON(filter)
	if j.Kind == types.JSONObject {
		return nil, types.Errorf("22023", "wrong flag type, only arrays and scalars are allowed")
	}
	if j.Kind != types.JSONArray {
		j.Elems = []types.JSON{j}
	}
	for _, e := range j.Elems {
		kind := strings.ToLower(e.Str)
		if !slices.Contains([]string{"string", "numeric", "boolean", "key", "all"}, kind) {
			return nil, types.Errorf("22023", "wrong flag in flag array: %s", e.Append(nil)).
				WithHint(`Possible values are: "string", "numeric", "boolean", "key", and "all".`)
		}
		kinds = append(kinds, kind)
	}
	return kinds, err
}

func lexize(ctx *Context, a []types.Value) (types.Value, error) {
	d, err := ctx.searchObjects().Dictionary(types.OID(a[0].AsInt()))
	if err != nil {
		return types.Null, err
	}
	if lexemes, known := d.Lexemes(a[1].AsText()); known {
		return textArray(lexemes), nil
	}
	return types.Null, nil
}

func unaccent(ctx *Context, a []types.Value) (types.Value, error) {
	if len(a) == 1 {
		return types.Text(tsearch.Unaccent(a[0].AsText())), nil
	}
	d, err := ctx.searchObjects().Dictionary(types.OID(a[0].AsInt()))
	if err != nil {
		return types.Null, err
	}
	if d.Template == tsearch.UnaccentTemplate {
		return unaccent(ctx, a[1:])
	}
	if lexemes, known := d.Lexemes(a[1].AsText()); known && len(lexemes) > 0 { // any other dictionary is applied as it is
		return types.Text(lexemes[0]), nil
	}
	return a[1], nil
}

// searchSetFuncs are the set-returning functions of text search and extensions.
func searchSetFuncs() map[string]evalSetFunc {
	m := map[string]evalSetFunc{"ts_parse": parseTokens, "ts_token_type": tokenTypes, "ts_debug": debugTokens, "unnest(tsvector)": unnestVector}
	maps.Copy(m, hstoreSetFuncs())
	for _, name := range []string{"regexp_matches", "regexp_split_to_table"} {
		f := textSetFuncs()[name+"(text,text,text)"]
		m[name+"(citext,citext)"], m[name+"(citext,citext,text)"] = ignoringCase(f, 2), ignoringCase(f, 2)
	}
	return m
}

func checkParser(parser types.Value) error {
	const defaultParser = 3722
	if parser.Kind() == types.KindInt && parser.AsInt() == defaultParser ||
		parser.Kind() == types.KindText && strings.TrimPrefix(parser.AsText(), "pg_catalog.") == "default" {
		return nil
	}
	return types.Errorf("42704", "text search parser \"%s\" does not exist", types.ToText(types.T(types.TextOID), parser))
}

func tokenTypes(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
	var rows []types.Row
	for i, t := range tsearch.TokenTypes {
		rows = append(rows, types.Row{types.Int(int64(i + 1)), types.Text(t[0]), types.Text(t[1])})
	}
	return eachRow(rows), checkParser(a[0])
}

func eachToken(text string, row func(tsearch.Token) types.Row) iter.Seq2[types.Row, error] {
	return func(yield func(types.Row, error) bool) {
		for t := range tsearch.Tokens(text) {
			if !yield(row(t), nil) {
				return
			}
		}
	}
}

func parseTokens(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
	return eachToken(a[1].AsText(), func(t tsearch.Token) types.Row {
		return types.Row{types.Int(int64(t.Type)), types.Text(t.Text)}
	}), checkParser(a[0])
}

func debugTokens(ctx *Context, a []types.Value) (_ iter.Seq2[types.Row, error], err error) {
	config := a[0]
	if len(a) == 1 {
		if config, err = currentConfig(ctx, nil); err != nil {
			return nil, err
		}
	}
	c, err := ctx.searchObjects().Config(types.OID(config.AsInt()))
	return eachToken(a[len(a)-1].AsText(), func(t tsearch.Token) types.Row {
		names := tsearch.TokenTypes[t.Type-1]
		var tried []types.Value
		for _, d := range c.Mapping(t.Type) {
			tried = append(tried, types.Int(int64(d.OID)))
		}
		row := types.Row{types.Text(names[0]), types.Text(names[1]), types.Text(t.Text), types.NewArray(types.RegdictionaryOID, tried), types.Null, types.Null}
		if d, lexemes := c.Lexemes(t); d != nil {
			row[4], row[5] = types.Int(int64(d.OID)), textArray(lexemes)
		}
		return row
	}), err
}
