package binder

import (
	"sync"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// queryFunctions are the built-in functions that run a query given as text. They are written in
// PL/pgSQL, so that the query runs in the caller's session like that of any routine.
var queryFunctions = sync.OnceValue(func() map[string][]*catalog.Function {
	param := func(mode byte, name string, oid types.OID) catalog.Parameter {
		return catalog.Parameter{Mode: mode, Name: name, TypeRef: catalog.TypeRef{Type: types.T(oid)}}
	}
	define := func(oid types.OID, source string, inputs ...catalog.Parameter) *catalog.Function {
		fn := builtin.FuncByOID(oid)
		for _, c := range fn.Columns {
			inputs = append(inputs, param(catalog.ModeOut, c.Name, c.Type))
		}
		return &catalog.Function{
			OID: oid, Schema: "pg_catalog", Name: fn.Name, Owner: catalog.SuperuserOID, Language: "plpgsql", Source: source,
			Params: inputs, Result: catalog.TypeRef{Type: types.T(fn.Ret)}, SetOf: fn.SRF, Strict: true, Volatility: 'v',
		}
	}
	query := param(catalog.ModeIn, "query", types.TextOID)
	return map[string][]*catalog.Function{
		"ts_stat": {
			define(3689, "BEGIN RETURN QUERY SELECT * FROM pg_catalog.ts_stat(query, ''); END", query),
			define(3690, statSource, query, param(catalog.ModeIn, "weights", types.TextOID)),
		},
		"ts_rewrite": {define(3685, rewriteSource, param(catalog.ModeIn, "", types.TSQueryOID), query)},
	}
})

const statSource = `BEGIN RETURN QUERY EXECUTE format($q$
	SELECT lexeme, count(*)::int, sum(greatest(cardinality(positions), 1))::int
	FROM (%s
	) q (v), unnest(CASE WHEN $1 = '' THEN v ELSE ts_filter(v, string_to_array($1, NULL)::"char"[]) END)
	GROUP BY lexeme ORDER BY lexeme DESC$q$, rtrim(query, E'; \t\r\n')) USING regexp_replace(weights, '[^a-dA-D]', '', 'g');
END`

const rewriteSource = `DECLARE target tsquery; substitute tsquery; BEGIN
	FOR target, substitute IN EXECUTE query LOOP
		$1 := coalesce(pg_catalog.ts_rewrite($1, target, substitute), $1);
	END LOOP;
	RETURN $1;
END`
