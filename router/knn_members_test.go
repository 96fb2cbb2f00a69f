package router_test

import "testing"

// TestSearchByListMembers holds that an order serves a subquery over the members of a list, and misses no row.
func TestSearchByListMembers(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, m jsonb, tags text[], e vector(3)); SET helios.recall_target = 0.9999")
	c.must(`INSERT INTO v SELECT g, jsonb_build_object('acl', jsonb_build_array(jsonb_build_object('team', g % 100)),
			'names', jsonb_build_array('n' || g % 100, g % 100, g % 100 = 9, NULL, ARRAY[g % 50], jsonb_build_object('k', g % 100))),
		ARRAY['n' || g % 100, 'all'], ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector FROM generate_series(1, 4000) g; ANALYZE`)
	const names = "EXISTS (SELECT 1 FROM jsonb_array_elements_text(m -> 'names') x WHERE "
	served := []string{
		names + "x IN ('n7', 'n8'))", names + "x = 'true')", names + "x = '77')", "id % 3 > 0 AND " + names + "x = 'n7' AND id > 9)",
		"'n7' IN (SELECT * FROM jsonb_array_elements_text(m -> 'names'))",
		"EXISTS (SELECT FROM jsonb_array_elements(m -> 'acl') x WHERE x ->> 'team' = '7')",
		"EXISTS (SELECT FROM unnest(tags) x WHERE x = ANY ('{n7,n8}'))",
	}
	others := []string{
		names + "x = '[7]')", names + `x = '{"k": 7}')`, names + "x = 'n7' OR id < 50)", names + "x = 'n' || id % 7)",
		"NOT " + names + "x = 'n7')",
		"'n7' <> ALL (SELECT * FROM jsonb_array_elements_text(m -> 'names') x WHERE x = 'n7')",
		"0 IN (SELECT count(*) FROM jsonb_array_elements_text(m -> 'names') x WHERE x = 'n7')",
		"EXISTS (SELECT FROM jsonb_array_elements_text(m -> 'names') WITH ORDINALITY x (name, n) WHERE n = 2 AND name LIKE '7%')",
		"EXISTS (SELECT FROM unnest(tags) a WHERE " + names + "x = a AND a = 'n7'))",
	}
	search := func(filter string) string {
		return "SELECT id FROM v WHERE " + filter + " ORDER BY e <-> '[300,200,100]', id LIMIT 8"
	}
	check := func(subject string) {
		for _, filter := range served {
			awaitPlan(t, c, search(filter), subject+`: in the order of .* codes=\d\d `)
			awaitWorkBelow(t, c, search(filter), 100)
		}
		for _, filter := range append(served, others...) {
			expectExact(t, c, search(filter))
		}
	}
	check("Column e")
	c.must("CREATE INDEX nearest ON v USING hnsw (e vector_l2_ops)")
	check("Vector Index nearest")
}

// TestListMembersBehindPolicy holds that a search's subquery does not see a row for which a policy is NULL.
func TestListMembersBehindPolicy(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, shown bool, m jsonb, e vector(2)); CREATE ROLE reader; GRANT SELECT ON v TO reader")
	c.must(`INSERT INTO v VALUES (1, NULL, '["secret"]', '[0,0]'), (2, true, '[1]', '[1,1]')`)
	c.must("ALTER TABLE v ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON v USING (shown); SET ROLE reader")
	got := c.must("SELECT id FROM v WHERE EXISTS (SELECT FROM jsonb_array_elements_text(m) x WHERE x::int = 1) ORDER BY e <-> '[0,0]' LIMIT 1")
	if got != "2\n" {
		t.Errorf("got %s, want 2", got)
	}
}

// TestListMembersOutliveRow has a search's subquery remember its result for a list, and reuse that for another row.
func TestListMembersOutliveRow(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, a text, tags text[], b text, e vector(2))")
	c.must(`INSERT INTO v SELECT g, repeat('z', g % 40), '{aa}', repeat('z', 40 - g % 40), ARRAY[g, 0]::vector
		FROM generate_series(1, 50) g`)
	for _, filter := range []string{
		"(SELECT x FROM unnest(tags) x LIMIT 1) = 'aa'",
		"ARRAY(SELECT x FROM unnest(tags) x) = '{aa}'",
		"'aa' LIKE ANY (SELECT x FROM unnest(tags) x)",
	} {
		if got := c.must("SELECT count(*) FROM (SELECT FROM v WHERE " + filter + " ORDER BY e <-> '[0,0]' LIMIT 99) s"); got != "50\n" {
			t.Errorf("%s passes %s rows of 50", filter, got)
		}
	}
}
