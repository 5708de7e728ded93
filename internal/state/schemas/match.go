package schemas

import (
	"cmp"
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Lookup returns the version of a subject that has a schema.
func (s *State) Lookup(ctx context.Context, q Request, f Filter) (Version, error) {
	versions, err := s.Versions(q.Subject, f)
	if err != nil {
		return Version{}, err
	}
	readings, err := s.read(q)
	if err != nil {
		return Version{}, err
	}
	found := s.match(ctx, readings, versions, (*format.Schema).RewrittenAs)
	if found == nil && q.isDescriptor() {
		found = firstOf(readings, func(c *candidate) *Version { return s.findWithEarlierImports(ctx, c, versions) })
	}
	if found == nil {
		notFound := Errorf(SchemaNotFound, "schema not found in subject %q", q.Subject)
		return Version{}, cmp.Or(ctx.Err(), readings[0].unusable(), notFound)
	}
	return *found, nil
}

// read returns what a request can mean, the most literal first. The last is the form to register: it is normalized if that is asked for,
// and has the metadata and the rules that the request inherits.
func (s *State) read(q Request) ([]*candidate, error) {
	config := s.Config(q.Subject)
	latest, _ := s.Version(q.Subject, Latest, Live) // zero for a new subject
	if q.Text == "" && latest.Schema != nil && (q.Metadata != "" || q.RuleSet != "") {
		q.Type = latest.Type
		q.Text = latest.Text
		q.References = latest.References
	}
	given, err := s.parse(new(format.Parser), q.Definition)
	if err != nil {
		return nil, err
	}
	readings := []*candidate{given}
	if given.parsed != nil && (q.Normalize || isTrue(config.Normalize)) {
		normalized, err := s.normalize(given)
		if err != nil {
			return nil, err
		}
		if normalized.identity != given.identity { // the client uses the message indexes of the normalized form
			readings = nil
		}
		readings = append(readings, normalized)
	}
	metadata, ruleSet := inherit(q.Definition, latest.Schema, config.Contracts)
	if metadata == q.Metadata && ruleSet == q.RuleSet {
		return readings, nil
	}
	for _, c := range readings {
		readings = append(readings, c.withContract(metadata, ruleSet))
	}
	return readings, nil
}

func firstOf(readings []*candidate, find func(*candidate) *Version) *Version {
	for _, c := range readings {
		if found := find(c); found != nil {
			return found
		}
	}
	return nil
}

// rewriteRule decides whether a stored Protobuf schema stands for a given one that is not equal to it.
type rewriteRule func(given, stored *format.Schema) bool

// certainRewrite is the rule for registrations. Without evidence of a rewrite, an added option or service is a new version.
func certainRewrite(given, stored *format.Schema) bool {
	rewritten := given.SameInConfluentAs(stored) || stored.ExpandsMaps() && !given.ExpandsMaps() && given.RewrittenAs(stored)
	return rewritten && !given.RaisesIndexOf(stored)
}

// match returns the version that a request means, or nil. The result is unreliable once ctx has ended.
func (s *State) match(ctx context.Context, readings []*candidate, versions []Version, rewritten rewriteRule) *Version {
	for _, find := range []func(*candidate) *Version{
		func(c *candidate) *Version { return s.findVersion(ctx, c, withSameObjects(c, versions)) },
		func(c *candidate) *Version { return s.findVersion(ctx, c, versions) },
		func(c *candidate) *Version { return s.findRewrite(ctx, c, versions, rewritten) },
	} {
		if found := firstOf(readings, find); found != nil {
			return found
		}
	}
	return nil
}

// withSameObjects returns the versions that have metadata and a rule set where the candidate has. These come first, because Confluent's
// server tells an empty object from an absent one.
func withSameObjects(c *candidate, versions []Version) []Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v Version) bool {
		onlyVersion := v.contract.version != "" && v.contract.metadata == ""
		return !onlyVersion && (v.Metadata == "") != (c.Metadata == "") || (v.RuleSet == "") != (c.RuleSet == "")
	})
}

// findVersion returns the newest version that is equal to a candidate. If there is none, the candidate may omit the version in its
// metadata, and an Avro schema may have the types of the references inlined, as a generated Java class has.
func (s *State) findVersion(ctx context.Context, c *candidate, versions []Version) *Version {
	for _, v := range slices.Backward(versions) { // an import or an earlier release can have stored several spellings
		if v.Text == c.Text && v.equalButForText(&c.Definition, c.contract) {
			return &v
		}
	}
	for _, v := range slices.Backward(versions) {
		if s.equal(ctx, c, v.Schema) {
			return &v
		}
	}
	for _, v := range slices.Backward(versions) {
		if c.format() != v.format() || !c.contract.describes(v) {
			continue
		}
		if slices.Equal(c.References, v.References) && s.equalText(ctx, c, v.Schema) || s.inlines(ctx, c, v.Schema) {
			return &v
		}
	}
	return nil
}

// inlines reports whether a candidate is a stored Avro schema with the types of its references inlined.
func (s *State) inlines(ctx context.Context, c *candidate, stored *Schema) bool {
	if c.format() != format.Avro || c.parsed == nil || len(c.References) > 0 || len(stored.References) == 0 {
		return false
	}
	return ctx.Err() == nil && c.identity == s.identifyResolved(c.parser, stored)
}

func (s *State) findRewrite(ctx context.Context, c *candidate, versions []Version, rewritten rewriteRule) *Version {
	if c.Type != format.Protobuf || c.parsed == nil {
		return nil
	}
	for _, v := range slices.Backward(versions) {
		if ctx.Err() != nil || !v.equalButForText(&c.Definition, c.contract) || v.isDescriptor() || c.sieve.Excludes(v.Text) {
			continue
		}
		if stored, err := s.compile(c.parser, &v.Definition); err == nil && rewritten(c.parsed, stored) {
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

// findEqual returns the equal schema with the lowest id, or nil.
func (s *State) findEqual(ctx context.Context, c *candidate) (same *Schema) {
	for schema := range s.Schemas() {
		if (same == nil || schema.ID < same.ID) && s.equal(ctx, c, schema) {
			same = schema
		}
	}
	return same
}

// equal may report false for equal schemas once ctx has ended.
func (s *State) equal(ctx context.Context, c *candidate, stored *Schema) bool {
	return stored.equalButForText(&c.Definition, c.contract) && s.equalText(ctx, c, stored)
}

// equalText compares the parsed forms of two schemas of one type with the same references.
// A candidate that is not compiled equals only the same text.
func (s *State) equalText(ctx context.Context, c *candidate, stored *Schema) bool {
	if c.Text == stored.Text || c.parsed == nil {
		return c.Text == stored.Text
	}
	if stored.identity.Load() == nil && !stored.isDescriptor() && c.sieve.Excludes(stored.Text) {
		return false
	}
	return ctx.Err() == nil && c.identity == s.identify(c.parser, stored)
}
