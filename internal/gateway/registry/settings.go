package registry

import "github.com/whippetmq/whippet/internal/state/schemas"

// configUpdate is a [schemas.Config] with the field names of a change.
type configUpdate struct {
	Level          schemas.Level `json:"compatibility,omitempty"`
	schemas.Config               // without its level
}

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

func setConfig(c *call) (any, error) {
	var fields map[string]any
	if err := c.decode(&fields); err != nil {
		return nil, err
	}
	change, err := schemas.ParseConfig(fields)
	if err != nil {
		return nil, err
	}
	config, err := c.registry.SetConfig(c.r.Context(), c.access, c.subject, change)
	reply := configUpdate{config.Level, config}
	reply.Config.Level = ""
	return reply, err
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
