package core

import (
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// UpdateFlags are the flags with which streams and topics are updated by option.
type UpdateFlags struct {
	Rename NewName     `name:"name" placeholder:"NAME" help:"New name. Same as the name argument."`
	Set    OptionPairs `name:"set" sep:"none" placeholder:"KEY=VALUE" help:"Set an option that can be updated. Repeatable."`
	Reset  []string    `name:"reset" short:"r" sep:"none" placeholder:"KEY" help:"Set an option to its default. Repeatable."`
}

// Resolve merges the flags with the name argument and with the options that have flags of their own. It returns the new name, if any,
// and the options to send.
func (f *UpdateFlags) Resolve(scope wire.OptionScope, name NewName, own wire.Options) (NewName, wire.Options, error) {
	set, err := f.Set.Options()
	if err != nil {
		return "", nil, err
	}
	set = append(set, own...)
	for _, given := range []NewName{name, f.Rename} {
		if given != "" {
			set = append(set, wire.Option{Key: metadata.OptName, Value: wire.StringValue(string(given))})
		}
	}
	if len(set)+len(f.Reset) == 0 {
		return "", nil, nil
	}
	u, err := metadata.NewUpdate(&command.UpdateResource{Scope: scope, Set: set, Reset: f.Reset})
	if err != nil {
		return "", nil, BadUsage("%s", metadata.ExplainRefusal(err))
	}
	return NewName(u.Name), append(u.Set, u.Reset...), nil
}

// NothingToUpdate reports an update without changes. Iggy's CLI 0.15 renames with -n, which is a global flag here.
func (inv *Invocation) NothingToUpdate(choices string) error {
	if inv.Globals.TokenName != "" {
		choices += " (-n is short for --token-name; rename with --name)"
	}
	return BadUsage("nothing to update: specify %s", choices)
}

// TakeConfigs removes the Kafka configs that are not topic options from --set and --reset. own are the options of other flags.
func (f *UpdateFlags) TakeConfigs(own wire.Options) ([]wire.ConfigChange, error) {
	set, err := f.Set.Options()
	if err != nil {
		return nil, err
	}
	_, reset, configs, err := topicconfig.SplitUpdate(slices.Concat(set, own), f.Reset)
	if err != nil {
		return nil, BadUsage("%v", err)
	}
	f.Reset, f.Set = reset, slices.DeleteFunc(f.Set, func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		return slices.ContainsFunc(configs, func(c wire.ConfigChange) bool { return c.Name == units.Keyword(key) })
	})
	return configs, nil
}
