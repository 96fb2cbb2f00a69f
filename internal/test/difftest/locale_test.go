package difftest

import (
	"strings"
	"testing"
)

// TestLocales holds answers of PostgreSQL 15 that need locales of the C library, which its server may lack, and
// that new indexes serve the rules of a locale.
func TestLocales(t *testing.T) {
	for name, start := range map[string]func(*testing.T) string{"shard": startShard, "cluster": startCluster} {
		t.Run(name, func(t *testing.T) {
			d := databaseAt(t, start(t))
			d.query(t, `CREATE EXTENSION pg_trgm; CREATE EXTENSION citext;
				CREATE TABLE town (id int PRIMARY KEY, name text COLLATE "tr_TR", mail citext COLLATE "tr-x-icu");
				CREATE INDEX ON town (lower(name)); CREATE INDEX ON town (mail);
				CREATE INDEX trigrams ON town USING gin (name gin_trgm_ops);
				INSERT INTO town VALUES (1, 'ISPARTA ißa o''i', 'I'), (2, 'isparta', 'İx')`)
			const dollars, indexed = "SET lc_monetary = 'en_US.UTF-8'; ", "SET enable_seqscan = off; "
			for query, want := range map[string]string{
				dollars + "SHOW lc_monetary":                                          "en_US.UTF-8",
				dollars + "SELECT to_char(-1234.5, 'L9G999D99S'), to_char(12, '99L')": "$1,234.50-| 12$",
				dollars + "SELECT to_number('$1,234.5', 'L9G999D9')":                  "1234.5",
				dollars + "SELECT max(to_char(id, 'FML9')) FROM town":                 "$2",
				"SELECT max(to_char(id, 'FML9')) FROM town":                           " 2",
				"SELECT lower(name), upper(name) FROM town WHERE id = 1":              "ısparta ißa o'i|ISPARTA İßA O'İ",
				`SELECT upper('ή' COLLATE "el-x-icu")`:                                "Η\u0301", // as ICU 72 spells it
				"SELECT initcap(name) FROM town WHERE id = 1":                         "Isparta İßa O'İ",
				indexed + "SELECT id FROM town WHERE name ILIKE 'ısparta%'":           "1",
				indexed + "SELECT id FROM town WHERE name ILIKE 'İSPARTA%'":           "2",
			} {
				if got := strings.Join(d.query(t, query), "\n"); got != want {
					t.Errorf("%s: got %q, want %q", query, got, want)
				}
			}
			if name == "cluster" { // its plans do not show the shards' indexes
				return
			}
			for clause, index := range map[string]string{
				"WHERE name ILIKE 'ısparta%'":   "trigrams",
				"WHERE lower(name) = 'ısparta'": "town_lower_idx",
				"ORDER BY lower(name) LIMIT 1":  "helios_sorted_",
				"ORDER BY mail LIMIT 1":         "helios_sorted_",
			} {
				if got := strings.Join(d.query(t, indexed+"EXPLAIN SELECT id FROM town "+clause), "\n"); !strings.Contains(got, index) {
					t.Errorf("%s does not use %s:\n%s", clause, index, got)
				}
			}
		})
	}
}
