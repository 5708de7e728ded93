package iggyimport

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/wire"
)

// Supplement is what Iggy does not export, as supplied by the operator.
type Supplement struct {
	Consumers []wire.Consumer    // standalone consumers
	Users     map[string]Secrets // by name
}

// Secrets are the credentials that a user has on the source.
type Secrets struct {
	Password string            `toml:"password"`
	Tokens   map[string]string `toml:"tokens"` // by name
}

const supplementForm = `expected consumers = ["NAME", ID], then tables [users.NAME] with password = "..." and tokens.NAME = "..."`

// ParseSupplement reads a TOML document. Its errors never quote a secret.
func ParseSupplement(document []byte) (s Supplement, err error) {
	var file struct {
		Consumers []any              `toml:"consumers"`
		External  []any              `toml:"external_groups"` // has no effect: the import finds them all
		Users     map[string]Secrets `toml:"users"`
	}
	if err := toml.NewDecoder(bytes.NewReader(document)).DisallowUnknownFields().Decode(&file); err != nil {
		return s, explainTOML(err)
	}
	for _, id := range file.Consumers {
		c := wire.Consumer{Kind: wire.ConsumerSingle}
		if name, _ := id.(string); name != "" && len(name) <= math.MaxUint8 {
			c.ID = wire.Name(name)
		} else if number, ok := id.(int64); ok && number >= 0 && number <= math.MaxUint32 {
			c.ID = wire.ID(uint32(number))
		} else {
			return s, fmt.Errorf("consumer %#v is neither a name of 1 to 255 bytes nor a 32-bit ID", id)
		}
		if !slices.Contains(s.Consumers, c) {
			s.Consumers = append(s.Consumers, c)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(file.Users)) {
		secrets := slices.Collect(maps.Values(file.Users[name].Tokens))
		if password := file.Users[name].Password; password != "" {
			secrets = append(secrets, password)
		}
		if len(secrets) == 0 || slices.ContainsFunc(secrets, func(s string) bool { return s == "" || len(s) > math.MaxUint8 }) {
			return s, fmt.Errorf("user %q needs a password or tokens, each of 1 to 255 bytes", name)
		}
	}
	s.Users = file.Users
	if len(s.Users)+len(s.Consumers)+len(file.External) == 0 {
		return s, errors.New("the file lists nothing; " + supplementForm)
	}
	return s, nil
}

// explainTOML omits the parser's message, which may quote a password.
func explainTOML(err error) error {
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		line, _ := unknown.Errors[0].Position()
		return fmt.Errorf("line %d: unknown key; %s. Quote a name that has a dot", line, supplementForm)
	}
	const invalid = "invalid TOML or a repeated key; " + supplementForm
	if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := syntax.Position()
		return fmt.Errorf("line %d: %s", line, invalid)
	}
	return errors.New(invalid)
}
