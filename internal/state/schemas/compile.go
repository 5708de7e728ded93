package schemas

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// sources returns the text of a definition after those of its transitive references.
func (s *State) sources(root *Definition) (sources []format.Source, _ error) {
	seen, size := map[Reference]bool{}, len(root.Metadata)+len(root.RuleSet)
	var add func(name string, d *Definition) error
	add = func(name string, d *Definition) error {
		if size += len(name) + len(d.Text); size > format.MaxBytes {
			return Errorf(TooLarge, "the schema with its references and metadata exceeds %d MiB", format.MaxBytes>>20)
		}
		for _, r := range d.References {
			if seen[r] {
				continue
			}
			if seen[r] = true; len(seen) > format.MaxReferences {
				return errTooManyReferences
			}
			target, err := s.resolve(r, WithDeleted)
			if err != nil {
				return err
			}
			if target.format() != root.format() {
				return Errorf(InvalidSchema, "invalid reference %.200q: its type is %s, not %s", r.Name, target.format(), root.format())
			}
			if err := add(r.Name, &target.Definition); err != nil {
				return err
			}
		}
		sources = append(sources, format.Source{Name: name, Text: d.Text})
		return nil
	}
	err := add("", root)
	return sources, err
}

var errTooManyReferences = Errorf(InvalidSchema, "invalid schema: it has more than %d references", format.MaxReferences)

func (s *State) resolve(r Reference, f Filter) (Version, error) {
	if r.Version == Latest {
		f = Live
	}
	subject, _ := cutContext(r.Subject)
	v, err := s.Version(subject, r.Version, f)
	if err != nil {
		return v, Errorf(InvalidSchema, "invalid reference %.200q: %.400s", r.Name, err)
	}
	return v, nil
}

func (s *State) compile(d *Definition) (*format.Schema, error) {
	sources, err := s.sources(d)
	if err != nil {
		return nil, err
	}
	return format.ParseStored(d.format(), sources)
}

// identify caches its result, unless a reference is missing: that may be later in the log.
func (s *State) identify(schema *Schema) identity {
	if known := schema.identity.Load(); known != nil {
		return *known
	}
	id := new(identity)
	if sources, err := s.sources(&schema.Definition); err == nil {
		defer schema.identity.Store(id) // also after a parser's panic, which must not recur in every registration
		if parsed, err := format.ParseStored(schema.format(), sources); err == nil {
			*id = identityOf(parsed)
		}
	}
	return *id
}

// InvalidSchemas describes the first versions that do not compile, among those that it reaches before ctx ends.
func (s *State) InvalidSchemas(ctx context.Context) (warnings []string) {
	for _, v := range s.Select(WithDeleted, func(Version) bool { return true }) {
		if ctx.Err() != nil || len(warnings) == maxWarnings {
			break
		}
		if s.identify(v.Schema) == (identity{}) {
			warnings = append(warnings, fmt.Sprintf("version %d of subject %q (id %d) does not compile, so it is served only as it is stored, "+
				"and no new version can be compared with it", v.Number, v.Subject, v.ID))
		}
	}
	return warnings
}

// NeedsConversion reports whether a schema is Protobuf that is stored in the other form: as text, or as a descriptor.
func (s *Schema) NeedsConversion(serialized bool) bool {
	return s.Type == format.Protobuf && s.isDescriptor() != serialized
}

// Convert returns a Protobuf schema as text, or as a descriptor in base64.
func (s *State) Convert(schema *Schema, serialized bool) (text string, _ error) {
	parsed, err := s.compile(&schema.Definition)
	if err == nil {
		if text = parsed.Text(); serialized {
			text, err = parsed.Serialized()
		}
	}
	if err != nil {
		return "", Errorf(InvalidSchema, "schema %d cannot be converted: %.1000s", schema.ID, err)
	}
	return text, nil
}

// candidate is the schema of a request, in the form to store.
type candidate struct {
	Definition

	parsed   *format.Schema
	identity identity
	sieve    format.Sieve
	// invalid is why it cannot be a new schema. It can still be found or imported, since other registries accept it.
	invalid error
}

// parse pins the references of a definition, and compiles it.
func (s *State) parse(d Definition) (*candidate, error) {
	switch {
	case !slices.Contains(Types(), d.format()):
		return nil, Errorf(InvalidSchema, "invalid schema type %.40q: expected one of %v", d.Type, Types())
	case d.Text == "":
		return nil, Errorf(InvalidSchema, "invalid schema: it is empty")
	case len(d.References) > format.MaxReferences:
		return nil, errTooManyReferences
	}
	d.References = slices.Clone(d.References)
	for i, r := range d.References {
		target, err := s.resolve(r, WithDeleted)
		if err != nil {
			return nil, err
		}
		r.Subject, r.Version = target.Subject, target.Number
		if r.Name == "" || slices.ContainsFunc(d.References[:i], func(o Reference) bool { return o.Name == r.Name && o != r }) {
			return nil, Errorf(InvalidSchema, "invalid reference %.200q: each needs a name of its own", r.Name)
		}
		d.References[i] = r
	}
	sources, err := s.sources(&d)
	if err != nil {
		return nil, err
	}
	c := &candidate{Definition: d}
	if c.parsed, err = format.Parse(d.format(), sources); err != nil {
		c.invalid = Errorf(InvalidSchema, "invalid schema: %.1000s", err)
		if c.parsed, err = format.ParseStored(d.format(), sources); err != nil {
			return nil, c.invalid
		}
	}
	c.Text, c.identity, c.sieve = c.parsed.Text(), identityOf(c.parsed), c.parsed.Sieve()
	return c, nil
}

// Types returns the supported types of schemas.
func Types() []format.Type { return []format.Type{format.Avro, format.JSON, format.Protobuf} }

func (s *State) normalize(c *candidate) (*candidate, error) {
	d := c.Definition
	d.Text = c.parsed.Normalized()
	d.References = slices.SortedFunc(slices.Values(d.References), func(a, b Reference) int { return cmp.Compare(a.Name, b.Name) })
	return s.parse(d)
}

// equal may report false for equal schemas once ctx has ended.
func (s *State) equal(ctx context.Context, c *candidate, stored *Schema) bool {
	if !c.equalButForText(&stored.Definition) || stored.identity.Load() == nil && !stored.isDescriptor() && c.sieve.Excludes(stored.Text) {
		return false
	}
	return c.Text == stored.Text || ctx.Err() == nil && c.identity == s.identify(stored)
}
