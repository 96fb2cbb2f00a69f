package importer

import (
	"encoding/csv"
	"fmt"
	"math/big"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
)

var plainNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?$`)

// readsBack reports whether a stored value says what a field said: in the same text, or as the same plain number.
func readsBack(field, stored string) bool {
	a, _ := new(big.Rat).SetString(field)
	b, isNumber := new(big.Rat).SetString(stored)
	midnight := strings.TrimSuffix(stored, " 00:00:00") == field
	return stored == field || midnight || plainNumber.MatchString(field) && isNumber && a.Cmp(b) == 0
}

// TestAwkwardValuesComeLate generates files whose columns look plain for longer than a sample, and then have a
// value that the plain type would change. Each import is exact, or names the line and the column.
func TestAwkwardValuesComeLate(t *testing.T) {
	plain := []string{"17", "2.5", "2024-03-14", "true", "word", "[0.5, 0.25]"}
	awkward := []string{
		"02134", "+4930123", "12E3", "9223372036854775808", "1234567890123456789", "0.12345678901234567890123", "16777217", "-0.5", "1e400", "0x1F", "1_000",
		"2024-03-14 10:11:12", "2024-03-14 10:11:12.123456789", "2024-02-30", "maybe", "[9007199254740993, 1]", "[1, 2, 3]", "{a}",
	}
	const columns = 8
	seed := uint64(sample.Number(t))
	rng := rand.New(rand.NewPCG(seed, 0))
	for file := range 3 {
		rows := make([][]string, 1+sampleRows+20)
		for i := range rows {
			rows[i] = []string{fmt.Sprint(i)}
		}
		rows[0][0] = "id"
		late := make([]int, columns)
		for c := range late {
			usual := plain[rng.IntN(len(plain))]
			for i := range rows {
				rows[i] = append(rows[i], usual)
			}
			late[c] = sampleRows + 1 + rng.IntN(20)
			rows[0][c+1], rows[late[c]][c+1] = fmt.Sprint("c", c), awkward[rng.IntN(len(awkward))]
		}
		var text strings.Builder
		must(0, csv.NewWriter(&text).WriteAll(rows))
		table := fmt.Sprint("late", file)
		if got := run(t, Options{Table: table, Create: true, NoResume: true}, write(t, "late.csv", text.String())); !strings.Contains(got, "Loaded:") {
			if !regexp.MustCompile(`line 100\d\d, column "c\d"`).MatchString(got) {
				t.Errorf("seed %d, file %d: %s", seed, file, got)
			}
			continue
		}
		for c, at := range late {
			for _, row := range []int{1, at} {
				stored := query(t, fmt.Sprintf("SELECT c%d::text FROM %s WHERE id = %d", c, table, row))
				if field := rows[row][c+1]; !readsBack(field, stored) && !readsBack(strings.ReplaceAll(field, ", ", ","), stored) {
					t.Errorf("seed %d: %q reads back as %q, in a column with %q and %q", seed, field, stored, rows[1][c+1], rows[at][c+1])
				}
			}
		}
	}
}

// TestMalformedRowCreatesNoTable: an import that is bound to fail does so before it changes anything.
func TestMalformedRowCreatesNoTable(t *testing.T) {
	o, file := Options{Table: "malformed", Create: true}, write(t, "a.jsonl", "{\"id\":3}\n{\"id\":1,\"ID\":2}\n")
	expect(t, run(t, o, file), `line 2, column "ID": the object has this key twice; correct the row`)
	expect(t, query(t, "SELECT to_regclass('malformed') IS NULL"), "t")
	o.Rejects = file + ".rejects"
	expect(t, run(t, o, file), "Loaded:1 Rejected:1")
}
