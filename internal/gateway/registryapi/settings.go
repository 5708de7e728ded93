package registryapi

import (
	"maps"

	"github.com/whippetmq/whippet/internal/state/schemas"
)

type modeBody struct {
	Mode schemas.Mode `json:"mode"`
}

func modeReply(mode schemas.Mode, err error) (any, error) { return modeBody{mode}, err }

func getConfig(c *call, state *schemas.State) (any, error) {
	if c.flag("defaultToGlobal") {
		return state.Config(c.subject), nil
	}
	return state.OwnConfig(c.subject)
}

// setConfig repeats the request in its reply, with which clients compare it.
func setConfig(c *call) (any, error) {
	var fields map[string]any
	if err := c.decode(&fields); err != nil {
		return nil, err
	}
	change, err := schemas.ParseConfig(fields)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(fields, func(name string, value any) bool { return value == nil || name == "compatibilityLevel" })
	if change.Level != "" {
		fields["compatibility"] = change.Level
	}
	return fields, c.registry.SetConfig(c.r.Context(), c.access, c.subject, change)
}

func deleteConfig(c *call) (any, error) {
	return c.registry.DeleteConfig(c.r.Context(), c.access, c.subject)
}

func getMode(c *call, state *schemas.State) (any, error) {
	if c.flag("defaultToGlobal") {
		return modeBody{state.Mode(c.subject)}, nil
	}
	return modeReply(state.OwnMode(c.subject))
}

func setMode(c *call) (any, error) {
	var body modeBody
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	mode, err := schemas.ParseMode(string(body.Mode))
	if err != nil {
		return nil, err
	}
	return modeReply(c.registry.SetMode(c.r.Context(), c.access, c.subject, mode, c.flag("force")))
}

func deleteMode(c *call) (any, error) {
	return modeReply(c.registry.DeleteMode(c.r.Context(), c.access, c.subject, c.flag("recursive")))
}
