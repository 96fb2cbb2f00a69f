-- Text search and inverted indexes, on generated text.
create table w(id int primary key, b text, j jsonb, a int[], v tsvector generated always as (to_tsvector('english',b)) stored);
create index on w using gin(v);
create index on w using gin(j);
create index on w using gin(a);
insert into w(id,b,j,a) select i,(select string_agg((array['running','the','cats','a.com','x@y.org','well-known','1.5','-3','/usr/bin','<b>','&amp;','été','http://q.io/a','dogs','of','1e5','v1.2.3','fox'])[abs(('x'||substr(md5(i||'.'||k),1,7))::bit(28)::int)%18+1]||(array[' ',' ',' ','-','.',', ','/','_'])[abs(('x'||substr(md5(k||'.'||i),1,7))::bit(28)::int)%8+1],'' order by k) from generate_series(1,5+i%50) k), jsonb_build_object('k',i%7,'s','t'||i%3), array[i%5,i%11] from generate_series(1,40) i;
update w set b=b||' fox', a='{}' where id%9=0;
delete from w where id%13=0;
select id,v from w order by id;
select id,ts_rank(v,q),ts_rank_cd(v,q),ts_headline('english',b,q),ts_headline('english',b,q,'MaxFragments=2,MaxWords=6,MinWords=2') from w, websearch_to_tsquery('english','cats fox or "running dogs" -été') q where v@@q order by id;
select id from w, to_tsquery('english','cat | fox') q where v@@q order by ts_rank(v,q) desc,id limit 7;
select count(*) from w where j @> '{"k":3}' and a && '{1,2}';
select count(*) from w where a <@ '{1,2,3}';
select count(*) from w where j @@ '$.s == "t1"' or b ilike '%cats dog%';
