package ddl

import (
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// statisticsTarget is how many common values and how many parts of the others are kept of a
// column: PostgreSQL's default.
const statisticsTarget = 100

// Analyzed are the tables that ANALYZE looks at: those it names, or all that the user owns.
// Who does not own a table is told that it is left out, as in PostgreSQL. 42P01 for a name
// that is not there, 42703 for such a column.
func Analyzed(cat *catalog.Catalog, x *sql.Analyze, user string, path []string, notice func(*types.Error)) ([]*catalog.Relation, error) {
	role, ok := cat.Role(user)
	if !ok {
		return nil, types.Errorf("28000", "role \"%s\" does not exist", user)
	}
	mine := func(rel *catalog.Relation) bool {
		return cat.Acts(role.OID, rel.Owner) || cat.Acts(role.OID, cat.Database().Owner)
	}
	verb := "analyze"
	if x.Vacuum {
		verb = "vacuum"
	}
	warn := func(format string, args ...any) {
		e := types.Errorf("01000", format, args...)
		e.Severity = "WARNING"
		notice(e)
	}
	var out []*catalog.Relation
	if len(x.Tables) == 0 {
		for rel := range cat.Relations() {
			if rel.Kind == catalog.KindTable && !rel.Local() && mine(rel) {
				out = append(out, rel)
			}
		}
		return out, nil
	}
	for i, name := range x.Tables {
		rel, err := cat.ResolveVisible(path, name)
		if err != nil {
			return nil, err
		}
		switch {
		case rel.Kind != catalog.KindTable:
			warn("skipping \"%s\" --- cannot %s non-tables or special system tables", rel.Name, verb)
		case !mine(rel):
			warn("skipping \"%s\" --- only table or database owner can %s it", rel.Name, verb)
		case rel.Local(): // of code or of the session: there is nothing to sample
		default:
			for _, column := range x.Columns(i) {
				if c, ok := rel.Column(column); !ok || c.Hidden {
					return nil, types.Errorf("42703", "column \"%s\" of relation \"%s\" does not exist", column, rel.Name)
				}
			}
			out = append(out, rel)
		}
	}
	return out, nil
}

// Erases reports whether a statement is VACUUM FULL.
func Erases(x *sql.Analyze) bool {
	return x.Vacuum && slices.ContainsFunc(x.Options, func(o sql.Option) bool {
		return o.Name == "full" && (o.Value == nil || slices.Contains([]string{"true", "on", "1"}, strings.ToLower(*o.Value)))
	})
}

// Erased is Analyzed for VACUUM FULL, which needs only the tables' OIDs.
func Erased(cat *catalog.Catalog, x *sql.Analyze, user string, path []string, notice func(*types.Error)) (oids []types.OID, _ error) {
	tables, err := Analyzed(cat, x, user, path, notice)
	for _, rel := range tables {
		oids = append(oids, rel.OID)
	}
	return oids, err
}

// StatisticsOf makes the statistics of a table out of samples of all shards. Columns that the
// statement does not name keep what was known of them.
func StatisticsOf(cat *catalog.Catalog, x *sql.Analyze, rel *catalog.Relation, samples []*catalog.Sample, auto bool) *catalog.Statistics {
	s := catalog.NewStatistics(rel, samples, statisticsTarget)
	s.Analyzed, s.Auto = types.FromTime(time.Now()).AsInt(), auto
	old := cat.Statistics(rel.OID)
	if old != nil {
		s.Tried = old.Tried
	}
	for i := range x.Tables {
		named := x.Columns(i)
		if len(named) == 0 || old == nil || x.Tables[i][len(x.Tables[i])-1] != rel.Name {
			continue
		}
		s.Columns = slices.DeleteFunc(s.Columns, func(c *catalog.ColumnStatistics) bool {
			return !slices.Contains(named, rel.Columns[c.Column-1].Name)
		})
		for _, c := range old.Columns {
			if !slices.Contains(named, rel.Columns[c.Column-1].Name) {
				s.Columns = append(s.Columns, c)
			}
		}
		slices.SortFunc(s.Columns, func(a, b *catalog.ColumnStatistics) int { return int(a.Column) - int(b.Column) })
	}
	if cat.Zoned(rel) { // statistics are stored on every shard
		s.DropValues()
	}
	return s
}
