package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/types"
)

// invertedOptions are PostgreSQL's storage parameters. None has an effect: postings are written in
// the row's transaction.
var invertedOptions = map[string]map[string]bounds{
	"gin":    {"fastupdate": {}, "gin_pending_list_limit": {64, 1<<31 - 1}},
	"gist":   {"fillfactor": {10, 100}, "buffering": {}},
	"spgist": {"fillfactor": {10, 100}},
	"brin":   {"pages_per_range": {1, 131072}, "autosummarize": {}},
	"bloom":  bloomOptions(),
}

func bloomOptions() map[string]bounds {
	options := map[string]bounds{"length": {1, 4096}}
	for i := range indexKeysMax {
		options["col"+itoa(i+1)] = bounds{1, 4095}
	}
	return options
}

func checkInvertedKey(method string, t types.Type, k *sql.IndexKey) error {
	if k.Desc || k.NullsFirst || k.NullsLast {
		return types.Errorf("0A000", "access method %q does not support ASC/DESC options", method)
	}
	class := ""
	if len(k.OpClass) > 0 {
		class = k.OpClass[len(k.OpClass)-1]
	}
	_, err := inverted.Find(method, class, t.OID)
	return err
}

// checkInvertedIndex checks an index of the methods gin, gist, spgist, brin and bloom, and decides
// whether it has postings. A GiST index has them if it serves the operators of a GIN class.
func (a *applier) checkInvertedIndex(s *sql.CreateIndex, table *catalog.Relation, x *catalog.Index, keyTypes []types.Type) error {
	switch {
	case s.Unique:
		return types.Errorf("0A000", "access method %q does not support unique indexes", s.Method)
	case len(s.Include) > 0 && s.Method != "gist" && s.Method != "spgist":
		return types.Errorf("0A000", "access method %q does not support included columns", s.Method)
	case len(s.Keys) > 1 && s.Method == "spgist":
		return types.Errorf("0A000", "access method %q does not support multicolumn indexes", s.Method)
	}
	x.Inverted = s.Method == "gin"
	for i, k := range x.Keys {
		x.Inverted = x.Inverted || inverted.KindOf(x.Method, k.OpClass, keyTypes[i].OID, false) > inverted.Scalar
	}
	if _, err := (&builder{applier: a, rel: table}).invertRanges(x); err != nil {
		return err
	}
	if !x.Inverted {
		a.notice("00000", "index %q exists only in the catalog: queries scan %q, or use its other indexes", x.Name, table.Name)
	} else if s.Method != "gin" {
		a.notice("00000", "index %q is built as gin, which answers the same conditions but does not order by distance", x.Name)
	}
	return checkIndexOptions(s.Options, invertedOptions[s.Method])
}

// invertRanges gives an index terms for its ranges, and reports that it did.
func (b *builder) invertRanges(x *catalog.Index) (bool, error) {
	if x.Ranges || !inverted.IsMethod(x.Method) {
		return false, nil
	}
	for _, k := range x.Keys {
		t, err := b.keyType(k)
		if err != nil {
			return false, err
		}
		if inverted.KindOf(x.Method, k.OpClass, t.OID, true) == inverted.Range {
			x.Inverted, x.Ranges = true, true
		}
	}
	return x.Ranges, nil
}

// invertSparse makes an index over sparse vectors an inverted one. Other indexes stay as they are.
func (a *applier) invertSparse(x *catalog.Index) {
	class := sqlName(x.Keys[0].OpClass)
	if class != nil && vectorClasses[x.Method][class[len(class)-1]] == types.SparsevecOID {
		x.Inverted = true
	}
}
