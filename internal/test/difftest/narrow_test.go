package difftest

import "testing"

// TestIndexesNarrow holds that indexes of trees, places, exclusion constraints and sort keys spare
// statements the table's 2,000 rows.
func TestIndexesNarrow(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	cluster := &side{name: "cluster", url: startCluster(t)}
	cluster.open(t, "shop", "")
	defer cluster.close(t, "shop")
	r := &workRun{t: t, read: map[*side]int{}}
	for _, text := range []string{
		"CREATE EXTENSION ltree", "CREATE EXTENSION earthdistance CASCADE",
		"CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
		`CREATE TABLE item (id int PRIMARY KEY, path ltree, lat float8, room int, days int4range, kind text COLLATE "en-x-icu",
			name varchar(40) COLLATE "en-x-icu", email text COLLATE folded UNIQUE, EXCLUDE USING gist (room WITH =, days WITH &&))`,
		"CREATE INDEX ON item USING gist (path)", "CREATE INDEX ON item USING gist (ll_to_earth(lat, 0))",
		"CREATE INDEX ON item (name)", "CREATE INDEX ON item (kind, name)", "CREATE INDEX ON item (lower(name))",
		`INSERT INTO item SELECT i, (i / 10 || '.' || i)::ltree, i / 25.0, i / 10, int4range(i, i + 1), i % 2, md5(i::text), 'U' || i
			FROM generate_series(1, 2000) i`,
		"ANALYZE item",
	} {
		r.must(cluster, text)
	}
	r.rowsRead(cluster)
	for _, text := range []string{
		"SELECT count(*) FROM item WHERE path <@ '17'",
		"SELECT count(*) FROM item WHERE path @> '17.171.x'",
		"SELECT count(*) FROM item WHERE earth_box(ll_to_earth(40, 0), 10000) @> ll_to_earth(lat, 0)",
		"INSERT INTO item (id, room, days) VALUES (0, 17, '[1,5)')",
		"INSERT INTO item (id, room, days) SELECT -i, 18, int4range(i, i + 1) FROM generate_series(1, 30) i",
		"SELECT id FROM item WHERE name > 'B' ORDER BY name LIMIT 5",
		"SELECT id FROM item WHERE name = md5('7')",
		"SELECT id FROM item WHERE lower(name) = md5('7')",
		"SELECT max(name) FROM item",
		"SELECT id FROM item WHERE kind = '1' ORDER BY name LIMIT 5",
		"SELECT id FROM item WHERE kind IS NOT NULL ORDER BY kind, name LIMIT 5",
		"SELECT id FROM item WHERE email = 'u7'",
	} {
		r.must(cluster, text)
		if n := r.rowsRead(cluster); n > 300 {
			t.Errorf("%s read %d rows", text, n)
		}
	}
}
