package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/secrets"
	"github.com/whippetmq/whippet/wire"
)

// patCmd groups the commands about personal access tokens.
type patCmd struct {
	Create patCreateCmd `cmd:"" name:"create" aliases:"c" help:"Create a token. Its secret is shown only once."`
	Delete patDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete a token."`
	List   patListCmd   `cmd:"" name:"list" aliases:"l" help:"List your tokens."`
}

type patCreateCmd struct {
	Name   string   `arg:"" name:"name" help:"Token name, 3 to 30 bytes."`
	Expiry []string `arg:"" optional:"" name:"expiry" help:"Token lifetime, such as 30d or 1day 2h. Default: unlimited."`
	Store  bool     `name:"store-token" short:"s" help:"Store the token locally for --token-name instead of printing it."`
}

// tokenPlace is where tokens of this server are kept.
func (inv *invocation) tokenPlace() (secrets.Store, string, error) {
	address, err := inv.address()
	if err != nil {
		return secrets.Store{}, "", err
	}
	store, err := inv.secrets()
	return store, address, err
}

type newTokenView struct {
	Name  string `json:"name"`
	Token string `json:"token,omitempty"`
}

type tokenView struct {
	Name     string `json:"name"`
	ExpiryAt limit  `json:"expiry_at"`
}

// Run creates the token; in quiet mode it prints the secret and nothing else.
func (c *patCreateCmd) Run(inv *invocation) error {
	if c.Store && len(c.Expiry) > 0 {
		return badUsage("--store-token and an expiry are mutually exclusive: stored tokens do not expire")
	}
	expiry, err := units.ParseExpiry(c.Expiry)
	if err != nil {
		return badUsage("%v", err)
	}
	what := fmt.Sprintf("personal access token with name: %s and ", c.Name)
	if expiry == units.Unlimited || expiry == 0 {
		expiry = 0
		what += "without token expire time"
	} else {
		what += "token expire time: " + units.Expiry(expiry)
	}
	inv.out.Executing("create %s", what)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	token, err := conn.CreateToken(inv.ctx, c.Name, time.Duration(expiry)*time.Microsecond)
	if err != nil {
		return failed(err, "create personal access token %q", c.Name)
	}
	if c.Store {
		store, address, err := inv.tokenPlace()
		if err == nil {
			err = store.Set(tokenService(address), c.Name, token)
		}
		if err != nil {
			return errors.Join(err, conn.DeleteToken(inv.ctx, c.Name))
		}
		inv.out.Result(newTokenView{Name: c.Name},
			fmt.Sprintf("Created and stored token %s; use it with --token-name", c.Name),
			"P%s created and kept for --token-name", what[1:])
		return nil
	}
	if inv.out.Quiet && !inv.out.JSON {
		inv.out.Always(token)
		return nil
	}
	inv.out.Result(newTokenView{Name: c.Name, Token: token},
		fmt.Sprintf("Created token %s\nToken: %s", c.Name, token),
		"P%s created\nToken: %s", what[1:], token)
	return nil
}

type patDeleteCmd struct {
	Name        string `arg:"" name:"name" help:"Token name."`
	confirmFlag `embed:""`
}

// Run deletes the token.
func (c *patDeleteCmd) Run(inv *invocation) error {
	inv.out.Executing("delete personal access tokens with name: %s", c.Name)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := inv.pin(wire.Object{Kind: wire.ObjectToken, Name: wire.Name(c.Name)}); err != nil {
		return err
	}
	if err := c.confirm(inv, "Delete token %s?", c.Name); err != nil {
		return err
	}
	if err := conn.DeleteToken(inv.ctx, c.Name); err != nil {
		return failed(err, "delete personal access token %q", c.Name)
	}
	store, address, err := inv.tokenPlace()
	if err == nil {
		err = store.Delete(tokenService(address), c.Name)
	}
	if err != nil {
		return err
	}
	inv.out.Result(deleted{Deleted: true, Name: c.Name},
		"Deleted token "+c.Name,
		"Personal access token with name: %s deleted", c.Name)
	if inv.Name != referenceName && !inv.globals.Quiet {
		noteRemainingTokens(inv, conn)
	}
	return nil
}

// noteRemainingTokens warns that a deletion does not cascade: programs rotate a token by creating its successor with it.
func noteRemainingTokens(inv *invocation, conn *client.Client) {
	tokens, err := conn.Tokens(inv.unpinned)
	if err == nil && len(tokens) == 0 {
		return
	}
	names := make([]string, len(tokens))
	for i, t := range tokens {
		names[i] = fmt.Sprintf("%q", t.Name)
	}
	remaining := strings.Join(names, ", ")
	if err != nil {
		remaining = fmt.Sprintf("unknown (%v)", err)
	}
	_, _ = fmt.Fprintf(inv.Stderr, "Note: the user's remaining tokens: %s. If the deleted token has leaked, its holder may have created or "+
		"replaced any of them. Delete them all, or delete and recreate the user, which also ends all its connections.\n", remaining)
}

type patListCmd struct {
	listMode `embed:""`
}

// Run lists the caller's tokens.
func (c *patListCmd) Run(inv *invocation) error {
	inv.out.Executing("list personal access tokens in %s mode", c.Mode)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	tokens, err := conn.Tokens(inv.ctx)
	if err != nil {
		return failed(err, "list personal access tokens")
	}
	views := make([]tokenView, 0, len(tokens))
	var rows [][]string
	for _, t := range tokens {
		text := "unlimited"
		if t.ExpiryAt != 0 {
			text = inv.times.local(t.ExpiryAt)
		}
		views = append(views, tokenView{t.Name, limit{t.ExpiryAt, "never"}})
		rows = append(rows, []string{t.Name, text})
	}
	inv.out.Sheet(output.Sheet{Header: []string{"Name", "Token Expiry Time"}, Rows: rows, Doc: views, List: c.list()})
	return nil
}
