package schemas

import (
	"cmp"
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// importVersion plans a version with the id that it has in another registry. The schema need not compile: the source's clients may be
// able to use it, and its records exist.
func (s *State) importVersion(ctx context.Context, q Request, log Log) (Version, []Record, error) {
	schema, guid, err := s.importSchema(ctx, q, log)
	if err != nil {
		return Version{}, nil, cmp.Or(ctx.Err(), err)
	}
	for _, v := range slices.Backward(s.versions(q.Subject, Live)) {
		switch {
		case v.ID != q.ID || q.Version > 0 && q.Version != v.Number:
		case s.HasGUID(v.Schema, guid):
			return v, nil, nil
		default:
			return v, []Record{v.recordWith(guid)}, nil
		}
	}
	number := q.Version
	if number <= 0 {
		number, err = s.nextNumber(q.Subject)
	}
	if err != nil {
		return Version{}, nil, err
	}
	if old, err := s.Version(q.Subject, number, WithDeleted); err == nil && old.ID != q.ID {
		return Version{}, nil, Errorf(NotPermitted, "version %d of subject %q already has id %d", number, q.Subject, old.ID)
	}
	v := Version{Schema: schema, Subject: q.Subject, Number: number}
	if s.refersToItself(v) {
		return Version{}, nil, Errorf(InvalidSchema, "invalid references: they lead back to version %d of subject %q", number, q.Subject)
	}
	return v, []Record{v.recordWith(guid)}, nil
}

// refersToItself finds a cycle of references, whose versions could not be deleted.
func (s *State) refersToItself(v Version) bool {
	seen := map[*Schema]bool{}
	for pending := slices.Clone(v.References); len(pending) > 0; pending = pending[1:] {
		r := pending[0]
		if subject, _ := cutContext(r.Subject); subject == v.Subject && r.Version == v.Number {
			return true
		}
		if target, err := s.resolve(r, WithDeleted); err == nil && !seen[target.Schema] {
			seen[target.Schema] = true
			pending = append(pending, target.References...)
		}
	}
	return false
}

// importSchema keeps the text, the metadata and the rules as they are given, because GUIDs derive from them. If the id has an equal schema,
// it returns that, and the GUID may be a further one for it.
func (s *State) importSchema(ctx context.Context, q Request, log Log) (*Schema, GUID, error) {
	c, err := s.prepare(q.Definition)
	if err != nil {
		return nil, GUID{}, err
	}
	if slices.ContainsFunc(c.References, func(r Reference) bool { return r.Version == Latest }) { // its meaning would change
		return nil, GUID{}, c.invalid
	}
	schema := s.ids[q.ID].Schema
	switch {
	case schema == nil:
		schema = newSchema(q.ID, c.Definition)
	case !s.equalImport(ctx, c, schema):
		return nil, GUID{}, Errorf(NotPermitted, "id %d has been given to another schema", q.ID)
	}
	if q.GUID == "" {
		return schema, schema.GUID, nil
	}
	guid, err := ParseGUID(q.GUID)
	if err != nil {
		return nil, guid, Errorf(InvalidSchema, "%v", err)
	}
	if !schema.hashes.include(guid) { // nothing else shows that the two belong together
		if holder, err := s.ByGUID(guid); err == nil && !s.equalImport(ctx, c, holder) {
			return nil, guid, Errorf(NotPermitted, "GUID %v has been given to another schema, whose id is %d", guid, holder.ID)
		}
	}
	if s.ids[q.ID].Schema == nil {
		schema.GUID = guid
	}
	return schema, guid, nil
}

// equalImport compiles a prepared candidate only if its text differs from the stored one.
func (s *State) equalImport(ctx context.Context, c *candidate, stored *Schema) bool {
	if s.equal(ctx, c, stored) {
		return true
	}
	compiled, err := s.parse(new(format.Parser), c.Definition)
	return err == nil && s.equal(ctx, compiled, stored)
}
