-- Variables, fields and whole rows have the types that they are declared with.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TYPE order_line AS (amount positive);
CREATE TABLE stock (id int PRIMARY KEY, amount positive, code char(5), codes char(3)[]);
CREATE TABLE twin (LIKE stock);
CREATE TABLE log (line text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO log VALUES (concat_ws('|', pg_typeof(NEW), pg_typeof(NEW.amount), NEW.code, NEW.code LIKE 'ab', to_jsonb(NEW), to_json(NEW.codes)));
  INSERT INTO log SELECT concat(NEW.code, '/', count(*)) FROM stock WHERE code = NEW.code OR code = ANY (NEW.codes);
  RETURN NEW;
END $$;
CREATE TRIGGER audit BEFORE INSERT ON stock FOR EACH ROW EXECUTE FUNCTION audit();
CREATE TRIGGER audit AFTER INSERT ON twin FOR EACH ROW EXECUTE FUNCTION audit();
INSERT INTO stock VALUES (1, 1, 'ab', '{a,b}');
INSERT INTO twin TABLE stock;
TABLE log;
CREATE FUNCTION declared(x positive) RETURNS text LANGUAGE plpgsql AS $$
DECLARE v positive := 1; w stock.amount%TYPE; r stock; q record; o order_line; c char(4) := 'a';
BEGIN
  SELECT * INTO q FROM stock;
  RETURN concat_ws(',', pg_typeof(x), pg_typeof($1), pg_typeof(v), pg_typeof(v + 1), pg_typeof(w), pg_typeof(r.amount), pg_typeof((r).amount),
    pg_typeof(q.amount), pg_typeof(o.amount), pg_typeof(r), pg_typeof(q), pg_typeof(o), c, format('%s/', q.code), c || '/');
END $$;
SELECT declared(1);
CREATE FUNCTION declared_in_sql(x positive) RETURNS text LANGUAGE sql AS $$ SELECT pg_typeof(x)::text $$;
SELECT declared_in_sql(1);
SELECT pg_typeof((ROW(1)::order_line).amount), pg_typeof((s).amount), pg_typeof(s), pg_typeof(NULL::stock), pg_typeof(lag(amount) OVER ()) FROM stock s;
SELECT pg_typeof(s) FROM (SELECT * FROM stock) s;

-- Elements of character(n) keep their padding.
SELECT codes || codes, codes || 'z'::char(3), 'z'::char(3) || codes, array_remove(codes, 'a'), trim_array(codes, 1), unnest(codes) FROM stock;
SELECT c, concat(c, '/') FROM stock, unnest(codes) c;
SELECT codes || codes FROM stock UNION SELECT codes FROM stock;
SELECT cardinality(codes || 'longer'::char(6)), (codes || 'longer'::char(6))[3] FROM stock;

-- Under COLLATE "C" only ASCII has cases and classes.
CREATE TABLE word (id int PRIMARY KEY, w text);
INSERT INTO word VALUES (1, 'École'), (2, 'école'), (3, 'ECOLE'), (4, 'naïve café'), (5, U&'\212A\2003'), (6, NULL), (7, '漢字 😀');
SELECT id, w COLLATE "C" ~* '^éCOLE', w !~* 'k' COLLATE "C", w COLLATE "C" ~ '^\w+$', w COLLATE "C" ~ '\s', w COLLATE "C" ~ '^[[:upper:]]',
  w COLLATE "C" ~ '\mcole', w COLLATE "C" ~* '[à-ÿ]', w COLLATE "C" ~* '\u00e9', w COLLATE "C" ~ '(?i)É', w COLLATE "C" SIMILAR TO '[[:alpha:]]+' FROM word;
SELECT id FROM word WHERE w COLLATE "C" ILIKE ANY (ARRAY['éCOLE', 'ecol_']);
SELECT id FROM word WHERE w COLLATE "C" ~* ANY ('{É,CAF.$}');
SELECT id FROM word WHERE w::name COLLATE "C" ~* 'É' OR w::char(6) COLLATE "C" NOT ILIKE '% ';
SELECT id, regexp_replace(w COLLATE "C", '\w+', '«\&»', 'g'), regexp_match(w COLLATE "C", '(\W)(\w*)'), regexp_count(w COLLATE "C", 'É', 1, 'i'),
  regexp_instr(w COLLATE "C", '\W'), regexp_split_to_array(w COLLATE "C", '\w'), substring(w COLLATE "C" FROM '\W+'), regexp_like(w COLLATE "C", 'é', 'i') FROM word;
SELECT regexp_split_to_table(w COLLATE "C", 'ï') FROM word WHERE id = 4;
SELECT regexp_matches(w COLLATE "C", '\w+', 'g') FROM word WHERE id = 4;
CREATE TABLE plain (id int PRIMARY KEY, w text CHECK (w COLLATE "C" ~ '^\w+$'));
INSERT INTO plain VALUES (1, 'ecole');
INSERT INTO plain VALUES (2, 'école');

-- .keyvalue() numbers objects by their offsets.
SELECT jsonb_path_query('{"a": {"x": 1, "y": {"z": 2}}, "b": [{"c": 1.50}, "odd", 0, 1e300, 0.00012345, -120000, null, true, [], {"d": "é"}]}', 'strict $.** ? (@.type() == "object").keyvalue().id');
SELECT jsonb_path_query('{"a": "text", "bb": {"x": 1}}', '$.bb.keyvalue()');
SELECT jsonb_path_query('{"a": {"x": 1}, "b": {"y": 2}}', '$.keyvalue().value.keyvalue()');
SELECT jsonb_path_query('{"a": 1}', '$.keyvalue().keyvalue()');
SELECT jsonb_path_query('1', '$v.keyvalue()', '{"v": {"k": 1}}');
SELECT '{"a": {"x": 1}}'::jsonb @@ '$.keyvalue().value.keyvalue().id == 10000000048';
