package depend_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

const shop = `CREATE TYPE extent AS (width int, height int);
	CREATE TABLE photo (id serial PRIMARY KEY, w int, h int CHECK (h > 0));
	CREATE INDEX by_width ON photo (((ROW(w, h)::extent).width));
	CREATE TABLE likes (photo int REFERENCES photo);
	CREATE VIEW wide AS SELECT id FROM photo WHERE w > 100;
	CREATE VIEW widest AS TABLE wide;
	CREATE FUNCTION width_of(wanted int) RETURNS int BEGIN ATOMIC SELECT w FROM photo WHERE id = wanted; END`

var path = []string{"public"}

func relation(t *testing.T, cat *catalog.Catalog, name string) *catalog.Relation {
	r, ok := cat.Relation("public", name)
	if !ok {
		t.Fatalf("%s is missing", name)
	}
	return r
}

func TestClosure(t *testing.T) {
	env := plantest.Env(t, shop)
	photo := relation(t, env.Catalog, "photo")
	for target, want := range map[depend.Object]string{
		depend.OfRelation(relation(t, env.Catalog, "extent")): "index by_width",
		depend.OfRelation(photo):                              "constraint likes_photo_fkey on table likes; view wide; view widest; function width_of(integer)",
		depend.ColumnOf(photo.OID, 2):                         "view wide; view widest; function width_of(integer)",
		depend.ColumnOf(photo.OID, 3):                         "", // its check and its index go silently
	} {
		var got []string
		closure := depend.New(env).Closure([]depend.Object{target})
		for _, e := range closure.Cascades {
			got = append(got, depend.Describe(env.Catalog, path, e.From))
			if slices.Index(closure.Objects, e.From) > slices.Index(closure.Objects, e.To) {
				t.Errorf("%s is removed after what it needs", got[len(got)-1])
			}
		}
		if got := strings.Join(got, "; "); got != want {
			t.Errorf("%s cascades to %q, want %q", depend.Describe(env.Catalog, path, target), got, want)
		}
	}
}

func TestFollowSpellsOutWhatWouldBeCaptured(t *testing.T) {
	for name, want := range map[string]string{
		"width":  "SELECT width FROM public.photo WHERE id = wanted",
		"wanted": "SELECT photo.wanted FROM public.photo WHERE photo.id = width_of.wanted",
	} {
		env := plantest.Env(t, shop)
		photo, edit := relation(t, env.Catalog, "photo"), catalog.NewEdit(env.Catalog)
		users := depend.New(env).ColumnUsers(depend.ColumnChange{Renamed: "w"}, photo)
		next := photo.Clone()
		next.Columns[1].Name = name
		if err := edit.ReplaceRelation(next); err != nil {
			t.Fatal(err)
		}
		revisions, err := users.Follow(edit)
		if err != nil || len(revisions) != 3 {
			t.Fatalf("Follow rewrites %d texts, want those of the index, a view and the function: %v", len(revisions), err)
		}
		if got := edit.Catalog().FunctionsNamed("width_of")[0].Source; got != want {
			t.Errorf("the body is %q, want %q", got, want)
		}
	}
}

// TestInvalidTexts drops a type as earlier releases did, without its users.
func TestInvalidTexts(t *testing.T) {
	env := plantest.Env(t, shop)
	edit := catalog.NewEdit(env.Catalog)
	edit.DropRelation(relation(t, env.Catalog, "extent").OID)
	fault, broken := depend.New(env).Broken(edit, path)
	if got := depend.Describe(edit.Catalog(), path, fault.Owner); !broken || got != "index by_width" {
		t.Errorf("the edit breaks %s, want the index", got)
	}

	env.Catalog = edit.Finish(9)
	g, photo := depend.New(env), relation(t, env.Catalog, "photo")
	if faults := g.Faults(g.Definitions()...); len(faults) != 1 || faults[0].Owner != fault.Owner || types.CodeOf(faults[0].Err) != "42704" {
		t.Errorf("the faults are %+v, want that of the index", faults)
	}
	if !g.Closure([]depend.Object{depend.ColumnOf(photo.OID, 3)}).Has(fault.Owner) {
		t.Error("the invalid index would outlive its column")
	}
	edit = catalog.NewEdit(env.Catalog)
	next := photo.Clone()
	next.Columns = append(next.Columns, catalog.Column{Num: 4, Name: "added", Type: types.T(types.Int4OID)})
	if err := edit.ReplaceRelation(next); err != nil {
		t.Fatal(err)
	}
	if fault, broken := g.Broken(edit, path); broken {
		t.Errorf("a new column is blamed for %v", fault.Err)
	}
}
