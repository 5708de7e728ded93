package schemas

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// sources returns the text of a definition after those of its transitive references.
func (s *State) sources(root *Definition) (sources []format.Source, _ error) {
	seen := map[Reference]bool{}
	size := len(root.Metadata) + len(root.RuleSet)
	var add func(name string, d *Definition) error
	add = func(name string, d *Definition) error {
		size += len(name) + len(d.Text)
		if size > format.MaxBytes {
			return errTooLarge
		}
		for _, r := range d.References {
			if seen[r] {
				continue
			}
			seen[r] = true
			if len(seen) > format.MaxReferences {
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

var (
	errTooLarge          = Errorf(TooLarge, "the schema with its references and metadata exceeds %d MiB", format.MaxBytes>>20)
	errTooManyReferences = Errorf(InvalidSchema, "invalid schema: it has more than %d references", format.MaxReferences)
)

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

func (s *State) compile(parser *format.Parser, d *Definition) (*format.Schema, error) {
	sources, err := s.sources(d)
	if err != nil {
		return nil, err
	}
	return parser.ParseStored(d.format(), sources)
}

func (s *State) identify(parser *format.Parser, schema *Schema) identity {
	return s.identifyOnce(parser, schema, &schema.identity, (*format.Schema).Identity)
}

// identifyResolved returns the identity of an Avro schema with the types of its references inlined.
func (s *State) identifyResolved(parser *format.Parser, schema *Schema) identity {
	return s.identifyOnce(parser, schema, &schema.resolved, (*format.Schema).ResolvedIdentity)
}

// identifyOnce caches its result, unless a reference is missing: that may be later in the log.
func (s *State) identifyOnce(parser *format.Parser, schema *Schema, cache *identityCache, form func(*format.Schema) string) identity {
	if known := cache.Load(); known != nil {
		return *known
	}
	id := new(identity)
	if sources, err := s.sources(&schema.Definition); err == nil {
		defer cache.Store(id) // also after a parser's panic, which must not recur in every registration
		if parsed, err := parser.ParseStored(schema.format(), sources); err == nil {
			*id = identityOf(form(parsed))
		}
	}
	return *id
}

// InvalidSchemas describes the first versions that do not compile, among those that it reaches before ctx ends.
func (s *State) InvalidSchemas(ctx context.Context) (warnings []string) {
	parser := new(format.Parser)
	for _, v := range s.Select(WithDeleted, func(Version) bool { return true }) {
		if ctx.Err() != nil || len(warnings) == maxWarnings {
			break
		}
		if s.identify(parser, v.Schema) == (identity{}) {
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
	parsed, err := s.compile(new(format.Parser), &schema.Definition)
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

// Resolve returns an Avro schema with the types of its references inlined.
func (s *State) Resolve(schema *Schema) (string, error) {
	parsed, err := s.compile(new(format.Parser), &schema.Definition)
	if err != nil {
		return "", Errorf(InvalidSchema, "schema %d cannot be resolved: %.1000s", schema.ID, err)
	}
	return parsed.Resolved(), nil
}
