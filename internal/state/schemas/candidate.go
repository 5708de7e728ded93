package schemas

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// candidate is the schema of a request, in the form to store.
type candidate struct {
	Definition

	contract contract
	parser   *format.Parser // of all schemas that the request compiles
	parsed   *format.Schema // nil if it is not compiled
	identity identity
	sieve    format.Sieve
	// invalid is why it cannot be a new schema. It can still be found or imported, since other registries accept it.
	invalid error
}

// unusable returns an error if the candidate does not compile even as a stored schema.
func (c *candidate) unusable() error {
	if c.parsed == nil {
		return c.invalid
	}
	return nil
}

func (c candidate) withContract(metadata, ruleSet Object) *candidate {
	c.Metadata = metadata
	c.RuleSet = ruleSet
	c.contract = contractOf(&c.Definition)
	return &c
}

// Types returns the supported types of schemas.
func Types() []format.Type { return []format.Type{format.Avro, format.JSON, format.Protobuf} }

// prepare pins the references of a definition, but does not compile it. It fails only for one that not even an import may store.
func (s *State) prepare(d Definition) (*candidate, error) {
	switch {
	case !slices.Contains(Types(), d.format()):
		return nil, Errorf(InvalidSchema, "invalid schema type %.40q: expected one of %v", d.Type, Types())
	case d.Text == "":
		return nil, Errorf(InvalidSchema, "invalid schema: it is empty")
	case d.size() > format.MaxBytes:
		return nil, errTooLarge
	}
	c := &candidate{Definition: d, contract: contractOf(&d)}
	c.References, c.invalid = s.pin(d.References)
	return c, nil
}

// parse prepares a definition, and tries to compile it.
func (s *State) parse(parser *format.Parser, d Definition) (*candidate, error) {
	c, err := s.prepare(d)
	if err != nil || c.invalid != nil {
		return c, err
	}
	c.parser = parser
	sources, err := s.sources(&c.Definition)
	if err != nil {
		c.invalid = err
		return c, nil
	}
	c.parsed, err = parser.Parse(d.format(), sources)
	if err != nil {
		c.invalid = Errorf(InvalidSchema, "invalid schema: %.1000s", err)
		c.parsed, err = parser.ParseStored(d.format(), sources)
	}
	if err == nil {
		c.Text = c.parsed.Text()
		c.identity = identityOf(c.parsed.Identity())
		c.sieve = c.parsed.Sieve()
	}
	return c, nil
}

// pin returns references to exact versions. With an error, those that it cannot resolve are as they were.
func (s *State) pin(references []Reference) (pinned []Reference, invalid error) {
	if len(references) > format.MaxReferences {
		return references, errTooManyReferences
	}
	byName := map[string]Reference{}
	for _, r := range references {
		target, err := s.resolve(r, WithDeleted)
		if err == nil {
			r = Reference{r.Name, target.Subject, target.Number}
		}
		if other, taken := byName[r.Name]; err == nil && (r.Name == "" || taken && other != r) {
			err = Errorf(InvalidSchema, "invalid reference %.200q: each needs a name of its own", r.Name)
		}
		byName[r.Name] = r
		pinned = append(pinned, r)
		invalid = cmp.Or(invalid, err)
	}
	return pinned, invalid
}

func (s *State) normalize(c *candidate) (*candidate, error) {
	d := c.Definition
	d.Text = c.parsed.Normalized()
	d.References = slices.SortedFunc(slices.Values(d.References), func(a, b Reference) int { return cmp.Compare(a.Name, b.Name) })
	return s.parse(c.parser, d)
}
