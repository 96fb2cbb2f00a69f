-- Partitions and row-level security policies.
CREATE TABLE tenant (id int PRIMARY KEY, owner name);
CREATE TABLE event (
  id bigserial, tenant int NOT NULL REFERENCES tenant, at timestamptz NOT NULL, kind text DEFAULT 'plain' CHECK (kind <> ''),
  PRIMARY KEY (tenant, at, id)) PARTITION BY RANGE (at);
CREATE TABLE event_old PARTITION OF event FOR VALUES FROM (MINVALUE) TO ('2030-01-01 00:00+00');
CREATE TABLE event_new PARTITION OF event DEFAULT PARTITION BY HASH (tenant);
CREATE TABLE event_new_0 PARTITION OF event_new FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE event_new_1 (kind text CONSTRAINT event_kind_check CHECK (kind <> ''), at timestamptz NOT NULL, tenant int NOT NULL, id bigint NOT NULL);
ALTER TABLE event_new ATTACH PARTITION event_new_1 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON event (lower(kind));
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER keep BEFORE UPDATE OF kind ON event FOR EACH ROW EXECUTE FUNCTION keep();
CREATE TABLE word (w text) PARTITION BY LIST (left(w, 1));
CREATE TABLE word_a PARTITION OF word FOR VALUES IN ('a', '''', NULL);
INSERT INTO tenant SELECT i FROM generate_series(1, 9) i;
INSERT INTO event (tenant, at) SELECT 1 + i % 9, timestamptz '2029-12-20 00:00+00' + i * interval '24 hours' FROM generate_series(1, 40) i;
INSERT INTO word VALUES ('apple'), (NULL);
ALTER TABLE tenant ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
ALTER TABLE event ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON tenant FOR SELECT USING (owner = current_user);
CREATE POLICY own ON event USING (EXISTS (SELECT FROM tenant t WHERE t.id = event.tenant)) WITH CHECK (kind = 'plain');
CREATE POLICY not_last ON tenant AS RESTRICTIVE FOR DELETE USING (EXISTS (SELECT FROM tenant WHERE id > 1) AND id > 0);
COMMENT ON POLICY own ON event IS 'through the tenant';
