//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// marker is in every value of the rows of zone eu.
const marker = "resident"

// zonedWork does to a table that is placed by zone all that writes to a disk. M stands for the marker,
// which is put together on the server, so that no definition and no log of a statement has it.
const zonedWork = `
CREATE EXTENSION vector;
CREATE TABLE people (id text PRIMARY KEY, country text, email text UNIQUE, turn text UNIQUE DEFERRABLE, city text, notes jsonb, e vector(2)) ZONED;
CREATE TABLE visits (country text, person text REFERENCES people ON UPDATE CASCADE ON DELETE CASCADE, day int) ZONED;
CREATE TABLE parted (id text, country text, day int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day) ZONED;
CREATE TABLE parted_all PARTITION OF parted DEFAULT;
INSERT INTO people SELECT M || i, 'de', M || i || '@example.de', M || i, M || i % 3, jsonb_build_object(M, M), ARRAY[i, 1]::vector FROM generate_series(1, 2000) i;
INSERT INTO people (id, country, email) SELECT 'visitor' || i, 'us', 'visitor' || i FROM generate_series(1, 50) i;
INSERT INTO visits SELECT country, id, 1 FROM people;
INSERT INTO parted SELECT id, country, 1 FROM people;
COPY people (id, country, email) FROM STDIN;
resident-copied	de	resident-copied
\.
CREATE INDEX ON people (city); CREATE INDEX ON people USING gin (notes); CREATE INDEX ON people USING hnsw (e vector_l2_ops);
CREATE UNIQUE INDEX ON people (upper(email));
CREATE UNIQUE INDEX CONCURRENTLY ON people (id, city);
ANALYZE;
INSERT INTO people (id, country, email) VALUES (M, 'de', M || '1@example.de') ON CONFLICT (email) DO UPDATE SET city = M;
INSERT INTO people (id, country, email) VALUES (M || 2, 'de', M) ON CONFLICT (id) DO NOTHING;
MERGE INTO people USING (SELECT M || 3 AS id) s ON people.id = s.id WHEN MATCHED THEN UPDATE SET email = M || 'merged';
UPDATE people SET id = id || 'x', turn = turn || 'x' WHERE id LIKE M || '1_';
DELETE FROM people WHERE email = M || '5@example.de';
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT count(*) FROM people WHERE city = M || 1;
SELECT id FROM people WHERE email = M || '6@example.de' FOR UPDATE;
UPDATE people SET city = 'Austin' WHERE id = 'visitor1';
UPDATE people SET city = M WHERE id = M || 7;
INSERT INTO visits VALUES ('de', M || 8, 2);
PREPARE TRANSACTION 'held';
COMMIT PREPARED 'held';
SET work_mem = '64kB';
SELECT count(*) FROM (SELECT DISTINCT p.email, v.person FROM people p JOIN visits v ON p.turn = v.person ORDER BY 1) x;
REINDEX TABLE people;
ALTER TABLE people ALTER email TYPE varchar(99) USING email || '';
ALTER TABLE visits ADD PRIMARY KEY (person, day);
CALL helios.alter_placement('parted_all', $$strategy = 'geo', zone_column = 'country', zones = 'us = us; eu = de, fr'$$);
CALL helios.create_branch('draft');
SELECT count(*) FROM helios.repair();
`

// TestZoneKeepsItsValues searches the files of the other zone's shard, of the observer and of the router.
func TestZoneKeepsItsValues(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), port: freePorts(t, 60), env: []string{"HELIOS_SHARDS=2"}}
	file := fmt.Sprintf("cluster: helios\nlisten: 127.0.0.1:%d\nobservers: [127.0.0.1:%d]\nstrict_zones: true\nshards:\n", c.port+9, c.port)
	for i, zone := range []string{"eu", "us"} {
		file += fmt.Sprintf("  - id: %d\n    zone: %s\n    nodes:\n", i+1, zone)
		for j, letter := range []string{"a", "b"} {
			port := c.port + 10*(i+1) + 5*j
			file += fmt.Sprintf("      - {id: s%d%s, sql: \"127.0.0.1:%d\", native: \"127.0.0.1:%d\"}\n", i+1, letter, port, port+1)
		}
	}
	if err := os.WriteFile(filepath.Join(c.dir, "cluster.yaml"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	c.up()
	const zoned = "WITH (helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu = de; us = us')"
	work := strings.NewReplacer("ZONED", zoned, " M ", " reverse('tnediser') ", "(M", "(reverse('tnediser')", " M,", " reverse('tnediser'),",
		" M)", " reverse('tnediser'))", " M;", " reverse('tnediser');").Replace(zonedWork)
	psql(t, c.url, work, "-v", "ON_ERROR_STOP=1")

	refused := psql(t, c.url, "CREATE TABLE far (country text) "+strings.Replace(zoned, "us = us", "asia = jp", 1)+"; INSERT INTO far VALUES ('jp')", "-v", "VERBOSITY=verbose")
	if !strings.Contains(refused, "23514") {
		t.Errorf("a row of a zone without a shard: %s", refused)
	}
	c.env = append(c.env, "HELIOS_ZONE=eu")
	c.do("add", "3")
	c.reshardTo("3")
	awaitSound(t, c.url)

	for name, want := range map[string]bool{"s1a": true, "s3b": true, "s2a": false, "s2b": false, "s2a.log": false, "observer": false, "router.log": false} {
		if found := filesWith(t, filepath.Join(c.dir, name), marker); len(found) > 0 != want {
			t.Errorf("%s: the marker is in %q", name, found)
		}
	}
}

// filesWith returns the files below root that contain a text in any case, each with the text's context.
func filesWith(t *testing.T, root, text string) (found []string) {
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if at := max(bytes.Index(content, []byte(text)), bytes.Index(content, []byte(strings.ToUpper(text)))); at >= 0 {
			found = append(found, path+": "+string(content[max(0, at-60):min(len(content), at+60)]))
		}
		if os.IsNotExist(err) { // the node has just removed it
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
