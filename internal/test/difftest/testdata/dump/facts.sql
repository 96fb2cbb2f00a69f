-- What a restore must reproduce, in a form that is the same on Helios and on PostgreSQL.
WITH space AS (
  SELECT oid, nspname, nspowner, nspacl FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'helios')
), rel AS (
  SELECT c.*, c.oid::regclass::text AS name FROM pg_class c WHERE relnamespace IN (SELECT oid FROM space)
)
SELECT concat_ws(' ', 'schema', nspname, obj_description(oid, 'pg_namespace')) FROM space
UNION ALL
SELECT concat_ws(' ', 'trigger', name, tgname, tgtype, tgenabled, proname, prosecdef)
FROM rel JOIN pg_trigger ON tgrelid = rel.oid JOIN pg_proc p ON p.oid = tgfoid WHERE NOT tgisinternal
UNION ALL
SELECT concat_ws(' ', 'relation', name, relkind, relpersistence, relispopulated, obj_description(oid, 'pg_class'),
  ARRAY(SELECT o FROM unnest(reloptions) o WHERE o !~ '^(helios|toast)\.|^oids=' ORDER BY 1))
FROM rel
UNION ALL
SELECT concat_ws(' ', 'column', name, row_number() OVER (PARTITION BY attrelid ORDER BY attnum), attname, col_description(attrelid, attnum),
  CASE WHEN relkind = 'r' THEN concat_ws(' ', format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity, attgenerated) END)
FROM rel JOIN pg_attribute ON attrelid = rel.oid WHERE attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'v', 'm')
UNION ALL
SELECT concat_ws(' ', 'constraint', conrelid::regclass, contypid::regtype, conname, contype, convalidated, obj_description(oid, 'pg_constraint'),
  CASE WHEN contype IN ('f', 'u', 'p') THEN regexp_replace(pg_get_constraintdef(oid), ' WITH \(.*\)', '') END)
FROM pg_constraint WHERE connamespace IN (SELECT oid FROM space) AND pg_get_constraintdef(oid) !~ 'ARRAY\[''helios\.'
UNION ALL
SELECT concat_ws(' ', 'index', name, amname, indrelid::regclass, indisunique, indnkeyatts, indnatts, indoption, indpred IS NULL, indexprs IS NULL)
FROM rel JOIN pg_index ON indexrelid = rel.oid JOIN pg_am ON pg_am.oid = relam
UNION ALL
SELECT concat_ws(' ', 'sequence', name, seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle,
  (SELECT concat_ws(' ', refobjid::regclass, deptype) FROM pg_depend
   WHERE classid = 'pg_class'::regclass AND objid = rel.oid AND refclassid = 'pg_class'::regclass))
FROM rel JOIN pg_sequence ON seqrelid = rel.oid
UNION ALL
SELECT concat_ws(' ', 'type', oid::regtype, typtype, format_type(nullif(typbasetype, 0), typtypmod), typnotnull, typdefault IS NULL,
  obj_description(oid, 'pg_type'), ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = pg_type.oid ORDER BY enumsortorder))
FROM pg_type WHERE typtype IN ('e', 'd') AND typnamespace IN (SELECT oid FROM space)
UNION ALL
SELECT concat_ws(' ', 'access', name, relowner::regrole, a.grantor::regrole, a.grantee::regrole, a.privilege_type, a.is_grantable)
FROM rel LEFT JOIN LATERAL aclexplode(relacl) a ON a.grantee <> relowner
UNION ALL
SELECT concat_ws(' ', 'access', name, attname, a.grantee::regrole, a.privilege_type)
FROM rel JOIN pg_attribute ON attrelid = rel.oid, aclexplode(attacl) a
UNION ALL
SELECT concat_ws(' ', 'access', nspname, nspowner::regrole, a.grantee::regrole, a.privilege_type)
FROM space LEFT JOIN LATERAL aclexplode(nspacl) a ON a.grantee <> nspowner
UNION ALL
SELECT concat_ws(' ', 'access default', defaclrole::regrole, defaclnamespace::regnamespace, defaclobjtype, a.grantee::regrole, a.privilege_type)
FROM pg_default_acl, aclexplode(defaclacl) a;
