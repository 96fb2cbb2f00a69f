package shard

import "testing"

// TestStandaloneOwnsNewUnits requires that a standalone server can write the ranges and zones that
// ALTER TABLE adds without changing the strategy.
func TestStandaloneOwnsNewUnits(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = range, split_at = '10')")
	c.run("INSERT INTO r SELECT generate_series(1, 50)")
	c.run("ALTER TABLE r SET (split_at = '10, 20, 30')")
	c.run("CREATE TABLE g (id int, z text, PRIMARY KEY (id, z)) WITH (strategy = geo, zone_column = z, zones = 'a, b')")
	c.run("ALTER TABLE g SET (zones = 'a, b, c')")
	c.run("INSERT INTO g VALUES (1, 'c')")
	c.expect("SELECT (SELECT count(*) FROM r) + (SELECT count(*) FROM g)", "51")
}
