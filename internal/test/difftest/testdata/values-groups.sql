-- Groups of regular expressions.
SELECT s, p, regexp_match(s, p), regexp_replace(s, p, '<\1|\2>', 'g'), substring(s, p), regexp_instr(s, p, 1, 1, 0, '', 1) FROM (VALUES
  ('abcd', '(a|ab)(c|bcd)(d*)'), ('ab', '(?:(a)|b)*'), ('abc01234xyz', '(.*?)(\d+)(.*)'), ('abc01234xyz', '(?:(.*?)(\d+)(.*)){1,1}'),
  ('weeknights', '(week|wee)(night|knights)'), ('bc', '(a*)*'), ('bc', '(a*?)*'), ('aaaa', '(a+?)*'), ('aaaa', '^(a+)*?$'), ('aaaa', '^(a+?){0,2}$'),
  ('ab cd', '(\w+ ?)+'), ('ab cd', '(\w+ ?)+?$'), ('aab', '(a?(?:ab)?)(b?)'), ('xaay', 'x(a*?)(a*)y'), ('é,ü,ö', '((é)|(ü)|.)+'), ('ab', 'ab'),
  ('foo bar', '\m(\w*?o|\w+)(?=.)(.*)'), ('aaa', '(a){0}(a*?){2}$'), ('AB', '(?i)(a|ab)(b?)')) v (s, p);
SELECT regexp_matches('ab ba', '(?:(a)|(b))+', 'g');
SELECT substring('foobar' SIMILAR '%#"o_b#"%' ESCAPE '#'), substring('aaab' SIMILAR '(aa|a)#"a*#"b' ESCAPE '#'), substring('abab' SIMILAR '%#"(a|ab)+#"%' ESCAPE '#');
