-- inet and cidr.
SELECT '10.0.0.1'::inet, '10.0.0.1/24'::inet, '10.0.0.1/32'::inet, '::1'::inet, '2001:DB8::0:1/64'::inet, '::ffff:1.2.3.4'::inet, '::1.2.3.4'::inet, '::'::inet, '1:0:0:2::'::inet, '10/8'::inet, '10.1/16'::inet;
SELECT '10.0.0.0/8'::cidr, '10'::cidr, '10.1'::cidr, '192.168'::cidr, '192.168.1'::cidr, '224'::cidr, '240.0.0.1'::cidr, '130'::cidr, '1.2.3.4'::cidr, '2001:db8::/32'::cidr, '::1'::cidr, '0/0'::cidr;
SELECT '10.0.0.256'::inet;
SELECT '10.0.0.1/33'::inet;
SELECT '10.0.0'::inet;
SELECT '10.0.0.1.2'::inet;
SELECT ''::inet;
SELECT 'x'::cidr;
SELECT '::1/129'::inet;
SELECT 'fe80::1%eth0'::inet;
SELECT '10.0.0.1/'::inet;
SELECT '10.0.0.1/a'::inet;
SELECT '10.0.0.1/-1'::inet;
SELECT ' 10.0.0.1'::inet;
SELECT '10.0.0.1/8'::cidr;
SELECT '2001:db8::1/32'::cidr;
SELECT '1.2.3/32'::inet;
CREATE TABLE hosts (a inet PRIMARY KEY, net cidr, name text);
INSERT INTO hosts VALUES ('10.0.0.1', '10.0.0.0/8', 'a'), ('10.0.0.2/24', '10.0.0.0/24', 'b'), ('10.0.0.1/24', '10.0.0.0/24', 'c'), ('10.0.0.0/24', '10/8', 'd'), ('10.0.0.0/8', NULL, 'e'), ('9.255.0.1', '9/8', 'f'), ('::1', '::/0', 'g'), ('2001:db8::5/64', '2001:db8::/64', 'h'), ('::ffff:10.0.0.1', NULL, 'i'), ('255.255.255.255', '255.255.255.255', 'j'), ('0.0.0.0/0', '0/0', 'k'), ('10.0.0.1/0', NULL, 'l');
INSERT INTO hosts VALUES ('10.0.0.1/32');
SELECT * FROM hosts ORDER BY a;
SELECT a FROM hosts ORDER BY a DESC LIMIT 3;
SELECT name FROM hosts WHERE a = '10.0.0.1';
SELECT name FROM hosts WHERE a = '10.0.0.1/24'::inet;
SELECT name FROM hosts WHERE a > '10.0.0.0/24' AND a <= '10.0.0.2/24' ORDER BY a;
SELECT name FROM hosts WHERE a IN ('::1', '9.255.0.1') ORDER BY 1;
SELECT name FROM hosts WHERE a <<= '10.0.0.0/24' ORDER BY 1;
SELECT name FROM hosts WHERE a << '10.0.0.0/24' ORDER BY 1;
SELECT name FROM hosts WHERE net >>= '10.0.0.77' ORDER BY 1;
SELECT name FROM hosts WHERE net >> '10.0.0.0/24' ORDER BY 1;
SELECT name FROM hosts WHERE net && '10.0.0.0/16' ORDER BY 1;
SELECT net, count(*), min(a), max(a) FROM hosts GROUP BY net ORDER BY net;
SELECT DISTINCT family(a), masklen(a) FROM hosts ORDER BY 1, 2;
SELECT h.name, o.name FROM hosts h JOIN hosts o ON h.a = o.net ORDER BY 1, 2;
SELECT a, host(a), text(a), a::text, abbrev(a), broadcast(a), hostmask(a), netmask(a), network(a), family(a), masklen(a) FROM hosts h ORDER BY h.a;
SELECT net, host(net), text(net), abbrev(net), broadcast(net), hostmask(net), netmask(net), network(net), set_masklen(net, 4) FROM hosts WHERE net IS NOT NULL ORDER BY a;
SELECT abbrev('10.1.16.0/20'::cidr), abbrev('2001:db8::/33'::cidr), abbrev('::/128'::cidr), abbrev('::ffff:1.2.0.0/112'::cidr), abbrev('1:0:0:4::/64'::cidr), abbrev('0:0:1::/48'::cidr), abbrev('::1/128'::cidr);
SELECT set_masklen('10.1.2.3/16'::inet, 24), set_masklen('10.1.2.3/16'::inet, -1), set_masklen('10.1.0.0/16'::cidr, 8), set_masklen('::1'::inet, 64);
SELECT set_masklen('10.1.2.3'::inet, 33);
SELECT ~ '10.1.2.3'::inet, '10.1.2.3'::inet & '255.255.0.0', '10.1.2.3/8'::inet | '0.0.0.255/16', '10.1.2.3'::inet + 300, 1 + '10.1.2.255'::inet, '10.1.2.3'::inet - 4, '10.1.2.3'::inet - '10.1.0.0'::inet, '::2'::inet - '::5'::inet, '::ffff:ffff'::inet + 1;
SELECT '10.1.2.3'::inet & '::1';
SELECT '10.1.2.3'::inet - '::1'::inet;
SELECT '255.255.255.255'::inet + 1;
SELECT '0.0.0.1'::inet - 2;
SELECT '8000::'::inet - '::1'::inet;
SELECT inet_merge('10.0.0.5/24', '10.0.1.7/24'), inet_merge('::1', '::2'), inet_same_family('::1', '1.1.1.1');
SELECT inet_merge('10.0.0.5/24', '::1');
SELECT '10.1.2.3/8'::inet::cidr, '10.0.0.0/8'::cidr::inet, '10.0.0.0/8'::cidr = '10.0.0.0/8'::inet, '10.0.0.1'::inet::varchar, '10.0.0.1'::text::inet, '10.0.0.0/8'::cidr::varchar(4), '1.1.1.1'::inet < '::'::inet;
SELECT '10.0.0.1'::inet::int;
SELECT 5::inet;
SELECT ARRAY['10.0.0.1', '::1/64']::inet[], '{10/8,::/0}'::cidr[], '10.0.0.1'::inet = ANY ('{10.0.0.1,::1}'), array_agg(a ORDER BY a) FROM hosts;
SELECT to_json('10.0.0.1/8'::inet), jsonb_build_object('a', '::1'::cidr), pg_typeof('::1'::inet), format('%s %L', '10/8'::cidr, '::1'::inet), coalesce(NULL, '::1'::inet);
--@ binary
SELECT a, net, ARRAY[a] FROM hosts ORDER BY a;
--@ params 10.0.0.1 | 10.0.0.0/24
SELECT name, $1::inet << $2::cidr FROM hosts WHERE a = $1;
--@ binary
--@ params ::1
SELECT name, a FROM hosts WHERE a = $1;
UPDATE hosts SET a = a + 1 WHERE a = '9.255.0.1' RETURNING a;
DELETE FROM hosts WHERE a = '::1';
CREATE INDEX ON hosts (net inet_ops, name);
CREATE INDEX ON hosts (net cidr_ops);
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'hosts'::regclass ORDER BY 1;
SELECT name FROM hosts WHERE net = '10.0.0.0/24' ORDER BY 1;
SELECT name FROM hosts WHERE net >= '10.0.0.0/24' ORDER BY net, name;
CREATE TABLE visits (id int PRIMARY KEY, a inet REFERENCES hosts, seen inet[] DEFAULT '{::1}');
INSERT INTO visits VALUES (1, '10.0.0.1'), (2, '10.0.0.1/24');
INSERT INTO visits VALUES (3, '10.0.0.99');
SELECT * FROM visits v JOIN hosts USING (a) ORDER BY id;
COPY hosts (a, net) FROM STDIN;
1.2.3.4	1.2.3.0/24
1.2.3.5/16	\N
\.
COPY hosts (a) FROM STDIN;
1.2.3.400
\.
COPY (SELECT a, net FROM hosts ORDER BY a) TO STDOUT (FORMAT csv);
SELECT typname, typlen, typcategory, typispreferred, typarray::regtype FROM pg_type WHERE typname IN ('inet', 'cidr') ORDER BY 1;
SELECT pg_typeof(inet_client_addr()), pg_typeof(inet_client_port()), pg_typeof(inet_server_addr()), pg_typeof(inet_server_port()), pg_typeof(client_addr), (inet_client_addr() IS NULL) = (client_addr IS NULL) AS same FROM pg_stat_activity WHERE pid = pg_backend_pid();
DROP TABLE visits, hosts;
