package schemas

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Mode says which changes a subject accepts.
type Mode string

// Modes.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // as the global mode, it overrides those of subjects
	Import           Mode = "IMPORT"
)

// ParseMode reads a mode.
func ParseMode(text string) (Mode, error) {
	mode, all := Mode(strings.ToUpper(text)), []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}
	if !slices.Contains(all, mode) {
		return "", Errorf(InvalidMode, "invalid mode %.40q: expected one of %v", text, all)
	}
	return mode, nil
}

// Mode returns the mode that applies to a subject.
func (s *State) Mode(subject string) Mode {
	if s.modes[Global] == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	return cmp.Or(s.modes[subject], s.modes[Global], ReadWrite)
}

// OwnMode returns the mode that is set for a subject. The registry always has one.
func (s *State) OwnMode(subject string) (Mode, error) {
	if mode, set := s.modes[subject]; set || subject == Global {
		return cmp.Or(mode, ReadWrite), nil
	}
	return "", Errorf(ModeNotFound, "subject %q has no mode of its own", subject)
}

// CheckMode returns an error if a subject is read-only.
func (s *State) CheckMode(subject string) error {
	if mode := s.Mode(subject); mode == ReadOnly || mode == ReadOnlyOverride {
		return Errorf(NotPermitted, "%s is in %s mode", describeScope(subject), mode)
	}
	return nil
}

// SetMode plans to set a mode. Unless it is forced, an import can begin only where there are no versions.
func (s *State) SetMode(subject string, mode Mode, force bool) ([]Record, error) {
	inScope := func(v Version) bool { return subject == Global || v.Subject == subject }
	switch {
	case s.modes[subject] == mode && (subject != Global || !s.Foreign()): // a takeover needs a marker
		return nil, nil
	case mode == Import && !force && s.Mode(subject) != Import && len(s.Select(Live, inScope)) > 0:
		return nil, Errorf(NotPermitted, "%s has schemas: IMPORT mode needs force=true", describeScope(subject))
	}
	return []Record{key{Type: keyMode, Subject: subject}.record(modeValue{subject, mode})}, nil
}

// DeleteMode plans to delete a mode, which it returns. With the registry's mode, a recursive deletion takes those of all subjects.
func (s *State) DeleteMode(subject string, recursive bool) (_ Mode, records []Record, _ error) {
	old, err := s.OwnMode(subject)
	if err != nil {
		return old, nil, Errorf(SubjectNotFound, "%v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(s.modes)) {
		if name == subject || recursive && subject == Global {
			records = append(records, s.tombstones(key{Type: keyMode, Subject: name})...)
		}
	}
	return old, records, nil
}
