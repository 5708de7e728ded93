package mirrorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// mirrorFlags are the settings of a mirror. A flag that is not given is nil.
type mirrorFlags struct {
	Profile       *string          `name:"profile" placeholder:"NAME" help:"Use the file NAME.toml in mirror.profiles_dir of every node."`
	Bootstrap     []string         `name:"bootstrap" sep:"none" placeholder:"HOST:PORT" help:"Comma-separated Kafka listeners of the source."`
	Topics        *string          `name:"topics" placeholder:"REGEX" help:"Copy the topics whose whole name matches, as in 'orders|shop\\..*'."`
	ExcludeTopics *string          `name:"exclude-topics" placeholder:"REGEX" help:"Do not copy these topics."`
	Groups        *string          `name:"groups" placeholder:"REGEX" help:"Copy the offsets of these groups; none if empty. Default: all."`
	ExcludeGroups *string          `name:"exclude-groups" placeholder:"REGEX" help:"Do not copy the offsets of these groups."`
	Forward       *bool            `name:"forward" negatable:"" help:"Forward the writes of Kafka producers to the source until the promotion."`
	ACLs          *bool            `name:"acls" negatable:"" help:"Copy the ACLs of topics, groups and transactional ids."`
	Set           core.OptionPairs `name:"set" sep:"none" placeholder:"KEY=VALUE" help:"Override a topic config of the source. Repeatable."`
	Rate          *string          `name:"rate" placeholder:"SIZE" help:"Limit what each node copies per second, as in 50MiB; 0 is unlimited."`
}

// globStar finds a * that repeats one character of a name, as in orders-*.
var globStar = regexp.MustCompile(`(^|[^\\])[\w-]\*`)

// checkPatterns detects lists and globs, most of which are valid expressions that silently select the wrong names.
func (f *mirrorFlags) checkPatterns(inv *core.Invocation) error {
	for _, flag := range []*string{f.Topics, f.ExcludeTopics, f.Groups, f.ExcludeGroups} {
		if flag == nil {
			continue
		}
		isList := strings.Contains(*flag, ",") && !strings.ContainsAny(*flag, "{[")
		switch {
		case strings.HasPrefix(*flag, "*"):
			return core.BadUsage("%q is a regular expression, not a glob: write .* for any text", *flag)
		case isList && (flag == f.Topics || flag == f.ExcludeTopics):
			return core.BadUsage("%q is a regular expression, not a list: separate topics with |", *flag)
		case isList: // unlike a topic, a group may have a comma in its name
			inv.Warn("%q is a regular expression, not a list: separate groups with |", *flag)
		case globStar.MatchString(*flag):
			inv.Warn("%q is a regular expression, in which * repeats the preceding character: write .* for any text", *flag)
		}
	}
	return nil
}

// applyTo changes the settings that have a flag.
func (f *mirrorFlags) applyTo(s *wire.MirrorSettings) (err error) {
	setIfGiven(&s.Profile, f.Profile)
	setIfGiven(&s.Topics, f.Topics)
	setIfGiven(&s.ExcludeTopics, f.ExcludeTopics)
	setIfGiven(&s.Groups, f.Groups)
	setIfGiven(&s.ExcludeGroups, f.ExcludeGroups)
	setIfGiven(&s.Forward, f.Forward)
	setIfGiven(&s.ACLs, f.ACLs)
	s.Profile = strings.TrimSuffix(s.Profile, ".toml") // a profile's name has no dot
	if f.Bootstrap != nil {
		s.Bootstrap = units.SplitList(strings.Join(f.Bootstrap, ","))
	}
	if f.Rate != nil {
		if units.IsUnlimited(*f.Rate) {
			s.Rate = 0
		} else if s.Rate, err = units.ParseSize(strings.TrimSuffix(*f.Rate, "/s")); err != nil {
			return core.BadUsage("--rate: %v", err)
		}
	}
	if s.Configs == nil {
		s.Configs = map[string]string{}
	}
	for _, pair := range f.Set {
		key, value, ok := strings.Cut(pair, "=")
		if key = units.Keyword(key); !ok {
			return core.BadUsage("--set %q is not KEY=VALUE", pair)
		}
		s.Configs[key] = units.KafkaConfigValue(key, strings.TrimSpace(value))
	}
	return nil
}

func setIfGiven[T any](setting, flag *T) {
	if flag != nil {
		*setting = *flag
	}
}

type mirrorCreateCmd struct {
	mirrorArg   `embed:""`
	mirrorFlags `embed:""`
}

// Help names the required flags.
func (*mirrorCreateCmd) Help() string {
	return "--profile, --bootstrap and --topics are required. The profile lists the hosts that nodes may connect to, and holds the " +
		"credentials. Records keep their offsets, and the topics are read-only until they are promoted."
}

// Run creates the mirror.
func (c *mirrorCreateCmd) Run(inv *core.Invocation) error {
	s := wire.MirrorSettings{Name: c.Name, Groups: apijson.AllGroups}
	if err := cmp.Or(c.checkPatterns(inv), c.applyTo(&s)); err != nil {
		return err
	}
	if s.Profile != "" && len(s.Bootstrap) == 0 {
		return core.BadUsage("--bootstrap is required: it names the source, whereas --bootstrap-server and --connect name this cluster")
	}
	if s.Profile == "" || s.Topics == "" {
		return core.BadUsage("--profile, --bootstrap and --topics are required; --topics '.*' selects all topics")
	}
	err := c.withClient(inv, "create", func(conn *client.Client) error {
		err := conn.CreateMirror(inv.Ctx, s)
		if err == nil {
			c.suggestUpdate(inv, conn)
		}
		return err
	})
	if err == nil {
		inv.Out.Done(apijson.MirrorSettingsOf(s), `Created mirror %s. Follow it with "whippet mirror status %[1]s --wait".`, c.Name)
	}
	return err
}

// suggestUpdate names an older mirror of the same source. Only the created mirror knows which cluster that is.
func (c *mirrorCreateCmd) suggestUpdate(inv *core.Invocation, conn *client.Client) {
	mirrors, _ := conn.Mirrors(inv.Ctx) // the advice is optional
	oldest := map[string]string{}
	for _, m := range mirrors {
		if other, found := oldest[m.SourceCluster]; !found {
			oldest[m.SourceCluster] = m.Settings.Name
		} else if m.Settings.Name == c.Name {
			inv.Warn(`mirror %s has the same source, and keeps its topics. One mirror is enough for a move in stages: `+
				`"whippet mirror update %[1]s --topics REGEX" adds topics to it`, other)
		}
	}
}

type mirrorUpdateCmd struct {
	mirrorArg         `embed:""`
	mirrorFlags       `embed:""`
	Reset             []string `name:"reset" placeholder:"KEY" help:"Remove the override of a topic config. Repeatable."`
	review.LimitFlags `embed:""`
}

// Run reads the mirror's settings, and replaces them with a changed copy.
func (c *mirrorUpdateCmd) Run(inv *core.Invocation) error {
	if reflect.ValueOf(c.mirrorFlags).IsZero() && len(c.Reset) == 0 {
		return core.BadUsage("nothing to update: specify a setting, such as --topics or --rate")
	}
	return c.withClient(inv, "update", func(conn *client.Client) error {
		m, err := conn.Mirror(inv.Ctx, c.Name)
		if err != nil {
			return err
		}
		before := m.Settings
		for _, key := range c.Reset {
			if _, set := m.Settings.Configs[units.Keyword(key)]; !set {
				return fmt.Errorf("it does not override %q", key)
			}
			delete(m.Settings.Configs, units.Keyword(key))
		}
		if err := cmp.Or(c.checkPatterns(inv), c.applyTo(&m.Settings)); err != nil {
			return err
		}
		if err := c.reviewLimits(inv, m); err != nil {
			return err
		}
		if err = conn.UpdateMirror(inv.Ctx, m.Settings); err == nil {
			inv.Out.Done(apijson.MirrorSettingsOf(m.Settings), "Updated mirror %s", c.Name)
			warnOfLateGroups(inv, before, m)
		}
		return err
	})
}

// warnOfLateGroups names the topics for which a change of the group patterns comes too late.
func warnOfLateGroups(inv *core.Invocation, before wire.MirrorSettings, m *wire.MirrorStatus) {
	if now := m.Settings; now.Groups == "" || now.Groups == before.Groups && now.ExcludeGroups == before.ExcludeGroups {
		return
	}
	var promoted []string
	for _, t := range m.Topics {
		if t.State == wire.MirrorPromoted {
			promoted = append(promoted, t.Name)
		}
	}
	if len(promoted) > 0 {
		inv.Warn(`newly selected groups get no offsets in the topics that are already promoted (%s), and would start at auto.offset.reset. `+
			`Before moving such a group, set the offsets that it has at the source with "whippet group seek"`, strings.Join(promoted, ", "))
	}
}

// reviewLimits covers the topics that a mirror still copies. m has the new settings.
func (c *mirrorUpdateCmd) reviewLimits(inv *core.Invocation, m *wire.MirrorStatus) error {
	overrides := review.SetAll(m.Settings.Configs)
	resets := slices.ContainsFunc(c.Reset, func(key string) bool { return review.MayDelete(units.Keyword(key), "") })
	var losses []review.TopicLoss
	for _, t := range m.Topics {
		if t.State == wire.MirrorPromoted {
			continue
		}
		if len(c.Set) > 0 && review.ConfigsMayDelete(overrides) {
			losses = append(losses, review.PreviewLoss(inv, t.Name, wire.Preview{Mirror: true}, nil, overrides))
		}
		if resets {
			losses = append(losses, review.UnknownLoss(t.Name, errors.New("the source's config replaces the override")))
		}
	}
	return c.AcceptLosses(inv, losses...)
}
