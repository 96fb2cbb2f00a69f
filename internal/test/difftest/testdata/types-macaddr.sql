-- Hardware addresses.
CREATE TABLE nic (m macaddr PRIMARY KEY, e macaddr8, a macaddr[]);
INSERT INTO nic VALUES ('08:00:2b:01:02:03', '08:00:2b:01:02:03', '{08002b:010203,0800.2b01.0204}'), ('08-00-2B-1-2-4', '08:00:2b:ff:fe:01:02:04', NULL), ('08002a010203', '0800:2b01:0203:0405', '{}');
INSERT INTO nic VALUES ('0800-2b01-0203');
INSERT INTO nic VALUES ('0800:2b01:0203');
INSERT INTO nic VALUES ('08:00:2b:01:02:0g');
INSERT INTO nic VALUES ('08:00:2b:01:02');
SELECT *, trunc(m), m::macaddr8 AS m8, e::text AS t FROM nic ORDER BY m;
SELECT m FROM nic WHERE m > '08:00:2b:00:00:00' ORDER BY m DESC;
SELECT m FROM nic WHERE m = '08-00-2b-01-02-03'::text::macaddr;
SELECT ~m, m & '00:00:00:ff:ff:ff', m | '01:00:00:00:00:00', macaddr8_set7bit(e), e::macaddr FROM nic WHERE m = '08002b010204';
SELECT '01:02:03:04:05:06:07:08'::macaddr8::macaddr;
SELECT to_json(m), pg_typeof(m), max(m::text) FROM nic GROUP BY m ORDER BY m LIMIT 1;
DROP TABLE nic;
