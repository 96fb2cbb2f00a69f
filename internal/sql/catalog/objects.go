package catalog

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/types"
)

// objects holds the routines, enumerated types or domains of all databases. Clones share their nodes.
type objects[T object] struct {
	byOID     *tree[types.OID, T]
	byName    *tree[objectKey, T]
	byMention *tree[mentionKey, struct{}]
}

type object interface {
	key() objectKey
	mentions() []Mention // possibly some twice
}

// objectKey orders objects by their unqualified names.
type objectKey struct {
	database types.OID
	name     string
	oid      types.OID
}

func newObjects[T object]() objects[T] {
	return objects[T]{newOIDTree[T](), newTree[objectKey, T](func(a, b objectKey) int {
		return cmp.Or(cmp.Compare(a.database, b.database), strings.Compare(a.name, b.name), cmp.Compare(a.oid, b.oid))
	}), newTree[mentionKey, struct{}](compareMentionKeys)}
}

func (s objects[T]) clone() objects[T] {
	return objects[T]{s.byOID.clone(), s.byName.clone(), s.byMention.clone()}
}

func (s objects[T]) empty() bool { return s.byOID.items.Len() == 0 }

func (s objects[T]) put(object T) {
	key := object.key()
	s.remove(key.oid)
	s.byOID.put(key.oid, object)
	s.byName.put(key, object)
	for _, m := range object.mentions() {
		s.byMention.put(mentionKey{m, key.oid}, struct{}{})
	}
}

func (s objects[T]) remove(oid types.OID) {
	if object, ok := s.byOID.get(oid); ok {
		s.byOID.delete(oid)
		s.byName.delete(object.key())
		for _, m := range object.mentions() {
			s.byMention.delete(mentionKey{m, oid})
		}
	}
}

// in returns the objects of a database in order of OID.
func (s objects[T]) in(database types.OID) (out []T) {
	for _, object := range s.byOID.all() {
		if object.key().database == database {
			out = append(out, object)
		}
	}
	return out
}

// named returns a database's objects of a name in all schemas, in order of OID.
func (s objects[T]) named(database types.OID, name string) (out []T) {
	for key, object := range s.byName.from(objectKey{database: database, name: name}) {
		if key.database != database || key.name != name {
			break
		}
		out = append(out, object)
	}
	return out
}
