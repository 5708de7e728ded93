package schemas

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// maxViolations limits the reasons for one incompatibility.
const maxViolations = 50

// Check returns the reasons why a schema is incompatible with a version. For version 0, it returns those that a registration would get.
func (s *State) Check(ctx context.Context, q Request, version int32) ([]string, error) {
	q.ID = 0
	q.Version = 0
	c, found, err := s.findRegistered(ctx, q)
	if err != nil || found != nil && version == 0 {
		return nil, err
	}
	against := s.versions(q.Subject, Live)
	if version > 0 || version == Latest && len(against) > 0 {
		v, err := s.Version(q.Subject, version, Live)
		if err != nil {
			return nil, err
		}
		against = []Version{v}
	}
	return s.check(ctx, c, s.Config(q.Subject), against)
}

// sameGroup returns the versions whose metadata has the same value for a property as the candidate's, or lacks it too.
func sameGroup(c *candidate, property string, versions []Version) []Version {
	if property == "" {
		return versions
	}
	group := textIn(c.properties()[property])
	return slices.DeleteFunc(slices.Clone(versions), func(v Version) bool { return textIn(v.properties()[property]) != group })
}

// check validates a new schema, and returns its violations with the newest version that has any.
func (s *State) check(ctx context.Context, c *candidate, config Config, against []Version) (reasons []string, _ error) {
	if err := s.validate(ctx, c, config, against); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	rule := levels[config.Level]
	if !rule.backward && !rule.forward {
		return nil, nil
	}
	for _, v := range slices.Backward(sameGroup(c, config.Group, against)) {
		earlier, err := s.compile(c.parser, &v.Definition)
		if err != nil {
			return []string{fmt.Sprintf("version %d cannot be compared, because it is invalid: %.1000s", v.Number, err)}, nil
		}
		report := func(direction string, violations []format.Violation) {
			for _, violation := range violations[:min(len(violations), maxViolations)] {
				reasons = append(reasons, fmt.Sprintf("%.1000s (%s, against version %d)", violation, direction, v.Number))
			}
		}
		if rule.backward {
			report("backward", format.Check(c.parsed, earlier))
		}
		if rule.forward {
			report("forward", format.Check(earlier, c.parsed))
		}
		if len(reasons) > 0 || !rule.transitive || ctx.Err() != nil {
			break
		}
	}
	return reasons, ctx.Err()
}

// validate makes the checks that do not apply to a look-up or an import.
func (s *State) validate(ctx context.Context, c *candidate, config Config, earlier []Version) error {
	if err := c.unusable(); err != nil {
		return err
	}
	for _, r := range c.References {
		if _, err := s.resolve(r, Live); err != nil {
			return err
		}
		if subject := s.Aliased(r.Subject); subject != r.Subject { // clients would read that one
			return Errorf(InvalidSchema, "invalid reference %.200q: subject %q is an alias, so refer to %q", r.Name, r.Subject, subject)
		}
	}
	_, err := s.sources(&c.Definition) // the text to store may be larger than the given one
	if c.invalid == nil || isFalse(config.ValidateNew) || s.findEqual(ctx, c) != nil {
		return err // another subject may share a stored schema, with its defects
	}
	if err == nil && c.format() == format.Avro && len(earlier) > 0 {
		if previous, err := s.compile(c.parser, &earlier[len(earlier)-1].Definition); err == nil {
			if err := c.parsed.ValidateAfter(previous); err != nil {
				return Errorf(InvalidSchema, "invalid schema: %.1000s", err)
			}
			return nil
		}
	}
	return c.invalid
}
