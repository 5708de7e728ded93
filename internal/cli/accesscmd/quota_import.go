package accesscmd

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/cli/core"
)

type quotaImportCmd struct {
	importFlags `embed:""`
}

// Help says which output to collect.
func (*quotaImportCmd) Help() string {
	return "Join the output for the entity types users, clients, users with clients, and ips in one file. " +
		"It sets all quotas of the file or none, and keeps all others, so it can be repeated."
}

// Run imports the quotas.
func (c *quotaImportCmd) Run(inv *core.Invocation) error {
	var p quotaParser
	if err := c.read(inv, &p); err != nil {
		return err
	}
	return setQuotas(inv, p.changes, c.DryRun)
}

var (
	quotaLine   = regexp.MustCompile(`^Quota configs for (.*) are(?: (.*))?$`)
	scramLine   = regexp.MustCompile(`^SCRAM credential configs for user-principal '(.*)' are `)
	quotaEntity = regexp.MustCompile(`^(?:(the default user-principal|user-principal '.*?')(?:, |$))?` +
		`(the default client-id|client-id '.*')?(the default ip|ip '.*')?$`)
)

// quotaParser reads the output of kafka-configs.sh --describe.
type quotaParser struct {
	changes    []quota.Change
	first      map[quota.Change]quotaOrigin // by entity and key
	scramUsers []string
}

type quotaOrigin struct {
	line  int
	value float64
}

func (p *quotaParser) parseLine(number int, line string) error {
	if m := scramLine.FindStringSubmatch(line); m != nil {
		p.scramUsers = append(p.scramUsers, fmt.Sprintf("Kafka does not export the SCRAM password of %q (line %d): set it again", m[1], number))
		return nil
	}
	m := quotaLine.FindStringSubmatch(line)
	if m == nil {
		return fmt.Errorf("expected quotas from kafka-configs.sh --describe, got %.120q", line)
	}
	entity, err := parseKafkaEntity(m[1])
	if err != nil || m[2] == "" {
		return err
	}
	for setting := range strings.SplitSeq(m[2], ",") {
		name, text, _ := strings.Cut(strings.TrimSpace(setting), "=")
		c := quota.Change{Entity: entity}
		if c.Key, err = quota.ParseKey(name); err != nil {
			return err
		}
		if c.Value, err = strconv.ParseFloat(text, 64); err != nil {
			return fmt.Errorf("%s must be a number, not %q", name, text)
		}
		if err := p.add(number, c); err != nil {
			return err
		}
	}
	return nil
}

// parseKafkaEntity reads a text such as "user-principal 'alice', the default client-id". Kafka does not escape quotes in names.
func parseKafkaEntity(text string) (e quota.Entity, _ error) {
	m := quotaEntity.FindStringSubmatch(text)
	if m == nil || strings.Count(text, "', client-id '") > 1 {
		return e, fmt.Errorf("expected a user-principal, a client-id, both, or an ip, got %.120q", text)
	}
	for i, part := range []*quota.Part{&e.User, &e.ClientID, &e.IP} {
		if _, name, named := strings.Cut(m[1+i], "'"); named {
			*part = quota.Name(strings.TrimSuffix(name, "'"))
		} else if m[1+i] != "" {
			part.Kind = quota.Default
		}
	}
	return e.Canonical(), e.Validate()
}

func (p *quotaParser) add(number int, c quota.Change) error {
	if err := c.Validate(); err != nil {
		return err
	}
	key := quota.Change{Entity: c.Entity, Key: c.Key}
	if first, repeated := p.first[key]; repeated && first.value != c.Value {
		return fmt.Errorf("%v of %v has another value in line %d", c.Key, c.Entity, first.line)
	} else if repeated {
		return nil
	}
	if p.first == nil {
		p.first = map[quota.Change]quotaOrigin{}
	}
	p.changes, p.first[key] = append(p.changes, c), quotaOrigin{number, c.Value}
	return nil
}

func (p *quotaParser) finish() error {
	if len(p.changes) == 0 {
		return errors.New("no quotas found")
	}
	return nil
}

func (p *quotaParser) warnings() []string { return p.scramUsers }
