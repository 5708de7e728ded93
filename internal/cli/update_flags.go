package cli

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// updateFlags are the flags with which streams and topics are updated by option.
type updateFlags struct {
	Rename newName     `name:"name" placeholder:"NAME" help:"New name. Same as the name argument."`
	Set    optionPairs `name:"set" sep:"none" placeholder:"KEY=VALUE" help:"Set an option that can be updated. Repeatable."`
	Reset  []string    `name:"reset" short:"r" sep:"none" placeholder:"KEY" help:"Set an option to its default. Repeatable."`
}

// resolve merges the flags with the name argument and with the options that have flags of their own. It returns the new name, if any,
// and the options to send.
func (f *updateFlags) resolve(scope wire.OptionScope, name newName, own wire.Options) (newName, wire.Options, error) {
	set, err := f.Set.options()
	if err != nil {
		return "", nil, err
	}
	set = append(set, own...)
	for _, given := range []newName{name, f.Rename} {
		if given != "" {
			set = append(set, wire.Option{Key: metadata.OptName, Value: wire.StringValue(string(given))})
		}
	}
	if len(set)+len(f.Reset) == 0 {
		return "", nil, nil
	}
	u, err := metadata.NewUpdate(&command.UpdateResource{Scope: scope, Set: set, Reset: f.Reset})
	if err != nil {
		return "", nil, badUsage("%s", metadata.ExplainRefusal(err))
	}
	return newName(u.Name), append(u.Set, u.Reset...), nil
}

// nothingToUpdate reports an update without changes. Iggy's CLI 0.15 renames with -n, which is a global flag here.
func (inv *invocation) nothingToUpdate(choices string) error {
	if inv.globals.TokenName != "" {
		choices += " (-n is short for --token-name; rename with --name)"
	}
	return badUsage("nothing to update: specify %s", choices)
}
