package migrate

import (
	"encoding/json"
	"regexp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
)

var (
	embeddedQuery = regexp.MustCompile(`"query":("(?:[^"\\]|\\.)*")`)
	assignment    = regexp.MustCompile(`^[^']*?:=`)
)

// lackedBy names the statements and built-in functions in a PL/pgSQL routine that Helios does not
// have. The server would report them only when they run. It finds nothing in a body that cannot be
// parsed without a catalog.
func lackedBy(definition string) (lacked []string) {
	tree, _ := pg.ParsePlPgSqlToJSON(definition)
	for _, m := range embeddedQuery.FindAllStringSubmatch(tree, -1) {
		var text string
		_ = json.Unmarshal([]byte(m[1]), &text) // the pattern matches a JSON string
		stmt, err := sql.ParseOne(text)
		if err != nil {
			stmt, _ = sql.ParseOne("SELECT " + assignment.ReplaceAllString(text, ""))
		}
		sql.Inspect(stmt, func(node any) bool {
			switch n := node.(type) {
			case *sql.Unsupported:
				lacked = append(lacked, n.What)
			case *sql.FuncCall:
				if name := n.Name[len(n.Name)-1]; builtin.Absent("function", name) != nil {
					lacked = append(lacked, name+"()")
				}
			}
			return true
		})
	}
	slices.Sort(lacked)
	return slices.Compact(lacked)
}
