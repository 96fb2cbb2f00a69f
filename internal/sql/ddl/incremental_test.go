package ddl

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
)

// compareIncremental runs after every definition of these tests. The catalog that Apply makes of
// the changed rows, and the edited one, must answer as the one loaded from all rows; and its
// secondary index must find what a scan finds.
func (s *session) compareIncremental(before, edited *catalog.Catalog, rows []catalog.Change) {
	s.t.Helper()
	applied, err := before.Apply(s.cat.Version(), rows)
	if err != nil {
		s.t.Fatal(err)
	}
	want, _ := s.cat.Rows() // reload has checked them
	if got, err := applied.Rows(); err != nil || !reflect.DeepEqual(got, want) {
		s.t.Fatalf("Apply gives other rows than Load: %v", err)
	}
	for name, cat := range map[string]*catalog.Catalog{"applied": applied, "edited": edited} {
		if got, want := searchable(cat), searchable(s.cat); got != want {
			s.t.Fatalf("the %s catalog answers\n%s\nthe loaded one\n%s", name, got, want)
		}
	}
	for _, d := range s.cat.Databases() {
		cat := s.cat.In(d.OID)
		for r := range cat.Relations() {
			name := sql.Name{r.Schema, r.Name}
			for other := range cat.Relations() {
				for _, e := range depend.New(binder.Env{Catalog: cat}).Edges(depend.OfRelation(other)) {
					if e.To == depend.OfRelation(r) && !slices.Contains(depend.New(binder.Env{Catalog: cat}).Dependents(e.To), e) {
						s.t.Fatalf("%s refers to %s, but the index does not say so", other.Name, name)
					}
				}
			}
		}
	}
}

// searchable prints what a catalog answers by name and by its secondary index.
func searchable(whole *catalog.Catalog) string {
	var out strings.Builder
	names := func(list []*catalog.Relation) (names []string) {
		for _, r := range list {
			names = append(names, r.Name)
		}
		return names
	}
	fmt.Fprintln(&out, whole.PlanVersion(), names(whole.VectorIndexed()))
	for _, d := range whole.Databases() {
		cat := whole.In(d.OID)
		fmt.Fprintln(&out, d.Name, len(cat.Schemas()), len(cat.Extensions()))
		for r := range cat.Relations() {
			byName, _ := cat.Relation(r.Schema, r.Name)
			shared, highest := cat.ColocationGroups(r)
			fmt.Fprintln(&out, r.Name, byName == r, shared, highest, names(cat.Mentioning(sql.Name{r.Schema, r.Name})), names(cat.OwnedSequences(r.OID)))
		}
	}
	return out.String()
}
