package quota

import "github.com/whippetmq/whippet/wire"

// Wire returns the entity as Whippet's commands carry it.
func (e Entity) Wire() (parts wire.QuotaEntity) {
	for entityType, p := range e.Parts {
		parts = append(parts, wire.QuotaPart{Type: entityType, Default: p.Kind == Default, Name: p.Name})
	}
	return parts
}

// ParseEntity is the inverse of [Entity.Wire]. It does not validate the entity.
func ParseEntity(parts wire.QuotaEntity) (e Entity, _ error) {
	for _, p := range parts {
		part := Name(p.Name)
		if p.Default {
			part.Kind = Default
		}
		if err := e.Set(p.Type, part); err != nil {
			return e, err
		}
	}
	return e, nil
}

// Wire returns the entry as Whippet's commands carry it.
func (e Entry) Wire() wire.Quota {
	q := wire.Quota{Entity: e.Entity.Wire()}
	for key, value := range e.Values.All {
		q.Values = append(q.Values, wire.QuotaValue{Key: key.String(), Value: value})
	}
	return q
}

// Wire returns the change as Whippet's commands carry it.
func (c Change) Wire() wire.QuotaChange {
	return wire.QuotaChange{Entity: c.Entity.Wire(), QuotaValue: wire.QuotaValue{Key: c.Key.String(), Value: c.Value}, Remove: c.Remove}
}

// ParseChange is the inverse of [Change.Wire], and validates the change.
func ParseChange(w wire.QuotaChange) (c Change, err error) {
	c.Value, c.Remove = w.Value, w.Remove
	if c.Entity, err = ParseEntity(w.Entity); err != nil {
		return c, err
	}
	if c.Key, err = ParseKey(w.Key); err != nil {
		return c, err
	}
	return c, c.Validate()
}
