package schemas

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Global is the subject of the registry's own config and mode.
const Global = ""

// Level is a compatibility level.
type Level string

const defaultLevel Level = "BACKWARD"

// levels says whether a new schema must read earlier data, whether earlier schemas must read its data, and whether all versions count.
var levels = map[Level]struct{ backward, forward, transitive bool }{
	"NONE":                {},
	"BACKWARD":            {backward: true},
	"BACKWARD_TRANSITIVE": {backward: true, transitive: true},
	"FORWARD":             {forward: true},
	"FORWARD_TRANSITIVE":  {forward: true, transitive: true},
	"FULL":                {backward: true, forward: true},
	"FULL_TRANSITIVE":     {backward: true, forward: true, transitive: true},
}

// Config is the config of a subject or of the registry. A zero field is inherited.
type Config struct {
	Level     Level `json:"compatibilityLevel,omitempty"`
	Normalize *bool `json:"normalize,omitempty"`
}

func (c Config) or(fallback Config) Config {
	return Config{cmp.Or(c.Level, fallback.Level), cmp.Or(c.Normalize, fallback.Normalize)}
}

// ParseConfig reads the fields of a request or a record. With an error it still returns the valid ones.
func ParseConfig(fields map[string]any) (c Config, err error) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		value := fields[name]
		switch on, isBool := value.(bool); {
		case value == nil:
		case name == "compatibility", name == "compatibilityLevel":
			level := Level(strings.ToUpper(fmt.Sprint(value)))
			if _, known := levels[level]; known {
				c.Level = cmp.Or(c.Level, level)
			} else {
				err = Errorf(InvalidConfig, "invalid compatibility level %.40q: expected one of %v", level, slices.Sorted(maps.Keys(levels)))
			}
		case name == "normalize" && isBool:
			c.Normalize = &on
		case value != false && value != "" && !prune(value): // clients send the features that they do not use, too
			err = Errorf(InvalidConfig, "unsupported config field %.40q: expected compatibility, or normalize with a boolean", name)
		}
	}
	return c, err
}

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

func describeScope(subject string) string {
	if subject == Global {
		return "the registry"
	}
	return fmt.Sprintf("subject %q", subject)
}

// Config returns the config that applies to a subject.
func (s *State) Config(subject string) Config {
	return s.configs[subject].or(s.configs[Global]).or(Config{Level: defaultLevel})
}

// OwnConfig returns the config that is set for a subject. The registry always has one.
func (s *State) OwnConfig(subject string) (Config, error) {
	if subject == Global {
		return s.Config(Global), nil
	}
	if c, set := s.configs[subject]; set {
		return c, nil
	}
	return Config{}, Errorf(ConfigNotFound, "subject %q has no config of its own", subject)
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

// SetConfig plans to set the fields that a config has.
func (s *State) SetConfig(subject string, c Config) ([]Record, error) {
	if c == (Config{}) {
		return nil, Errorf(InvalidConfig, "the config is empty: expected compatibility or normalize")
	}
	old := s.configs[subject]
	if c = c.or(old); slices.Equal(encode(c), encode(old)) {
		return nil, nil
	}
	return []Record{key{Type: keyConfig, Subject: subject}.record(configValue{subject, c})}, s.CheckMode(subject)
}

// DeleteConfig plans to delete a config, which it returns.
func (s *State) DeleteConfig(subject string) (Config, []Record, error) {
	old, err := s.OwnConfig(subject)
	if err != nil {
		return old, nil, Errorf(SubjectNotFound, "%v", err)
	}
	if _, set := s.configs[subject]; !set {
		return old, nil, nil
	}
	return old, s.tombstones(key{Type: keyConfig, Subject: subject}), s.CheckMode(subject)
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

// DeleteMode plans to delete a mode, which it returns.
func (s *State) DeleteMode(subject string) (Mode, []Record, error) {
	old, err := s.OwnMode(subject)
	if err != nil {
		return old, nil, Errorf(SubjectNotFound, "%v", err)
	}
	if _, set := s.modes[subject]; !set {
		return old, nil, nil
	}
	return old, s.tombstones(key{Type: keyMode, Subject: subject}), nil
}
