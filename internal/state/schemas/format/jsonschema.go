package format

import (
	"regexp"
	"strings"

	"github.com/whippetmq/whippet/internal/state/schemas/jsonschema"
)

// jsonParser parses JSON Schema.
type jsonParser struct{ parser jsonschema.Parser }

func (p *jsonParser) parse(sources []Source, strict bool) (*Schema, error) {
	parse := p.parser.ParseStored
	if strict {
		parse = p.parser.Parse
	}
	s, err := parse(rootText(sources), referencesByName(sources))
	if err != nil {
		return nil, err
	}
	return &Schema{JSON: s, text: s.Text(), identity: s.Identity(), normalize: s.Normalized}, nil
}

// respelledNumber matches a number whose spelling in an identity may differ from that in the text.
var respelledNumber = regexp.MustCompile(`\d+e-?\d+`)

// jsonVerbatimParts implements [Schema.verbatimParts].
func (s *Schema) jsonVerbatimParts() []string {
	if strings.Contains(s.identity, `\u`) {
		return nil
	}
	return respelledNumber.Split(s.identity, -1)
}
