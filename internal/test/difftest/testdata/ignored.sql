-- Statements that only tune PostgreSQL's estimates, or suspend its indexes for a while.
CREATE TABLE vote (post int, person int, liked timestamptz, UNIQUE (post, person));
CREATE STATISTICS vote_stat (dependencies) ON post, (liked IS NULL) FROM vote;
CREATE STATISTICS no_column ON post, missing FROM vote;
CREATE STATISTICS no_table ON a, b FROM missing;
ALTER STATISTICS vote_stat SET STATISTICS 50;
COMMENT ON STATISTICS vote_stat IS 'of votes';
ALTER STATISTICS vote_stat RENAME TO votes_stat;
DROP STATISTICS votes_stat;
--@ differs: the indexes stay ready
UPDATE pg_index SET indisready = false WHERE indrelid = 'vote'::regclass;
INSERT INTO vote VALUES (1, 1);
--@ differs: the indexes stay ready
UPDATE pg_index SET indisready = true WHERE indrelid = 'vote'::regclass;
REINDEX TABLE vote;
INSERT INTO vote VALUES (1, 1);
CREATE EXTENSION bloom;
CREATE INDEX vote_bloom ON vote USING bloom (post, person) WITH (length = 80, col2 = 3);
CREATE INDEX ON vote USING bloom (liked);
CREATE INDEX ON vote USING bloom (post) WITH (col1 = 0);
SELECT amname, reloptions, pg_get_indexdef(c.oid, 0, true) FROM pg_class c JOIN pg_am a ON a.oid = relam WHERE c.oid = 'vote_bloom'::regclass;
SELECT post FROM vote WHERE person = 1;
DROP EXTENSION bloom;
DROP EXTENSION bloom CASCADE;
