package schemas

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
)

// State is the result of replaying a log. It is safe for concurrent use.
type State struct {
	subjects  map[string][]Version // sorted by number; never empty
	ids       map[int32]claim
	guids     map[GUID]int32    // the further GUIDs that imports have given to existing ids
	configs   map[string]Config // by subject, or Global
	modes     map[string]Mode   // likewise
	spellings map[key][]string  // other than this registry's

	highest     int32
	marker      marker // the last one
	commits     int
	logBytes    int64
	markedBytes int64 // logBytes at the last marker

	warnings []string // the first maxWarnings
	problems int
}

// claim is the schema of an id. It outlives a permanent deletion, so that no import gives the id to another schema.
type claim struct {
	*Schema

	versions int
}

// Version is a version of a subject.
type Version struct {
	*Schema

	Subject string
	Number  int32
	Deleted bool // softly
}

// Latest is the number that selects a subject's newest version.
const Latest = -1

// Filter selects versions by whether they are soft-deleted.
type Filter uint8

// Filters.
const (
	Live Filter = iota
	WithDeleted
	OnlyDeleted
)

func (f Filter) selects(v Version) bool { return f == WithDeleted || v.Deleted == (f == OnlyDeleted) }

// New returns the state of an empty log.
func New() *State {
	return &State{
		subjects: map[string][]Version{}, ids: map[int32]claim{}, configs: map[string]Config{}, modes: map[string]Mode{},
		spellings: map[key][]string{}, guids: map[GUID]int32{},
	}
}

// HighestID returns the highest id that has been assigned or skipped.
func (s *State) HighestID() int32 { return s.highest }

// LogBytes returns the size of all replayed keys and values.
func (s *State) LogBytes() int64 { return s.logBytes }

// Commits returns the number of replayed markers.
func (s *State) Commits() int { return s.commits }

// HasForeignTail reports whether another program wrote the last record, since every change of this registry ends with a marker.
func (s *State) HasForeignTail() bool { return s.logBytes > s.markedBytes }

// Schemas yields the schemas that are not permanently deleted, in no order.
func (s *State) Schemas() iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for _, c := range s.ids {
			if c.versions > 0 && !yield(c.Schema) {
				return
			}
		}
	}
}

// ByID returns the schema with an id.
func (s *State) ByID(id int32) (*Schema, error) {
	if c := s.ids[id]; c.versions > 0 {
		return c.Schema, nil
	}
	return nil, Errorf(SchemaNotFound, "schema %d not found", id)
}

// HasGUID reports whether a record with a GUID means a schema. Its producer may have had the GUID from another registry or release.
func (s *State) HasGUID(schema *Schema, guid GUID) bool {
	return guid == schema.GUID || schema.hashes.include(guid) || s.guids[guid] == schema.ID
}

// ByGUID returns the schema with a GUID. Of several, it returns the one with the lowest id.
func (s *State) ByGUID(guid GUID) (found *Schema, _ error) {
	for schema := range s.Schemas() {
		if s.HasGUID(schema, guid) && (found == nil || schema.ID < found.ID) {
			found = schema
		}
	}
	if found == nil {
		return nil, Errorf(SchemaNotFound, "schema %q not found", guid)
	}
	return found, nil
}

// Subjects returns the sorted subjects with a prefix. A subject is deleted if all its versions are.
func (s *State) Subjects(prefix string, f Filter) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.subjects)), func(name string) bool {
		return !strings.HasPrefix(name, prefix) || !f.selects(Version{Deleted: !slices.ContainsFunc(s.subjects[name], Live.selects)})
	})
}

func (s *State) versions(subject string, f Filter) []Version {
	return slices.DeleteFunc(slices.Clone(s.subjects[subject]), func(v Version) bool { return !f.selects(v) })
}

// Versions returns the versions of a subject, oldest first.
func (s *State) Versions(subject string, f Filter) ([]Version, error) {
	found := s.versions(subject, f)
	if len(found) == 0 && (f == Live || s.subjects[subject] == nil) {
		return nil, Errorf(SubjectNotFound, "subject %q not found", subject)
	}
	return found, nil
}

// Version returns a version of a subject, or the [Latest].
func (s *State) Version(subject string, number int32, f Filter) (Version, error) {
	for _, v := range slices.Backward(s.subjects[subject]) {
		if f.selects(v) && (number == Latest || number == v.Number) {
			return v, nil
		}
	}
	_, err := s.Versions(subject, f)
	return Version{}, cmp.Or(err, Errorf(VersionNotFound, "version %d of subject %q not found", number, subject))
}

// LatestWith returns the newest version of a subject whose metadata has all these properties.
func (s *State) LatestWith(subject string, properties map[string]string, f Filter) (Version, error) {
	versions, err := s.Versions(subject, f)
	for _, v := range slices.Backward(versions) {
		if v.hasProperties(properties) {
			return v, nil
		}
	}
	return Version{}, cmp.Or(err, Errorf(SchemaNotFound, "no version of subject %q has these metadata properties", subject))
}

// Select returns the matching versions of all subjects, sorted by subject and number.
func (s *State) Select(f Filter, matches func(Version) bool) (found []Version) {
	for _, versions := range s.subjects {
		for _, v := range versions {
			if f.selects(v) && matches(v) {
				found = append(found, v)
			}
		}
	}
	slices.SortFunc(found, func(a, b Version) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
	})
	return found
}

// Referrers returns the versions that refer to any of some versions of one subject, which are sorted. It omits those themselves.
func (s *State) Referrers(f Filter, targets ...Version) []Version {
	isTarget := func(subject string, number int32) bool {
		i, found := search(targets, number)
		return found && targets[i].Subject == subject
	}
	return s.Select(f, func(v Version) bool {
		return slices.ContainsFunc(v.References, func(r Reference) bool { return isTarget(r.Subject, r.Version) }) &&
			!isTarget(v.Subject, v.Number)
	})
}

func search(versions []Version, number int32) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v Version, n int32) int { return cmp.Compare(v.Number, n) })
}
