package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/cli/secrets"
	"github.com/whippetmq/whippet/wire"
)

// TokenCmd groups the commands about personal access tokens.
type TokenCmd struct {
	Create patCreateCmd `cmd:"" name:"create" aliases:"c" help:"Create a token. Its secret is shown only once."`
	Delete patDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete a token, or all tokens of a user."`
	List   patListCmd   `cmd:"" name:"list" aliases:"l" help:"List your tokens, or another user's."`
}

type patCreateCmd struct {
	Name   string   `arg:"" name:"name" help:"Token name, 3 to 30 bytes."`
	Expiry []string `arg:"" optional:"" name:"expiry" help:"Token lifetime, such as 30d or 1day 2h. Default: unlimited."`
	Store  bool     `name:"store-token" short:"s" help:"Store the token locally for --token-name instead of printing it."`
}

// tokenPlace is where tokens of the connected server are kept.
func tokenPlace(inv *core.Invocation) (secrets.Store, string, error) {
	store, err := inv.Secrets()
	return store, inv.Plan.Options.Addresses[0], err
}

type newTokenView struct {
	Name  string `json:"name"`
	Token string `json:"token,omitempty"`
}

type tokenView struct {
	Name     string       `json:"name"`
	ExpiryAt render.Limit `json:"expiry_at"`
}

// Run creates the token; in quiet mode it prints the secret and nothing else.
func (c *patCreateCmd) Run(inv *core.Invocation) error {
	if c.Store && len(c.Expiry) > 0 {
		return core.BadUsage("--store-token and an expiry are mutually exclusive: stored tokens do not expire")
	}
	expiry, err := units.ParseExpiry(c.Expiry)
	if err != nil {
		return core.BadUsage("%v", err)
	}
	what := fmt.Sprintf("personal access token with name: %s and ", c.Name)
	if expiry == units.Unlimited || expiry == 0 {
		expiry = 0
		what += "without token expire time"
	} else {
		what += "token expire time: " + units.Expiry(expiry)
	}
	inv.Out.Executing("create %s", what)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	token, err := conn.CreateToken(inv.Ctx, c.Name, time.Duration(expiry)*time.Microsecond)
	if err != nil {
		return core.Failed(err, "create personal access token %q", c.Name)
	}
	if c.Store {
		store, address, err := tokenPlace(inv)
		if err == nil {
			err = store.Set(core.TokenService(address), c.Name, token)
		}
		if err != nil {
			return errors.Join(err, conn.DeleteToken(inv.Ctx, c.Name))
		}
		inv.Out.Result(newTokenView{Name: c.Name},
			fmt.Sprintf("Created and stored token %s; use it with --token-name", c.Name),
			"P%s created and kept for --token-name", what[1:])
		return nil
	}
	if inv.Out.Quiet && !inv.Out.JSON {
		inv.Out.Always(token)
		return nil
	}
	inv.Out.Result(newTokenView{Name: c.Name, Token: token},
		fmt.Sprintf("Created token %s\nToken: %s", c.Name, token),
		"P%s created\nToken: %s", what[1:], token)
	return nil
}

type patDeleteCmd struct {
	Name               string       `arg:"" optional:"" name:"name" help:"Token name."`
	All                bool         `name:"all" help:"Delete all tokens in one step, and end their connections."`
	User               core.NewName `name:"user" placeholder:"NAME" help:"With --all: delete the tokens of this user instead of yours. Needs manage_users."`
	review.ConfirmFlag `embed:""`
}

// leakedTokenNote says that a deletion does not cascade: programs rotate a token by creating its successor with it.
const leakedTokenNote = `Note: tokens that were created with this one stay valid. If it has leaked, run "whippet user token delete --all".`

// Run deletes one token or all.
func (c *patDeleteCmd) Run(inv *core.Invocation) error {
	switch {
	case c.All == (c.Name != ""):
		return core.BadUsage("specify either a token name or --all")
	case c.All:
		return c.deleteAll(inv)
	case c.User != "":
		return core.BadUsage("--user requires --all")
	}
	inv.Out.Executing("delete personal access tokens with name: %s", c.Name)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if err := inv.Pin(wire.Object{Kind: wire.ObjectToken, Name: wire.Name(c.Name)}); err != nil {
		return err
	}
	if err := c.Confirm(inv, "Delete token %s?", c.Name); err != nil {
		return err
	}
	if err := conn.DeleteToken(inv.Ctx, c.Name); err != nil {
		return core.Failed(err, "delete personal access token %q", c.Name)
	}
	store, address, err := tokenPlace(inv)
	if err == nil {
		err = store.Delete(core.TokenService(address), c.Name)
	}
	if err != nil {
		return err
	}
	inv.Out.Result(core.Deleted{Deleted: true, Name: c.Name},
		"Deleted token "+c.Name,
		"Personal access token with name: %s deleted", c.Name)
	if inv.Name != core.IggyName && !inv.Globals.Quiet {
		_, _ = fmt.Fprintln(inv.Stderr, leakedTokenNote)
	}
	return nil
}

func (c *patDeleteCmd) deleteAll(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	what, deleteTokens := "all your tokens", conn.DeleteTokens
	if c.User != "" {
		what = "all tokens of user " + string(c.User)
		deleteTokens = func(ctx context.Context) (int, error) { return conn.DeleteUserTokens(ctx, string(c.User)) }
		if err := inv.Pin(wire.Object{Kind: wire.ObjectUser, Name: wire.Name(string(c.User))}); err != nil {
			return err
		}
	}
	if err := c.Confirm(inv, "Delete %s?", what); err != nil {
		return err
	}
	count, err := deleteTokens(inv.Ctx)
	if err != nil {
		return core.Failed(explainUserTokens(err), "delete %s", what)
	}
	inv.Out.Done(struct {
		Deleted bool `json:"deleted"`
		Count   int  `json:"count"`
	}{true, count}, "Deleted %s", render.Plural(uint32(count), "token"))
	return nil
}

// explainUserTokens explains an error of the commands for all tokens of a user.
func explainUserTokens(err error) error {
	switch refusal, refused := errors.AsType[*wire.Refusal](err); {
	case errors.Is(err, client.ErrOutcomeUnknown):
	case refused:
		return errors.New(refusal.Reason) // the general advice for its code would mislead
	case errors.Is(err, client.ErrNotFound):
		return core.WithAdvice("the user does not exist", `Run "whippet user list" to see what exists.`)
	case core.NoExtension(err):
		return fmt.Errorf("this needs a TCP, QUIC or WebSocket connection to Whippet 0.5 or later (%w)", err)
	}
	return err
}

type patListCmd struct {
	User          core.NewName `name:"user" placeholder:"NAME" help:"List the tokens of this user, including expired ones. Needs manage_users."`
	core.ListMode `embed:""`
}

// Run lists the tokens.
func (c *patListCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("list personal access tokens in %s mode", c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	var tokens []wire.Token
	if c.User == "" {
		tokens, err = conn.Tokens(inv.Ctx)
	} else {
		tokens, err = conn.UserTokens(inv.Ctx, string(c.User))
		err = explainUserTokens(err)
	}
	if err != nil {
		return core.Failed(err, "list personal access tokens")
	}
	views := make([]tokenView, 0, len(tokens))
	var rows [][]string
	for _, t := range tokens {
		text := "unlimited"
		if t.ExpiryAt != 0 {
			text = inv.Times.Local(t.ExpiryAt)
		}
		views = append(views, tokenView{t.Name, render.Limit{N: t.ExpiryAt, None: "never"}})
		rows = append(rows, []string{t.Name, text})
	}
	inv.Out.Sheet(output.Sheet{Header: []string{"Name", "Token Expiry Time"}, Rows: rows, Doc: views, List: c.List()})
	return nil
}
