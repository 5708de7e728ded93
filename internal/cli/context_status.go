package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/connect"
)

type contextStatusCmd struct{}

type connectionView struct {
	Context   string   `json:"context"`
	Overrider string   `json:"overridden_by,omitempty"`
	Addresses []string `json:"addresses"`
	TLS       bool     `json:"tls"`
	Connected bool     `json:"connected"`
	User      string   `json:"user,omitempty"`
	Session   bool     `json:"saved_login"`
}

// Run shows where commands connect, and as whom. If it cannot connect, it shows the settings and fails.
func (*contextStatusCmd) Run(inv *invocation) error {
	o, err := inv.input.Server()
	if err != nil {
		return err
	}
	var v connectionView
	if store, err := inv.contexts(); err == nil {
		v.Context, _ = store.Active() // the parser has reported a broken one
	}
	if inv.given.SelectServer() {
		v.Overrider = "the command line"
	} else if inv.Getenv(connect.Variable) != "" {
		v.Overrider = connect.Variable
	}
	if _, err = inv.connect(); err == nil {
		o, v.Connected = inv.plan.Dialed, true
		v.User, err = inv.userName()
	}
	v.Addresses, v.TLS, v.Session = o.Addresses, o.TLS != nil, inv.plan.FromSession
	name := cmp.Or(v.Context, "none")
	if v.Overrider != "" {
		name += fmt.Sprintf(" (overridden by %s)", v.Overrider)
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Context", name}, {"Addresses", strings.Join(v.Addresses, ", ")}, {"TLS", yesNo(v.TLS)}, {"Connected", yesNo(v.Connected)},
		{"User", cmp.Or(v.User, "-")}, {"Saved login", yesNo(v.Session)},
	}, v)
	return err
}

// userName returns the name of the connection's user. It is empty without a login.
func (inv *invocation) userName() (string, error) {
	if inv.plan.Dialed.Token == "" && !inv.plan.OnKafkaListener() {
		return inv.plan.Dialed.Username, nil
	}
	session, err := inv.conn.Session(inv.ctx)
	if err != nil {
		return "", err
	}
	u, err := inv.conn.User(inv.ctx, client.ID(session.UserID))
	if concealed(err) && inv.plan.OnKafkaListener() {
		return "", nil
	} else if err != nil {
		return "", failed(err, "look up the current user")
	}
	return u.Username, nil
}
