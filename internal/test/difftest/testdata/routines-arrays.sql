-- A variable changes its array in place. Whoever has read the array keeps what it read.
CREATE TABLE kept (id serial PRIMARY KEY, a int[]);
CREATE TYPE pair AS (n int, a int[]);
CREATE FUNCTION same(a int[]) RETURNS int[] LANGUAGE plpgsql AS $$BEGIN RETURN a; END$$;
CREATE FUNCTION keep(a int[]) RETURNS int LANGUAGE plpgsql AS $$BEGIN INSERT INTO kept (a) VALUES (a); a[1] := -1; a := a || 0; RETURN 0; END$$;
CREATE FUNCTION readers() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE a int[] := '{}'; b int[]; c int[]; d int[]; e int[]; p pair; n int; cur refcursor; --
BEGIN
  FOR i IN 1..3 LOOP a := a || i; END LOOP; b := a; a[1] := 10; c := a[1:2]; a[1] := 20; d := same(a); a[1] := 30; p := ROW(1, a); a[1] := 40; --
  n := keep(a); a[1] := 50; SELECT a INTO e; a[1] := 60; OPEN cur FOR SELECT a; a[1] := 70; a := a || 4; b := b || 5; b[2] := 0; --
  RETURN QUERY SELECT unnest(ARRAY[a::text, b::text, c::text, d::text, e::text, p::text]); FETCH cur INTO e; RETURN NEXT e::text; --
  FOREACH n IN ARRAY a LOOP a[4] := -4; a := a || n; END LOOP; RETURN NEXT a::text; --
END$$;
SELECT * FROM readers() WITH ORDINALITY ORDER BY 2;
SELECT a FROM kept;
CREATE FUNCTION steps() RETURNS SETOF int[] LANGUAGE plpgsql AS $$
DECLARE a int[] := '{0}'; BEGIN FOR i IN 1..3 LOOP a[1] := i; RETURN NEXT a; END LOOP; END$$;
SELECT * FROM steps();
CREATE FUNCTION outputs(OUT a int[], OUT n int) RETURNS SETOF record LANGUAGE plpgsql AS $$
BEGIN a := '{0}'; FOR i IN 1..3 LOOP a[1] := i; n := i; RETURN NEXT; END LOOP; END$$;
SELECT * FROM outputs();

-- Bounds, gaps, dimensions, NULLs and modifiers.
CREATE FUNCTION shapes() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE a int[]; m int[] := '{{1,2},{3,4}}'; v varchar(2)[] := '{a}'; x numeric(4,1)[] := '{1}'; other int[] := '{9}'; ps pair[]; --
BEGIN
  a[5] := 1; a := a || 2; a[9] := 3; a[3] := 4; a := array_append(a, NULL); RETURN NEXT a::text; --
  a := a || a; a := a || '{}'::int[]; a := a || NULL::int[]; a[4] := '7'; RETURN NEXT a::text; --
  a := other || 1; a := a || 2::bigint; RETURN NEXT a::text || other::text; --
  a := a || '{{5,6,7}}'::int[]; RETURN NEXT a::text; --
  m[2][1] := 0; m := m || ARRAY[5, 6]; m[3][2] := 9; RETURN NEXT m::text; --
  x := x || 1.26; x[3] := 2.34; RETURN NEXT x::text; --
  ps[1] := ROW(1, '{1}'); ps[2] := ps[1]; ps[1].n := 2; ps := ps || ps[1]; RETURN NEXT ps::text; --
  v := v || 'b'::varchar; --
  BEGIN v := v || ARRAY['c', 'long']::varchar[]; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE || v::text; END; --
  BEGIN v[1] := 'long'; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE || v::text; END; --
  BEGIN m[4][1] := 0; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END; --
  BEGIN m[1] := 0; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END; --
  BEGIN v[NULL] := 'a'; EXCEPTION WHEN OTHERS THEN RETURN NEXT SQLSTATE; END; --
END$$;
SELECT * FROM shapes() WITH ORDINALITY ORDER BY 2;

-- Recursion through statements is as deep as before; through deep expressions it is refused.
CREATE FUNCTION down(n int) RETURNS int LANGUAGE plpgsql AS $$
BEGIN IF n = 0 THEN RETURN 0; END IF; RETURN (SELECT max(down(n - 1)) + 1 FROM (SELECT FROM kept LIMIT 1) k); END$$;
SELECT down(300);
DO $x$BEGIN EXECUTE 'CREATE FUNCTION deep(n int) RETURNS int LANGUAGE plpgsql AS $$BEGIN RETURN deep(n)' || repeat(' + n', 4400) || '; END$$'; END$x$;
SELECT deep(1);
