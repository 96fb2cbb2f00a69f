package sql

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

func TestShortParsesAsTheGrammarDoes(t *testing.T) {
	for _, text := range []string{"PREPARE TRANSACTION 'a'", "COMMIT PREPARED 'a@1'", "SET LOCAL helios.commit = 'a@1;2'; COMMIT"} {
		if parseShort(text) == nil {
			t.Errorf("%s takes the long way", text)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom([]string{"PREPARE TRANSACTION ", "COMMIT PREPARED ", "SET LOCAL helios.commit = "}).Draw(t, "head") +
			"'" + rapid.StringMatching(`[a1@;ä \n\\'-]{0,6}`).Draw(t, "name") +
			rapid.SampledFrom([]string{"'", "'; COMMIT", "", "';", "'\n'b'"}).Draw(t, "tail")
		if got := parseShort(text); got != nil {
			if want, err := parseLong(text); !reflect.DeepEqual(got, want) {
				t.Errorf("%q is %+v, want %+v, %v", text, got, want, err)
			}
		}
	})
}
