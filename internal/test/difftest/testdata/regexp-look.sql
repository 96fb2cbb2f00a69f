-- Look-ahead and look-behind in regular expressions.
SELECT p, p ~ '^(?=.*[a-z])(?=.*[A-Z])(?=.*\d)(?!.*\s).{6,}$' FROM unnest(ARRAY['Secret1', 'secret1', 'Secret 1', 'Se1', '']) p;
SELECT regexp_replace('1234567.891', '(?<=\d)(?=(\d{3})+\.)', ',', 'g');
SELECT regexp_replace('someCamelCaseÄrger', '(?<!^)(?=[A-ZÄ])', '_', 'g');
SELECT regexp_split_to_array('a,"b,c",d', ',(?=(?:[^"]*"[^"]*")*[^"]*$)');
SELECT regexp_matches('€10 $20 €35 7', '(?<=€)(\d)(\d+)', 'g');
SELECT regexp_match('foobar foobaz', 'foo(?!(bar))(...)'), substring('price: 42 EUR' FROM '\d+(?= EUR)');
SELECT 'ABC' ~* 'a(?=bc)', 'ABC' ~ '(?i)a(?=bc)', 'ABC' ~ 'A(?=bc)', 'abc' ~ '(?=b)|x', 'ac' ~ 'a(?=b)|ax', 'abc' ~ '^(?!a)';
SELECT 'abc' ~ 'a(?=b(?!d))', 'abd' ~ 'a(?=b(?!d))', 'abc' ~ '(?<=(?<!x)ab)c', 'xabc' ~ '(?<=(?<!x)ab)c', 'aaab' ~ '(?<=^a+)b', 'a b' ~ 'a(?=\M)';
SELECT regexp_count('ababab', 'a(?=ba)'), regexp_instr('ababab', '(?<=b)a', 4), regexp_replace(E'a\nb', '(?<=^)b', 'X', 'n'), 'a(' ~ 'a(?=[(])', 'a)' ~ 'a(?=\))';
SELECT repeat('a', 20000) ~ '(?=(a*)*b)a', 'a' ~ '(?=)a', 'a' ~ '(?!)a';
SELECT 'a' ~ 'a(?=b';
SELECT 'a' ~ 'a(?=*)';
