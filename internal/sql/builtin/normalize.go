package builtin

import (
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/types"
)

// normalizeFuncs are those of Unicode's normal forms.
func normalizeFuncs() map[string]evalFunc {
	return map[string]evalFunc{
		"normalize": onTexts(func(s, name string) (types.Value, error) {
			form, err := normalForm(name)
			if err != nil {
				return types.Null, err
			}
			out := unicode15.Normalize(form, s)
			return types.Text(out), checkSize(int64(len(out)))
		}),
		"is_normalized": onTexts(func(s, name string) (types.Value, error) {
			form, err := normalForm(name)
			return types.Bool(err == nil && unicode15.Normalize(form, s) == s), err
		}),
	}
}

func normalForm(name string) (norm.Form, error) {
	switch strings.ToUpper(name) {
	case "NFC":
		return norm.NFC, nil
	case "NFD":
		return norm.NFD, nil
	case "NFKC":
		return norm.NFKC, nil
	case "NFKD":
		return norm.NFKD, nil
	}
	return norm.NFC, types.Errorf("22023", "invalid normalization form: %s", name)
}
