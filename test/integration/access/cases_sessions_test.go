package access

import (
	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var sessionCommands = featureCases{
	access: sessionAccess, losses: sessionLosses,
	application: []wire.Code{
		wire.CodePing, wire.CodeLoginRegister, wire.CodeLoginRegisterWithPat, wire.CodeLogoutUser, wire.CodeCapabilities, wire.CodeTicket,
		wire.CodeAttachConsumerSession,
	},
}

func sessionAccess(n sampleNames) []accessCase {
	return []accessCase{
		{&wire.Ping{}, anyUser, ""},
		{fleet.LoginBody(n.caller, "password"), anyUser, ""},
		{tokenBody(n.token), anyUser, ""},
		{&wire.LoginUser{Username: n.caller, Password: "password"}, anyUserGets(wire.ErrInvalidFormat), ""},
		{&wire.LoginWithPersonalAccessToken{Token: n.token}, anyUserGets(wire.ErrInvalidFormat), ""},
		{&wire.Capabilities{Version: wire.ExtensionVersion}, anyUser, ""},
		{&wire.Ticket{}, anyUser, ""},
		{&wire.AttachConsumerSession{Attachment: n.ownSession}, anyUser, ""},
		{&wire.AttachConsumerSession{Attachment: n.foreignSession}, anyUserGets(wire.ErrStaleClient), ""},
		{&wire.LogoutUser{}, anyUser, ""},
	}
}

func sessionLosses() []lossCase {
	return []lossCase{
		{code: wire.CodeLogoutUser, effect: command.Idempotent, run: func(r *lossRig, c *client.Client) error { return c.Logout(r.ctx) }},
	}
}
