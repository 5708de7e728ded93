package format

import (
	"strings"

	"github.com/whippetmq/whippet/internal/state/schemas/jsonschema"
)

// jsonParser parses JSON Schema.
type jsonParser struct{}

func (*jsonParser) parse(sources []Source, strict bool) (*Schema, error) {
	parse := jsonschema.ParseStored
	if strict {
		parse = jsonschema.Parse
	}
	s, err := parse(rootText(sources), referencesByName(sources))
	if err != nil {
		return nil, err
	}
	return &Schema{JSON: s, text: s.Text(), identity: s.Normalized(), normalize: s.Normalized}, nil
}

// jsonVerbatimParts implements [Schema.verbatimParts].
func (s *Schema) jsonVerbatimParts() []string {
	if strings.Contains(s.identity, `\u`) {
		return nil
	}
	return []string{s.identity}
}
