-- A stored expression has one value for a row, whichever session reads or writes it.

SET TimeZone = 'Asia/Tokyo';
SET DateStyle = 'ISO, DMY';
SET IntervalStyle = 'sql_standard';
CREATE DOMAIN early AS timestamptz DEFAULT '2026-01-01 09:00' CHECK (VALUE <= '2026-01-01 09:00');
CREATE TABLE bid (
  id int PRIMARY KEY, at timestamptz DEFAULT '2026-06-01 00:00' CHECK (at <= '2026-06-01 00:00'), opened early,
  day date DEFAULT '01/02/2026', span interval DEFAULT '-1 2:03', stay tstzrange DEFAULT '[2026-01-01,2026-01-02)',
  marks timestamptz[] DEFAULT '{2026-01-01}', bell timetz DEFAULT '10:00',
  late bool GENERATED ALWAYS AS (at >= '2026-05-31 23:00') STORED);
CREATE UNIQUE INDEX ON bid (day) WHERE at < '2026-05-31 23:00';
CREATE VIEW last_hour AS SELECT id FROM bid WHERE at >= '2026-05-31 23:00';
CREATE MATERIALIZED VIEW kept AS SELECT id FROM bid WHERE at BETWEEN '2026-05-31 23:00' AND timestamptz '2026-06-01';
CREATE FUNCTION deadline(t timestamptz DEFAULT '2026-06-01') RETURNS bool RETURN t = '2026-06-01';
CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'at the bell'; END $$;
CREATE TRIGGER bell BEFORE INSERT ON bid FOR EACH ROW WHEN (NEW.at = '2026-05-05') EXECUTE FUNCTION shout();
CREATE ROLE stored_bidder;
DO $$ BEGIN EXECUTE format('GRANT USAGE, CREATE ON SCHEMA %I TO stored_bidder', current_schema); END $$;
GRANT SELECT ON bid TO stored_bidder;
ALTER TABLE bid ENABLE ROW LEVEL SECURITY;
CREATE POLICY sealed ON bid USING (at < '2026-05-31 23:00');
INSERT INTO bid (id, at) VALUES (1, '2026-05-31 23:30');
ALTER TABLE bid ADD seen timestamptz DEFAULT '2026-03-01';
CREATE TABLE era (at timestamptz) PARTITION BY RANGE (at);
CREATE TABLE era_1 PARTITION OF era FOR VALUES FROM ('01/02/2026') TO ('01/03/2026');
CREATE TABLE moment (id int PRIMARY KEY, at timestamptz DEFAULT 'now');
CREATE TABLE retyped (id int PRIMARY KEY, at timestamp CHECK (at >= '2026-01-01'));
INSERT INTO retyped VALUES (1, '2026-01-01');
ALTER TABLE retyped ALTER at TYPE timestamptz;
INSERT INTO retyped VALUES (2, '2026-01-01');
INSERT INTO retyped VALUES (3, '2025-12-31 23:59');

SET TimeZone = 'America/Los_Angeles';
RESET DateStyle;
RESET IntervalStyle;
INSERT INTO bid (id) VALUES (2);
INSERT INTO bid (id, at) VALUES (3, '2026-05-31 15:01+00');
INSERT INTO bid (id, opened) VALUES (3, '2026-01-01 00:01+00');
INSERT INTO bid (id, at) VALUES (3, '2026-05-04 15:00+00');
INSERT INTO bid (id, at) VALUES (3, '2026-05-31 13:59+00');
INSERT INTO bid (id, at) VALUES (4, '2026-05-31 13:58+00');
SELECT * FROM bid ORDER BY id;
SELECT * FROM last_hour ORDER BY id;
REFRESH MATERIALIZED VIEW kept;
SELECT * FROM kept ORDER BY id;
SELECT deadline(), deadline('2026-05-31 15:00+00'), deadline('2026-06-01');
INSERT INTO era VALUES ('2026-01-31 15:00+00');
INSERT INTO era VALUES ('2026-01-31 14:59+00');
INSERT INTO moment (id) VALUES (1);
INSERT INTO moment (id) VALUES (2) RETURNING at < now();
SELECT count(DISTINCT at) FROM moment;
SET ROLE stored_bidder;
SELECT id FROM bid;
RESET ROLE;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'bid'::regclass AND contype = 'c';

-- Casts that depend on settings are not immutable.
CREATE TABLE visit (id int PRIMARY KEY, at timestamptz, local timestamp, span interval, note text, rel regclass, raw bytea, x float8);
CREATE INDEX ON visit ((at::date));
CREATE INDEX ON visit ((at::time));
CREATE INDEX ON visit ((local::timestamptz));
CREATE INDEX ON visit ((span::text));
CREATE INDEX ON visit ((note::interval));
CREATE INDEX ON visit ((rel::text));
CREATE INDEX ON visit ((ARRAY[at]::date[]));
CREATE INDEX ON visit ((ROW(at, id)::text));
CREATE INDEX ON visit (id) WHERE at::date > '2020-01-01';
ALTER TABLE visit ADD day date GENERATED ALWAYS AS (at::date) STORED;
CREATE TABLE by_day (at timestamptz) PARTITION BY LIST ((at::date));
CREATE INDEX ON visit (((at AT TIME ZONE 'Asia/Tokyo')::date));

-- Entries are computed under the standard settings, so a session with others reads the table.
CREATE FUNCTION day_of(t timestamptz) RETURNS date IMMUTABLE LANGUAGE sql AS 'SELECT t::date';
CREATE INDEX ON visit (day_of(at));
CREATE INDEX ON visit ((raw::text));
CREATE INDEX ON visit (exp(x));
SET bytea_output = 'escape';
INSERT INTO visit (id, at, raw, x) SELECT i, '2020-01-01 00:30'::timestamptz + i * interval '1 hour', i::text::bytea, i / 100.0 FROM generate_series(0, 499) i;
SET enable_seqscan = off;
SELECT count(*) FROM visit WHERE day_of(at) = '2020-01-05';
SELECT id FROM visit WHERE raw::text = '17';
SELECT id FROM visit WHERE exp(x) = exp(2::float8);
RESET enable_seqscan;
CREATE TABLE printed (id int PRIMARY KEY, raw bytea, shown text GENERATED ALWAYS AS (raw::text) STORED);
INSERT INTO printed VALUES (1, 'a'), (2, 'b');
UPDATE printed SET raw = 'c' WHERE id = 2;
INSERT INTO printed VALUES (1, 'd') ON CONFLICT (id) DO UPDATE SET raw = excluded.raw;
--@ differs: a generated column does not follow its writer's settings
SELECT shown FROM printed ORDER BY id;
RESET bytea_output;
SET extra_float_digits = 0;
SELECT (x + 0.2)::text, concat(x + 0.2) FROM visit WHERE id = 10;
RESET extra_float_digits;
SELECT (x + 0.2)::text, concat(x + 0.2) FROM visit WHERE id = 10;
--@ differs: the last digits of a rank depend on the processor
CREATE INDEX ON visit (ts_rank(to_tsvector('simple', note), 'a'));

-- Shards compute entries and convert rows without a role, so the statement checks EXECUTE.
CREATE FUNCTION unseal(sealed text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN reverse(sealed); END $$;
CREATE FUNCTION peek(sealed text) RETURNS text IMMUTABLE LANGUAGE plpgsql SET search_path FROM CURRENT AS $$ BEGIN RETURN unseal(sealed); END $$;
CREATE FUNCTION granted(sealed text) RETURNS text IMMUTABLE SECURITY DEFINER LANGUAGE sql SET search_path FROM CURRENT AS 'SELECT unseal(sealed)';
REVOKE EXECUTE ON FUNCTION unseal FROM PUBLIC;
CREATE TABLE theirs (id int PRIMARY KEY, sealed text, n int);
CREATE INDEX ON theirs (unseal(sealed));
INSERT INTO theirs VALUES (1, 'a', 1);
GRANT ALL ON theirs TO stored_bidder;
SET ROLE stored_bidder;
INSERT INTO theirs VALUES (2, 'b', 1);
UPDATE theirs SET sealed = 'c';
UPDATE theirs SET n = 2;
DELETE FROM theirs;
CREATE FUNCTION pry(sealed text) RETURNS text IMMUTABLE LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
  BEGIN EXECUTE 'SELECT unseal($1)' INTO sealed USING sealed; RETURN sealed; END $$;
CREATE TABLE mine (id int PRIMARY KEY, sealed text);
INSERT INTO mine VALUES (1, 'terces'), (2, 'terces');
CREATE UNIQUE INDEX ON mine (unseal(sealed));
CREATE UNIQUE INDEX ON mine (peek(sealed));
CREATE UNIQUE INDEX ON mine (pry(sealed));
CREATE INDEX ON mine (id) WHERE unseal(sealed) = 'secret';
ALTER TABLE mine ALTER sealed TYPE text USING unseal(sealed);
ALTER TABLE mine ADD plain text GENERATED ALWAYS AS (unseal(sealed)) STORED;
ALTER TABLE mine ADD plain text DEFAULT unseal('terces');
ALTER TABLE mine ADD CHECK (unseal(sealed) = 'secret');
CREATE INDEX ON mine (granted(sealed));
INSERT INTO mine VALUES (3, 'x');
CREATE TABLE parted (id int, sealed text) PARTITION BY LIST (id);
CREATE TABLE parted_1 PARTITION OF parted (CHECK (unseal(sealed) = 'secret')) FOR VALUES IN (1);
INSERT INTO parted VALUES (1, 'terces');
RESET ROLE;
DROP OWNED BY stored_bidder;
DROP ROLE stored_bidder;
