-- An oidvector that is built from an array equals those of the catalog.
SELECT ARRAY[25::oid]::oidvector = '25'::oidvector AS one, ARRAY[25, 23]::oidvector = '25 23' AS two, ARRAY[25]::oidvector < '25 1' AS less;
SELECT kind, (SELECT count(*) FROM pg_proc f WHERE f.proargtypes = ARRAY[kind]::oidvector AND f.proname = 'lower') FROM (VALUES ('text'::regtype), ('integer')) v(kind);
SELECT c.casttarget::regtype FROM pg_cast c, pg_proc f WHERE c.castsource = 'varchar'::regtype AND f.proname = 'lower' AND f.proargtypes = ARRAY[c.casttarget]::oidvector;

-- Only superusers read the connection string of a subscription.
CREATE ROLE diff_onlooker;
SET ROLE diff_onlooker;
SELECT subname, subenabled FROM pg_subscription;
SELECT count(*) FROM pg_subscription;
SELECT subconninfo FROM pg_subscription;
SELECT subname FROM pg_subscription WHERE subconninfo LIKE '%host%';
SELECT s FROM pg_subscription s;
SELECT has_column_privilege('pg_subscription', 'subconninfo', 'SELECT') AS secret, has_column_privilege('pg_subscription', 'subname', 'SELECT') AS open;
RESET ROLE;
SELECT subconninfo FROM pg_subscription;
DROP ROLE diff_onlooker;
