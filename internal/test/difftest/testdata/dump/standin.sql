-- Stands in for pgvector on a PostgreSQL that lacks it: the members that the dumps name, with
-- values kept as text. It shows that a dump names them correctly, and computes nothing. They
-- join the extension plpgsql so that pg_dump leaves them out. The search path names their schema.
DO $$
DECLARE
  t text;
  op text;
  member text;
BEGIN
  FOREACH t IN ARRAY '{vector,halfvec,sparsevec}'::text[] LOOP
    EXECUTE format($f$
      CREATE TYPE %1$s;
      CREATE FUNCTION %1$s_in(cstring) RETURNS %1$s LANGUAGE internal IMMUTABLE STRICT AS 'textin';
      CREATE FUNCTION %1$s_out(%1$s) RETURNS cstring LANGUAGE internal IMMUTABLE STRICT AS 'textout';
      CREATE TYPE %1$s (INPUT = %1$s_in, OUTPUT = %1$s_out, TYPMOD_IN = bittypmodin, TYPMOD_OUT = bittypmodout, LIKE = text);
      ALTER EXTENSION plpgsql ADD TYPE %1$s;
      ALTER EXTENSION plpgsql ADD FUNCTION %1$s_in;
      ALTER EXTENSION plpgsql ADD FUNCTION %1$s_out$f$, t);
  END LOOP;
  CREATE FUNCTION vector_dims(vector) RETURNS int IMMUTABLE RETURN 3;
  CREATE FUNCTION distance(a vector, b vector) RETURNS float8 IMMUTABLE RETURN 0;
  CREATE FUNCTION either(a vector, b vector) RETURNS vector IMMUTABLE STRICT RETURN a;
  CREATE FUNCTION same(a vector, b vector) RETURNS bool IMMUTABLE RETURN true;
  CREATE OPERATOR <-> (LEFTARG = vector, RIGHTARG = vector, FUNCTION = distance);
  CREATE OPERATOR <=> (LEFTARG = vector, RIGHTARG = vector, FUNCTION = distance);
  CREATE OPERATOR + (LEFTARG = vector, RIGHTARG = vector, FUNCTION = either);
  CREATE OPERATOR = (LEFTARG = vector, RIGHTARG = vector, FUNCTION = same);
  CREATE AGGREGATE avg(vector) (SFUNC = either, STYPE = vector);
  CREATE CAST (vector AS real[]) WITH INOUT;
  FOREACH op IN ARRAY '{<->,<=>,+,=}'::text[] LOOP
    EXECUTE format('ALTER EXTENSION plpgsql ADD OPERATOR %s (vector, vector)', op);
  END LOOP;
  FOREACH member IN ARRAY ARRAY['FUNCTION vector_dims', 'FUNCTION distance', 'FUNCTION either', 'FUNCTION same',
    'AGGREGATE avg(vector)', 'CAST (vector AS real[])'] LOOP
    EXECUTE 'ALTER EXTENSION plpgsql ADD ' || member;
  END LOOP;
END $$;
