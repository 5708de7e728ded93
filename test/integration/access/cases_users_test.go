package access

import (
	"errors"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var userCommands = featureCases{access: userAccess, visit: (*tour).visitUsers, losses: userLosses}

func userAccess(n sampleNames) []accessCase {
	root, caller := wire.ID(0), wire.Name(n.caller)
	cases := []accessCase{
		{&wire.GetUsers{}, mayReadUsers, "cluster describe"},
		{&wire.GetUser{User: root}, mayReadUsers, "cluster describe"},
		{&wire.GetUser{User: caller}, anyUser, ""},
		{&wire.CreateUser{Username: "new", Password: "password"}, mayManageUsers, "cluster alter"},
		{&wire.UpdatePermissions{User: caller, Permissions: wire.RootPermissions()}, mayManageUsers, ""},

		{&wire.GetPersonalAccessTokens{}, anyUser, ""},
		{&wire.CreatePersonalAccessToken{Name: "second"}, anyUser, ""},
		{&wire.DeletePersonalAccessToken{Name: "second"}, anyUser, ""},
		{&wire.DeletePersonalAccessToken{Name: "secret-token"}, anyUserGets(wire.ErrResourceNotFound), ""}, // another user's
		{&wire.GetUserTokens{User: root}, noSingleFlag, ""},                                                // only root

		{&wire.ListACLs{}, mayReadUsers, "cluster describe"},
		{&wire.CheckAccess{User: "victim", Operation: "read", ResourceType: "topic", Name: "t"}, mayReadUsers, "cluster describe"},
		{&wire.CheckAccess{}, mayReadUsers, ""},
		{&wire.CreateACLs{ACLs: []wire.ACL{bindingFor("topic read", acl.Allow, "*").Wire()}}, mayManageUsers, "cluster alter"},
		{&wire.CreateACLs{}, mayManageUsers, ""},
		{&wire.DeleteACLs{Filters: []wire.ACL{{}}}, mayManageUsers, "cluster alter"},
		{&wire.DeleteACLs{}, mayManageUsers, ""},
		{&wire.ListQuotas{}, mayReadUsers, "cluster describe_configs"},
		{&wire.AlterQuotas{}, mayManageUsers, "cluster alter_configs"},
	}
	for _, user := range []wire.Identifier{n.otherUser, wire.Name("no-such-user")} { // a denial does not tell which exists
		cases = append(cases, []accessCase{
			{&wire.GetUser{User: user}, mayReadUsers, "cluster describe"},
			{&wire.UpdateUser{User: user}, mayManageUsers, "cluster alter"},
			{&wire.UpdatePermissions{User: user}, mayManageUsers, "cluster alter"},
			{&wire.ChangePassword{User: user, CurrentPassword: "password", NewPassword: "password"}, mayManageUsers, "cluster alter"},
			{&wire.GetUserTokens{User: user}, mayManageUsers, "cluster alter"},
			{&wire.DeleteUserTokens{User: &user}, mayManageUsers, "cluster alter"},
			{&wire.DeleteUser{User: user}, mayManageUsers, "cluster alter"},
		}...)
	}
	return cases
}

func (r *tour) visitUsers() {
	bob := wire.Name("bob")
	r.askTwice(&wire.CreateUser{Username: "bob", Password: "first"}, new(wire.UserDetails))
	r.ask(&wire.UpdateUser{User: bob}, nil)
	r.ask(&wire.UpdatePermissions{User: bob, Permissions: wire.RootPermissions()}, nil)
	r.askTwice(&wire.ChangePassword{User: bob, CurrentPassword: "first", NewPassword: "second"}, nil)
	r.ask(&wire.GetUser{User: bob}, new(wire.UserDetails))
	r.ask(&wire.GetUsers{}, new(wire.Users))
	r.askTwice(&wire.CreatePersonalAccessToken{Name: "token"}, new(wire.RawToken), "Token")
	r.ask(&wire.GetPersonalAccessTokens{}, new(wire.Tokens))
	r.askTwice(&wire.DeletePersonalAccessToken{Name: "token"}, nil)
	r.ask(&wire.GetUserTokens{User: bob}, new(wire.Tokens))
	r.ask(&wire.DeleteUserTokens{User: &bob}, new(wire.AccessChange))

	r.askTwice(&wire.CreateACLs{ACLs: []wire.ACL{bindingFor("topic read", acl.Deny, "*").Wire()}}, new(wire.AccessChange))
	r.askInVain(&wire.CreateACLs{ACLs: []wire.ACL{{}}}, new(wire.AccessChange))
	r.ask(&wire.ListACLs{}, new(wire.ACLs))
	r.askInVain(&wire.ListACLs{Filter: wire.ACL{Operation: "none"}}, new(wire.ACLs))
	r.ask(&wire.CheckAccess{User: "bob", Operation: "read", ResourceType: "topic", Name: "s.t"}, new(wire.AccessDecision))
	r.askInVain(&wire.CheckAccess{User: "none"}, new(wire.AccessDecision))
	r.askTwice(&wire.DeleteACLs{Filters: []wire.ACL{{}}}, new(wire.AccessChange))
	r.askInVain(&wire.DeleteACLs{Filters: []wire.ACL{{Operation: "none"}}}, new(wire.AccessChange))

	limit := func(key string) *wire.AlterQuotas {
		return &wire.AlterQuotas{Changes: []wire.QuotaChange{
			{Entity: wire.QuotaEntity{{Type: "user", Name: "bob"}}, QuotaValue: wire.QuotaValue{Key: key, Value: 1000}},
		}}
	}
	r.askTwice(limit("producer_byte_rate"), new(wire.AccessChange))
	r.askInVain(limit("none"), new(wire.AccessChange))
	r.ask(&wire.ListQuotas{}, new(wire.Quotas))
	r.askInVain(&wire.ListQuotas{Filter: wire.QuotaEntity{{Type: "none"}}}, new(wire.Quotas))
}

func createLossUser(r *lossRig, c *client.Client) error {
	return fleet.ErrorOf(c.CreateUser(r.ctx, wire.CreateUser{Username: "bob", Password: "first", Status: wire.UserActive}))
}

func userLosses() []lossCase {
	status := func(s wire.UserStatus) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateUser(r.ctx, "bob", nil, &s) }
	}
	permit := func(p *wire.Permissions) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdatePermissions(r.ctx, "bob", p) }
	}
	password := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.ChangePassword(r.ctx, "bob", from, to) }
	}
	issue := func(name string) lossStep {
		return func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.CreateToken(r.ctx, name, 0)) }
	}
	limit := func(rate float64) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return c.AlterQuotas(r.ctx, wire.AlterQuotas{Changes: []wire.QuotaChange{
				{Entity: wire.QuotaEntity{{Type: "user", Name: "bob"}}, QuotaValue: wire.QuotaValue{Key: "producer_byte_rate", Value: rate}},
			}})
		}
	}
	grant := wire.CreateACLs{ACLs: []wire.ACL{
		{ResourceType: "TOPIC", PatternType: "LITERAL", Name: "s.t", Principal: "User:*", Host: "*", Operation: "READ", Permission: "ALLOW"},
	}}
	const effect = command.Deduplicated
	return slices.Concat(
		opposites(effect, wire.CodeCreateUser, wire.CodeDeleteUser, createLossUser,
			func(r *lossRig, c *client.Client) error { return c.DeleteUser(r.ctx, "bob") }),
		opposites(effect, wire.CodeCreatePersonalAccessToken, wire.CodeDeletePersonalAccessToken,
			func(r *lossRig, c *client.Client) error {
				if _, err := c.CreateToken(r.ctx, "token", 0); !errors.Is(err, wire.ErrRequestAlreadyApplied) { // the secret is told only once
					return err
				}
				return nil
			},
			func(r *lossRig, c *client.Client) error { return c.DeleteToken(r.ctx, "token") }),
		opposites(command.Once, wire.CodeCreateACLs, wire.CodeDeleteACLs,
			func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.CreateACLs(r.ctx, grant)) },
			func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.DeleteACLs(r.ctx, wire.ACL{})) }),
		[]lossCase{
			{code: wire.CodeUpdateUser, effect: effect, prepare: createLossUser, run: status(wire.UserActive), meanwhile: status(wire.UserInactive)},
			{code: wire.CodeUpdatePermissions, effect: effect, prepare: createLossUser, run: permit(wire.RootPermissions()), meanwhile: permit(nil)},
			{code: wire.CodeChangePassword, effect: effect, prepare: createLossUser,
				run: password("first", "second"), meanwhile: password("second", "first")},
			{code: wire.CodeAlterQuotas, run: limit(1000), meanwhile: limit(2000)},
			{code: wire.CodeDeleteUserTokens, prepare: issue("old"), meanwhile: issue("new"),
				run: func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.DeleteTokens(r.ctx)) }},
		})
}
