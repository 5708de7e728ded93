package format

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
)

// avroParser parses Avro. It keeps the references of the last schema, so that the next one can share their types.
type avroParser struct {
	references map[avroSourceKey]*avroSource
}

// avroSourceKey identifies a reference. It is shadowed if it follows another of the same name, such as another version of it.
type avroSourceKey struct {
	text     string
	shadowed bool
}

// avroSource is the result of resolving one text.
type avroSource struct {
	root    *AvroType
	normal  any                  // the standard spelling, for an [avroPrinter]
	defined []*AvroType          // the named types
	needs   map[string]*AvroType // what the earlier sources defined under each name that it looked up or defined
	flaw    error                // the first violation of the specification that makes its encoding doubtful
}

// fits reports whether resolving the source after some named types would give the same result again.
func (s *avroSource) fits(named map[string]*AvroType) bool {
	for name, t := range s.needs {
		if named[name] != t {
			return false
		}
	}
	return true
}

func (p *avroParser) parse(sources []Source, strict bool) (*Schema, error) {
	s := new(Schema)
	named, err := p.resolveReferences(s, sources[:len(sources)-1])
	if err != nil {
		return nil, err
	}
	text := withoutComments(rootText(sources))
	s.avroSource, err = resolveAvro(text, named, false)
	if err == nil && strict {
		err = s.avroSource.validate(nil)
	}
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(text)); err != nil {
		return nil, err
	}
	s.Avro = s.avroSource.root
	s.text = compact.String()
	s.normalize = s.normalizeAvro
	return s, nil
}

// resolveReferences adds the references to s, and returns their named types.
func (p *avroParser) resolveReferences(s *Schema, references []Source) (map[string]*AvroType, error) {
	named := map[string]*AvroType{}
	seen := map[string]bool{}
	kept := make(map[avroSourceKey]*avroSource, len(references))
	for _, reference := range references {
		key := avroSourceKey{reference.Text, seen[reference.Name]}
		seen[reference.Name] = true
		source := p.references[key]
		if source == nil || !source.fits(named) {
			var err error
			source, err = resolveAvro(withoutComments(reference.Text), named, key.shadowed)
			if err != nil {
				return nil, fmt.Errorf("reference %.200s: %w", reference.Name, err)
			}
			for _, t := range source.defined {
				t.imported = true
			}
		}
		for _, t := range source.defined {
			named[t.Name] = t
		}
		kept[key] = cmp.Or(kept[key], source)
		s.avroReferences = append(s.avroReferences, source)
	}
	p.references = kept
	return named, nil
}
