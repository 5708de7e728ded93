package schemas

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
)

const maxWarnings = 20

// replay is a state under construction.
type replay struct {
	*State

	owned map[string]bool // the subjects whose versions it no longer shares with the previous state
	*decoder

	foreign bool // another registry wrote the records before the current one
}

// Apply returns the state after further records, which it does not keep. A record that cannot be applied becomes a warning.
func (s *State) Apply(records []Record) *State {
	if len(records) == 0 {
		return s
	}
	r := replay{State: new(*s), owned: map[string]bool{}, decoder: new(decoder)}
	r.subjects, r.ids, r.spellings = maps.Clone(s.subjects), maps.Clone(s.ids), maps.Clone(s.spellings)
	r.configs, r.modes, r.warnings = maps.Clone(s.configs), maps.Clone(s.modes), slices.Clip(s.warnings)
	r.guids = maps.Clone(s.guids)
	for _, record := range records {
		r.foreign = r.Foreign()
		r.logBytes += int64(len(record.Key) + len(record.Value))
		if err := r.applyRecord(record); err != nil {
			if r.problems++; r.problems <= maxWarnings {
				r.warnings = append(r.warnings, fmt.Sprintf("record at offset %d: %.400s", record.Offset, err))
			}
		}
	}
	return r.State
}

// Warnings describes the conflicts, malformed records and other contexts in the log.
func (s *State) Warnings() []string {
	warnings := slices.Clone(s.warnings)
	if s.problems > maxWarnings {
		warnings = append(warnings, fmt.Sprintf("%d more records have problems", s.problems-maxWarnings))
	}
	return warnings
}

func (r replay) applyRecord(record Record) error {
	var k struct {
		key
		Seq *uint64 `json:"seq"` // the offset that an optimistic writer expected
	}
	if err := r.decode(record.Key, &k); err != nil {
		return fmt.Errorf("skipped: malformed key: %w", err)
	}
	if len(record.Value) > 0 && k.Seq != nil && *k.Seq != record.Offset {
		return nil // its writer lost a race, and never acknowledged it
	}
	var supported bool
	if k.Subject, supported = cutContext(k.Subject); !supported {
		return fmt.Errorf("skipped: subject %q belongs to another context", k.Subject)
	}
	r.trackSpelling(k.key, record)
	if len(record.Value) == 0 {
		r.applyTombstone(k.key)
		return nil
	}
	switch k.Type {
	case keySchema:
		return applyValue(r, k.key, record.Value, r.putVersion)
	case keyConfig:
		return applyValue(r, k.key, record.Value, r.putConfig)
	case keyMode:
		return applyValue(r, k.key, record.Value, r.putMode)
	case keyDeleteSubject:
		return applyValue(r, k.key, record.Value, r.deleteSubject)
	case keyMarker:
		return applyValue(r, k.key, record.Value, r.putMarker)
	case keyClearSubject:
		for _, v := range r.Select(OnlyDeleted, func(v Version) bool { return k.Subject == Global || k.Subject == v.Subject }) {
			r.applyTombstone(v.key())
		}
		return nil
	}
	return fmt.Errorf("skipped: unsupported key type %q", k.Type)
}

func applyValue[T any](r replay, k key, text []byte, apply func(key, T) error) error {
	var value T
	if err := r.decode(text, &value); err != nil {
		return fmt.Errorf("skipped: malformed value: %w", err)
	}
	return apply(k, value)
}

func (r replay) trackSpelling(k key, record Record) {
	if k.Type == keyMarker || bytes.Equal(record.Key, k.spell()) {
		return
	}
	spelling := string(record.Key)
	r.spellings[k] = slices.DeleteFunc(slices.Clone(r.spellings[k]), func(known string) bool { return known == spelling })
	if len(record.Value) > 0 {
		r.spellings[k] = append(r.spellings[k], spelling)
	}
}

// ownVersions returns the versions of a subject for modification.
func (r replay) ownVersions(subject string) []Version {
	if shared := r.subjects[subject]; shared != nil && !r.owned[subject] {
		r.subjects[subject], r.owned[subject] = slices.Clone(shared), true
	}
	return r.subjects[subject]
}

// applyTombstone needs no earlier soft deletion, which compaction may have removed.
func (r replay) applyTombstone(k key) {
	switch k.Type {
	case keyConfig:
		delete(r.configs, k.Subject)
	case keyMode:
		delete(r.modes, k.Subject)
	case keySchema:
		versions := r.ownVersions(k.Subject)
		i, found := search(versions, k.Version)
		if !found {
			return
		}
		c := r.ids[versions[i].ID]
		r.ids[c.ID] = claim{c.Schema, c.versions - 1}
		if r.subjects[k.Subject] = slices.Delete(versions, i, i+1); len(versions) == 1 {
			delete(r.subjects, k.Subject)
		}
	}
}

func (r replay) putVersion(k key, value schemaValue) (conflict error) {
	if r.highest = max(r.highest, value.ID); k.Subject == "" || k.Version < 1 || value.ID < 1 {
		return errors.New("skipped: a schema needs a subject, and a positive version and id")
	}
	c := r.ids[value.ID]
	switch {
	case c.versions == 0:
		c.Schema = r.schemaOf(value)
	case c.Text != value.Text || !c.equalButForText(&value.Definition, contractOf(&value.Definition)):
		conflict = fmt.Errorf("version %d of subject %q claims id %d for another schema: the first one is served", k.Version, k.Subject, c.ID)
	case len(value.MD5) == len(GUID{}) && !r.HasGUID(c.Schema, GUID(value.MD5)):
		r.guids[GUID(value.MD5)] = c.ID
	}
	v, versions := Version{c.Schema, k.Subject, k.Version, value.Deleted}, r.ownVersions(k.Subject)
	i, found := search(versions, v.Number)
	switch {
	case !found:
		versions = slices.Insert(versions, i, v)
		c.versions++
	case versions[i].ID != v.ID: // the former id stays known, since records may carry it
		conflict = fmt.Errorf("version %d of subject %q changes its id from %d to %d", v.Number, v.Subject, versions[i].ID, v.ID)
		c.versions++
	}
	versions[i], r.subjects[v.Subject], r.ids[v.ID] = v, versions, c
	return conflict
}

// schemaOf gives a schema the GUID that its writer reported. If a compaction has hidden who that was, it reports its other GUID.
func (r replay) schemaOf(value schemaValue) *Schema {
	schema := newSchema(value.ID, value.Definition)
	switch {
	case len(value.MD5) == len(GUID{}):
		schema.GUID = GUID(value.MD5)
	case !r.foreign:
		schema.GUID = schema.hashes.legacy
	}
	return schema
}

func (r replay) deleteSubject(k key, value deleteSubjectValue) error {
	versions := r.ownVersions(k.Subject)
	for i, v := range versions {
		versions[i].Deleted = v.Deleted || v.Number <= value.Version
	}
	return nil
}

func (r replay) putConfig(k key, fields map[string]any) error {
	delete(fields, "subject")
	change, err := ParseConfig(fields)
	r.configs[k.Subject] = change.Config
	if err != nil {
		return fmt.Errorf("a part of the config of %s is ignored: %w", describeScope(k.Subject), err)
	}
	return nil
}

func (r replay) putMode(k key, value modeValue) error {
	mode, err := ParseMode(string(value.Mode))
	if err != nil {
		return fmt.Errorf("skipped: %w", err)
	}
	r.modes[k.Subject] = mode
	return nil
}

func (r replay) putMarker(_ key, m marker) error {
	if m.TopicID != "" {
		r.marker, r.highest, r.markedBytes = m, max(r.highest, m.Highest), r.logBytes
		r.commits++
	}
	return nil
}
