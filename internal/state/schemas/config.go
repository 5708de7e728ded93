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

// Config is the config of a subject or of the registry. A subject inherits each of the first three fields that it lacks.
type Config struct {
	Level     Level `json:"compatibilityLevel,omitempty"`
	Normalize *bool `json:"normalize,omitempty"`
	// ValidateNew, if false, admits new schemas with the defects that stored ones may have, such as invalid defaults.
	ValidateNew *bool `json:"validateNewSchemas,omitempty"`
	// Alias is the subject that requests for this one mean, except those for its config and mode.
	Alias string `json:"alias,omitempty"`
	Contracts
}

// Contracts is the part of a config that concerns metadata and rules. As on Confluent's server, a subject inherits it only if it has no
// config at all.
type Contracts struct {
	// Group is a property of the metadata. Versions that differ in it need not be compatible.
	Group string `json:"compatibilityGroup,omitempty"`
	// A new version's own metadata and rules take precedence over the defaults, and the overrides over both.
	DefaultMetadata  Object `json:"defaultMetadata,omitempty"`
	OverrideMetadata Object `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   Object `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  Object `json:"overrideRuleSet,omitempty"`
}

func (c Contracts) hasDefaults() bool { return c != Contracts{Group: c.Group} }

func isTrue(flag *bool) bool  { return flag != nil && *flag }
func isFalse(flag *bool) bool { return flag != nil && !*flag }

// ConfigChange is the fields that a request or a record sets. Those of [Contracts] and the alias are cleared by an empty value.
type ConfigChange struct {
	Config // as the change leaves an empty config

	fields map[string]any // the valid ones
}

// ParseConfig reads the fields of a request or a record. With an error it still returns the valid ones.
func ParseConfig(fields map[string]any) (change ConfigChange, invalid error) {
	change.fields = map[string]any{}
	for _, name := range fieldOrder(fields) {
		switch used, err := change.set(name, fields[name]); {
		case err != nil:
			invalid = err
		case used:
			change.fields[name] = fields[name]
		}
	}
	return change, invalid
}

// fieldOrder returns the names of fields so that "compatibility" comes after "compatibilityLevel", and takes precedence.
func fieldOrder(fields map[string]any) []string {
	names := slices.Sorted(maps.Keys(fields))
	slices.Reverse(names)
	return names
}

// set changes one field. It ignores those that clients send for the features that they do not use.
func (c *Config) set(name string, value any) (used bool, _ error) {
	flags := map[string]**bool{"normalize": &c.Normalize, "validateNewSchemas": &c.ValidateNew}
	texts := map[string]*string{"alias": &c.Alias, "compatibilityGroup": &c.Group}
	objects := map[string]*Object{
		"defaultMetadata": &c.DefaultMetadata, "overrideMetadata": &c.OverrideMetadata,
		"defaultRuleSet": &c.DefaultRuleSet, "overrideRuleSet": &c.OverrideRuleSet,
	}
	on, isBool := value.(bool)
	empty := value == false || value == "" || prune(value)
	switch {
	case (name == "compatibility" || name == "compatibilityLevel") && value != nil:
		level := Level(strings.ToUpper(fmt.Sprint(value)))
		if _, known := levels[level]; !known {
			return false, Errorf(InvalidConfig, "invalid compatibility level %.40q: expected one of %v", level, slices.Sorted(maps.Keys(levels)))
		}
		c.Level = level
	case flags[name] != nil && isBool:
		*flags[name] = &on
	case name == "alias" && textIn(value) != "":
		alias, err := ParseSubject(textIn(value))
		if err != nil {
			return false, Errorf(InvalidConfig, "invalid alias: %v", err)
		}
		c.Alias = alias
	case texts[name] != nil && (empty || textIn(value) != ""):
		*texts[name] = textIn(value)
	case objects[name] != nil && (empty || objectIn(value) != nil):
		*objects[name] = pruned(objectIn(value))
	case empty:
		return false, nil
	case flags[name] != nil || texts[name] != nil || objects[name] != nil:
		return false, Errorf(InvalidConfig, "the config field %q has a value of the wrong type", name)
	default:
		return false, Errorf(InvalidConfig, "unsupported config field %.40q", name)
	}
	return true, nil
}

func describeScope(subject string) string {
	if subject == Global {
		return "the registry"
	}
	return fmt.Sprintf("subject %q", subject)
}

// Config returns the config that applies to a subject.
func (s *State) Config(subject string) Config {
	global := s.configs[Global]
	c, set := s.configs[subject]
	if !set {
		c.Contracts = global.Contracts
	}
	c.Level = cmp.Or(c.Level, global.Level, defaultLevel)
	c.Normalize = cmp.Or(c.Normalize, global.Normalize)
	c.ValidateNew = cmp.Or(c.ValidateNew, global.ValidateNew)
	return c
}

// Aliased returns the subject that requests for a subject mean. An alias of an alias is not followed.
func (s *State) Aliased(subject string) string { return cmp.Or(s.configs[subject].Alias, subject) }

// Aliases returns the sorted aliases that have a prefix, by the subject that they stand for.
func (s *State) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.configs)) {
		if target := s.configs[name].Alias; target != "" && name != Global && strings.HasPrefix(name, prefix) {
			aliases[target] = append(aliases[target], name)
		}
	}
	return aliases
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

// SetConfig plans a change of a config.
func (s *State) SetConfig(subject string, change ConfigChange, log Log) ([]Record, error) {
	switch {
	case len(change.fields) == 0:
		return nil, Errorf(InvalidConfig, "the config is empty: expected a field such as compatibility")
	case subject == Global && change.Alias != "":
		return nil, Errorf(InvalidConfig, "only a subject can be an alias")
	}
	err := cmp.Or(checkRules(change.DefaultRuleSet), checkRules(change.OverrideRuleSet),
		checkMetadata(change.DefaultMetadata), checkMetadata(change.OverrideMetadata))
	if err != nil {
		return nil, err
	}
	if change.Alias != "" {
		if by := s.Referrers(WithDeleted, s.subjects[subject]...); len(by) > 0 { // clients would read other types
			return nil, Errorf(InvalidConfig, "subject %q cannot be an alias, because subject %q refers to it", subject, by[0].Subject)
		}
	}
	old := s.configs[subject]
	c := old
	for _, name := range fieldOrder(change.fields) {
		_, _ = c.set(name, change.fields[name]) // they are valid
	}
	k := key{Type: keyConfig, Subject: subject}
	switch {
	case slices.Equal(encode(c), encode(old)):
		return nil, nil
	case c == Config{}:
		return s.tombstones(k), s.CheckMode(subject)
	}
	return []Record{k.record(configValue{subject, c})}, s.CheckMode(subject)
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
