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
