-- A table keeps its rows while its ranges and its placement change. The procedures need a router.
CREATE TABLE visits (day date, id int, page text, PRIMARY KEY (day, id));
CREATE INDEX ON visits (page);
INSERT INTO visits SELECT date '2001-01-01' + g * 7, g, 'page ' || g % 5 FROM generate_series(0, 199) g;
--@ differs: only a router has the procedure
CALL helios.alter_placement('visits', $$strategy = 'range', shard_key = 'day'$$, dry_run => true);
--@ differs: PostgreSQL places nothing
ALTER TABLE visits SET (helios.strategy = 'range', helios.shard_key = 'day', helios.split_at = '2002-01-01, 2003-01-01, 2004-01-01');
SELECT id FROM visits WHERE day BETWEEN '2001-12-20' AND '2002-01-20' ORDER BY day;
SELECT id FROM visits ORDER BY day DESC, id DESC LIMIT 2;
--@ differs: only a router has the procedure
CALL helios.drop_range('visits', '2002-01-01');
--@ differs cluster: the rows went with their range
DELETE FROM visits WHERE day < '2002-01-01';
SELECT count(*), min(day) FROM visits;
SELECT count(*), min(id) FROM visits WHERE page = 'page 1';
--@ differs: only a router has ranges
SELECT count(*) FROM helios.cells WHERE table_name LIKE '%ranges.visits' AND kind = 'range';
--@ differs: only a router has the function
SELECT count(*), sum(bytes) > 0 FROM helios.shard_usage();
INSERT INTO visits VALUES ('2001-01-01', 0, 'again');
SELECT * FROM visits WHERE day < '2002-01-10';
-- At a row a second, the copy is far from done when it is abandoned.
--@ differs: only a router has the procedure
CALL helios.alter_placement('visits', $$strategy = 'hash', shard_key = 'id'$$, wait => false, rows_per_second => 1);
--@ differs: only a router has the procedure
CALL helios.placement_pause('visits');
UPDATE visits SET page = 'changed' WHERE id % 10 = 0;
--@ differs: only a router has the procedure
CALL helios.placement_resume('visits');
--@ differs: only a router has the procedure
CALL helios.placement_abort('visits');
SELECT page, count(*), sum(id) FROM visits GROUP BY page;
-- Ranges expire. Routers drop them by themselves too, which leaves the same rows.
CREATE TABLE readings (day date PRIMARY KEY, value int);
--@ differs: PostgreSQL places nothing
ALTER TABLE readings SET (helios.strategy = 'range', helios.split_at = '2002-01-01, 2003-01-01');
INSERT INTO readings VALUES ('2001-06-01', 1), ('2002-06-01', 2), (current_date, 3);
--@ differs: only a router takes the options
ALTER TABLE readings SET (helios.retention = '5 years');
--@ differs: only a router has the procedure
CALL helios.maintain_ranges('readings');
--@ differs cluster: the rows went with their ranges
DELETE FROM readings WHERE day < '2003-01-01';
SELECT value FROM readings;
