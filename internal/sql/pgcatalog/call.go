package pgcatalog

import (
	"context"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Call answers the catalog functions without a method of their own.
func (l *lookup) Call(_ context.Context, function string, args []types.Value) ([]types.Row, bool, error) {
	one := func(v types.Value) ([]types.Row, bool, error) { return []types.Row{{v}}, true, nil }
	switch function {
	case "pg_partition_ancestors", "pg_partition_tree":
		return l.partitionCall(function, args[0]), true, nil
	case "pg_partition_root":
		if rows := l.partitionCall(function, args[0]); rows != nil {
			return rows, true, nil
		}
		return one(types.Null)
	case "pg_last_xact_replay_timestamp": // as on a primary
		return one(types.Null)
	case "pg_available_extensions":
		var rows []types.Row
		for _, x := range catalog.AvailableExtensions {
			rows = append(rows, types.Row{types.Text(x.Name), types.Text(x.Version), types.Text(x.Comment)})
		}
		return rows, true, nil
	case "pg_identify_object_as_address":
		a, err := addresses{l}.of(object{types.OID(args[0].AsInt()), types.OID(args[1].AsInt()), int16(args[2].AsInt())})
		return []types.Row{a.row()}, true, err
	case "pg_get_object_address":
		row, err := addresses{l}.resolve(args)
		return []types.Row{row}, true, err
	case "txid_current":
		return one(types.Int(l.NextID()))
	case "pg_promote": // standbys answer themselves
		return nil, true, types.Errorf("55000", "recovery is not in progress").
			WithHint("Recovery control functions can only be executed during recovery.")
	case "pg_relation_is_publishable":
		r, ok := l.relationArg(args[0])
		return one(types.Bool(ok && r.Publishable()))
	case "pg_get_publication_tables":
		rows, err := l.view.publishedTables(args[0].AsText())
		return rows, true, err
	case "pg_sequence_last_value":
		if n, ok := l.view.node.LastValue(types.OID(args[0].AsInt())); ok {
			return one(types.Int(n))
		}
		return one(types.Null)
	case "pg_sequence_parameters":
		r, ok := l.relationArg(args[0])
		if !ok || r.Sequence == nil {
			return nil, true, types.Errorf("42P01", "sequence %s does not exist", types.ToText(types.T(types.OIDOID), args[0]))
		}
		s := r.Sequence
		return []types.Row{{
			types.Int(s.Start), types.Int(s.Min), types.Int(s.Max), types.Int(s.Increment), types.Bool(s.Cycle),
			types.Int(s.Cache), types.Int(int64(s.Type)),
		}}, true, nil
	}
	switch {
	case strings.HasPrefix(function, "pg_stat_get_"):
		return one(l.statistic(function, args[0]))
	case strings.HasPrefix(function, "_pg_"):
		value, err := l.view.infoHelper(function, args)
		return []types.Row{{value}}, true, err
	}
	return l.relationCall(function, args)
}

// relationCall answers the functions about one relation.
func (l *lookup) relationCall(function string, args []types.Value) ([]types.Row, bool, error) {
	one := func(v types.Value) ([]types.Row, bool, error) { return []types.Row{{v}}, true, nil }
	switch function {
	case "aclexplode":
		rows, err := l.view.explodeACL(args[0])
		return rows, true, err
	case "acldefault":
		return one(l.view.defaultACL(byte(args[0].AsInt()), types.OID(args[1].AsInt())))
	case "pg_collation_actual_version", "pg_database_collation_actual_version":
		return one(l.view.actualVersion(types.OID(args[0].AsInt()), function != "pg_collation_actual_version"))
	case "pg_column_compression":
		return one(types.Null)
	case "pg_relation_filenode", "pg_relation_is_updatable", "pg_column_is_updatable",
		"pg_get_replica_identity_index", "row_security_active":
	default:
		return nil, false, nil
	}
	r, ok := l.relationArg(args[0])
	if !ok {
		return one(types.Null)
	}
	switch function {
	case "pg_relation_filenode":
		return one(types.Int(int64(r.StorageID())))
	case "pg_relation_is_updatable":
		return one(types.Int(int64(l.view.relationWrites(r, args[1].AsBool()))))
	case "pg_column_is_updatable":
		return one(types.Bool(l.view.columnWritable(r, int16(args[1].AsInt()), args[2].AsBool())))
	case "row_security_active":
		return one(types.Bool(l.view.cat.RowSecurityApplies(l.view.cat.RoleOID(l.session.User()), r)))
	case "pg_get_replica_identity_index":
		if _, key := r.Identity(); key != nil {
			return one(types.Int(int64(key.OID)))
		}
	}
	return one(types.Null)
}

// defaultACL is acldefault(): the privileges on an object whose list is empty. Kinds are
// PostgreSQL's letters.
func (v *View) defaultACL(kind byte, owner types.OID) types.Value {
	acl := catalog.DefaultACL(catalog.ObjectKind(kind), owner)
	own := map[byte]string{'l': "U", 't': "C", 'T': "U", 'F': "U", 'S': "U", 'L': "rw"}
	if p := own[kind]; p != "" {
		if strings.IndexByte("flT", kind) >= 0 {
			acl = append(acl, catalog.Grant{Grantor: owner, Privileges: p})
		}
		acl = append(acl, catalog.Grant{Grantee: owner, Grantor: owner, Privileges: p})
	}
	var items []string
	for _, g := range acl {
		items = append(items, v.aclItem(g))
	}
	return arrayOf(types.ArrayOf(types.ACLItemOID), items, types.Text)
}
