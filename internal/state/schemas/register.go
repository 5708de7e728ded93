package schemas

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// maxViolations limits the reasons for one incompatibility.
const maxViolations = 50

// Request is a schema to register, look up or check under a subject.
type Request struct {
	Definition

	// ID and Version are absent unless they are positive.
	ID        int32  `json:"id"`
	Version   int32  `json:"version"`
	Subject   string `json:"-"`
	Normalize bool   `json:"-"`
}

// rewriteRule decides whether a stored Protobuf schema stands for a given one that is not equal to it.
type rewriteRule func(given, stored *format.Schema) bool

// certainRewrite is the rule for registrations. Without evidence of a rewrite, an added option or service is a new version.
func certainRewrite(given, stored *format.Schema) bool {
	return stored.ExpandsMaps() && !given.ExpandsMaps() && given.RewrittenAs(stored)
}

// match compiles a request, and finds the newest version of its subject that is equal, or else a rewrite. That is nil if there is none.
func (s *State) match(ctx context.Context, q Request, f Filter, rewritten rewriteRule) (*candidate, *Version, error) {
	given, err := s.parse(q.Definition)
	c := given
	if always := s.Config(q.Subject).Normalize; err == nil && (q.Normalize || always != nil && *always) {
		c, err = s.normalize(given)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, v := range slices.Backward(s.subjects[q.Subject]) {
		selected := f.selects(v) && (q.ID <= 0 || q.ID == v.ID) && (q.Version <= 0 || q.Version == v.Number)
		if selected && (s.equal(ctx, c, v.Schema) || s.equal(ctx, given, v.Schema)) {
			return c, &v, nil
		}
	}
	var found *Version
	if given.Type == format.Protobuf && q.ID <= 0 && q.Version <= 0 {
		found = s.findRewrite(ctx, given, s.versions(q.Subject, f), rewritten)
	}
	return c, found, ctx.Err()
}

func (s *State) findRewrite(ctx context.Context, c *candidate, versions []Version, rewritten rewriteRule) *Version {
	for _, v := range slices.Backward(versions) {
		if ctx.Err() != nil || !c.equalButForText(&v.Definition) || v.isDescriptor() || c.sieve.Excludes(v.Text) {
			continue
		}
		if stored, err := s.compile(&v.Definition); err == nil && rewritten(c.parsed, stored) {
			return &v
		}
	}
	return nil
}

// findWithEarlierImports finds a version that references rewrites of a candidate's imports. Once any client has registered the original of
// such a file, all clients reference that later version.
func (s *State) findWithEarlierImports(ctx context.Context, c *candidate, versions []Version) *Version {
	notLater := func(a, b Reference) bool { return a.Name == b.Name && a.Subject == b.Subject && a.Version <= b.Version }
	for _, v := range slices.Backward(versions) {
		if slices.Equal(v.References, c.References) || !slices.EqualFunc(v.References, c.References, notLater) {
			continue
		}
		earlier := *c
		earlier.References = v.References
		if found := s.findRewrite(ctx, &earlier, []Version{v}, (*format.Schema).RewrittenWithImportsAs); found != nil {
			return found
		}
	}
	return nil
}

// Lookup returns the version of a subject that has a schema.
func (s *State) Lookup(ctx context.Context, q Request, f Filter) (Version, error) {
	if _, err := s.Versions(q.Subject, f); err != nil {
		return Version{}, err
	}
	q.ID, q.Version = 0, 0
	c, found, err := s.match(ctx, q, f, (*format.Schema).RewrittenAs)
	if found == nil && err == nil && q.isDescriptor() {
		found, err = s.findWithEarlierImports(ctx, c, s.versions(q.Subject, f)), ctx.Err()
	}
	if found == nil {
		return Version{}, cmp.Or(err, Errorf(SchemaNotFound, "schema not found in subject %q", q.Subject))
	}
	return *found, nil
}

// Register plans a new version, or returns an existing one without records.
func (s *State) Register(ctx context.Context, q Request, log Log) (Version, []Record, error) {
	c, found, err := s.match(ctx, q, Live, certainRewrite)
	if found != nil {
		return *found, nil, nil
	}
	if err := cmp.Or(err, s.CheckMode(q.Subject)); err != nil {
		return Version{}, nil, err
	}
	last, _ := s.Version(q.Subject, Latest, WithDeleted) // zero for a new subject
	v := Version{Subject: q.Subject, Number: cmp.Or(max(q.Version, 0), last.Number+1)}
	switch importing := s.Mode(q.Subject) == Import; {
	case q.Version <= 0 && last.Number == math.MaxInt32:
		err = Errorf(InvalidVersion, "all version numbers of subject %q are used up", q.Subject)
	case importing && q.ID <= 0:
		err = Errorf(NotPermitted, "subject %q is in IMPORT mode, which needs an id", q.Subject)
	case importing:
		v.Schema, err = s.importSchema(ctx, q, v.Number)
	case q.ID > 0:
		err = Errorf(NotPermitted, "subject %q is not in IMPORT mode, so the registry assigns the id", q.Subject)
	case v.Number != last.Number+1:
		err = Errorf(InvalidSchema, "the next version of subject %q is %d, not %d", q.Subject, last.Number+1, v.Number)
	default:
		v.Schema, err = s.admitSchema(ctx, q.Subject, c, log)
	}
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return Version{}, nil, err
	}
	return v, []Record{v.record()}, nil
}

// importSchema keeps the text as it is given, because the GUID depends on it.
func (s *State) importSchema(ctx context.Context, q Request, number int32) (*Schema, error) {
	c, err := s.parse(q.Definition)
	if err != nil {
		return nil, err
	}
	if old, err := s.Version(q.Subject, number, WithDeleted); err == nil && old.ID != q.ID {
		return nil, Errorf(NotPermitted, "version %d of subject %q already has id %d", number, q.Subject, old.ID)
	}
	c.Text = q.Text
	switch holder := s.ids[q.ID].Schema; {
	case holder == nil:
		return newSchema(q.ID, c.Definition), nil
	case s.equal(ctx, c, holder):
		return holder, nil
	}
	return nil, Errorf(NotPermitted, "id %d has been given to another schema", q.ID)
}

// admitSchema checks a subject's next version, and gives it the lowest id of an equal schema, or a new one.
func (s *State) admitSchema(ctx context.Context, subject string, c *candidate, log Log) (*Schema, error) {
	level := s.Config(subject).Level
	switch reasons, err := s.check(ctx, c, level, s.versions(subject, Live)); {
	case err != nil:
		return nil, err
	case len(reasons) > 0:
		return nil, Errorf(Incompatible, "the schema is incompatible with subject %q at level %s: %s", subject, level,
			strings.Join(reasons, "; "))
	}
	if same := s.findEqual(ctx, c); same != nil {
		return same, nil
	}
	return newSchema(s.lastTaken(log)+1, c.Definition), s.CheckNewIDs(log)
}

// findEqual returns the equal schema with the lowest id, or nil.
func (s *State) findEqual(ctx context.Context, c *candidate) (same *Schema) {
	for schema := range s.Schemas() {
		if (same == nil || schema.ID < same.ID) && s.equal(ctx, c, schema) {
			same = schema
		}
	}
	return same
}

// Check returns the reasons why a schema is incompatible with a version. For version 0, it returns those that a registration would get.
func (s *State) Check(ctx context.Context, q Request, version int32) ([]string, error) {
	q.ID, q.Version = 0, 0
	c, found, err := s.match(ctx, q, Live, certainRewrite)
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
	return s.check(ctx, c, s.Config(q.Subject).Level, against)
}

// check validates a new schema, and returns its violations with the newest version that has any.
func (s *State) check(ctx context.Context, c *candidate, level Level, against []Version) (reasons []string, _ error) {
	if err := s.validate(ctx, c, against); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	rule := levels[level]
	if !rule.backward && !rule.forward {
		return nil, nil
	}
	for _, v := range slices.Backward(against) {
		earlier, err := s.compile(&v.Definition)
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
func (s *State) validate(ctx context.Context, c *candidate, earlier []Version) error {
	for _, r := range c.References {
		if _, err := s.resolve(r, Live); err != nil {
			return err
		}
	}
	_, err := s.sources(&c.Definition) // the text to store may be larger than the given one
	if c.invalid == nil || s.findEqual(ctx, c) != nil {
		return err // another subject may share a stored schema, with its defects
	}
	if err == nil && c.format() == format.Avro && len(earlier) > 0 {
		if previous, err := s.compile(&earlier[len(earlier)-1].Definition); err == nil {
			if err := c.parsed.ValidateAfter(previous); err != nil {
				return Errorf(InvalidSchema, "invalid schema: %.1000s", err)
			}
			return nil
		}
	}
	return c.invalid
}
