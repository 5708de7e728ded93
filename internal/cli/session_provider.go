package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/oauthtoken"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/providerlogin"
)

// providerFlags select the identity provider of a login. Only the user names it: a cluster that could would get tokens meant for another.
type providerFlags struct {
	Issuer   string `name:"issuer" placeholder:"URL" help:"Log in with a browser at this OpenID Connect provider. For a Kafka listener or HTTP."`
	ClientID string `name:"client-id" placeholder:"ID" help:"With --issuer: the provider's public client that may use the device flow."`
	Scope    string `name:"scope" placeholder:"SCOPES" help:"With --issuer: the scopes to request, separated by commas. Default: openid."`
}

// savedProviderLogin returns the login at a provider that is saved for an address, or nil.
func (inv *invocation) savedProviderLogin(address string) *providerlogin.Login {
	store, err := inv.secrets()
	if err != nil {
		return nil
	}
	login, _ := providerlogin.Load(store, address) // cachedSession reports an unreadable file
	return login
}

// provider returns the provider of the flags, or else that of the saved login. Its Issuer is empty for a login with a password.
func (c *loginCmd) provider(inv *invocation) (oauthtoken.PublicClient, error) {
	scope := cmp.Or(strings.ReplaceAll(c.Scope, ",", " "), "openid")
	provider := oauthtoken.PublicClient{Issuer: c.Issuer, ClientID: c.ClientID, Scope: scope}
	if c.providerFlags != (providerFlags{}) && (c.Issuer == "" || c.ClientID == "") {
		return provider, badUsage("a login at a provider needs both --issuer and --client-id")
	}
	address, err := inv.address()
	if err != nil {
		return provider, err
	}
	if saved := inv.savedProviderLogin(address); saved != nil && c.Issuer == "" {
		if !inv.input.MayUseProviderLogin() {
			return provider, anotherLogin(address)
		}
		provider = saved.Provider
	}
	if provider.Issuer != "" && len(c.Expiry) > 0 {
		return provider, badUsage("the provider decides how long its login lasts: omit the expiry")
	}
	return provider, nil
}

func anotherLogin(address string) error {
	return fmt.Errorf("another login is saved for %s: run \"whippet logout\" first", address)
}

// logInAtProvider runs the device flow, and saves the login once the cluster has accepted its token.
func (inv *invocation) logInAtProvider(provider oauthtoken.PublicClient) error {
	store, err := inv.secrets()
	if err != nil {
		return err
	}
	plan, err := inv.newPlan(connect.DecideProviderLogin)
	if err != nil {
		return err
	}
	if err := plan.CheckTakesTokens(inv.ctx); err != nil {
		return err
	}
	address := plan.Options.Addresses[0]
	works, err := inv.checkSavedLogin(plan, provider)
	if err != nil {
		return err
	}
	if works {
		inv.out.Done(sessionView{address, true}, "Already logged into %s; \"whippet logout\" ends the session", address)
		return nil
	}
	if plan.ExposesToken() {
		inv.warnAlways("the connection to %s has no verified TLS, so others on the network can read and use your token", address)
	}
	if err := provider.Discover(inv.ctx); err != nil {
		return err
	}
	grant, err := provider.LogIn(inv.ctx, func(page, code string) {
		_, _ = fmt.Fprintf(inv.Stderr, "To log in, open %s\nand confirm the code %s\n", page, code)
	})
	if err != nil {
		return fmt.Errorf("log in at %s: %w", provider.Issuer, err)
	}
	plan.Provider = providerlogin.New(store, provider, plan.Cluster(), grant)
	_, err = inv.dial(plan)
	if err == nil {
		err = plan.Provider.Save(inv.ctx, grant.RefreshToken)
	}
	if err != nil {
		_ = inv.revoke(provider, grant.RefreshToken) // nobody has it after this command
		return err
	}
	if grant.RefreshToken == "" {
		inv.warn("the provider issued no refresh token, so the login ends with this token; it may need --scope openid,offline_access")
	}
	if plan.Options.Transport == client.HTTP {
		inv.warn("many commands, such as those for Kafka's topics and groups, do not work over HTTP. %s", kafkaLoginAdvice)
	}
	inv.out.Done(sessionView{address, true}, "Successfully logged into %s", address)
	return nil
}

const kafkaLoginAdvice = "To use all commands with a provider's login, log in on a Kafka listener (--brokers SSL://HOST:9092)."

// explainHTTPLogin adds advice to the error of a command that HTTP lacks. Its text may name other transports, which take no token.
func (inv *invocation) explainHTTPLogin(err error) error {
	if inv.plan.Provider == nil || inv.plan.Options.Transport != client.HTTP || !noExtension(err) {
		return err
	}
	return &advisedError{err.Error(), kafkaLoginAdvice}
}

// checkSavedLogin reports whether the requested login exists and works. It fails if another one is in the way.
func (inv *invocation) checkSavedLogin(plan connect.Plan, wanted oauthtoken.PublicClient) (works bool, _ error) {
	address := plan.Options.Addresses[0]
	if inv.cachedSession(address) != "" {
		return false, anotherLogin(address)
	}
	saved := inv.savedProviderLogin(address)
	if saved == nil {
		return false, nil
	}
	if saved.Provider.Issuer != wanted.Issuer || saved.Provider.ClientID != wanted.ClientID || saved.Provider.Scope != wanted.Scope {
		return false, anotherLogin(address)
	}
	if err := plan.CheckCluster(saved.Cluster); err != nil {
		return false, err
	}
	plan.Provider = saved
	_, err := inv.dial(plan)
	if errors.As(err, new(*providerlogin.EndedError)) || errors.As(err, new(*connect.TokenRejectedError)) {
		return false, nil
	}
	return err == nil, err
}

// logOutOfProvider deletes the tokens also if the provider cannot be reached. It does not need the cluster.
func (inv *invocation) logOutOfProvider(login *providerlogin.Login) error {
	refreshToken, deleteErr := login.Delete(inv.ctx)
	err := inv.revoke(login.Provider, refreshToken)
	switch {
	case deleteErr != nil:
		return deleteErr
	case errors.Is(err, errors.ErrUnsupported):
		inv.warn("the provider has no revocation endpoint, so the deleted refresh token stays valid until it expires")
	case err != nil:
		text := fmt.Sprintf("the tokens are deleted here, but the refresh token was not revoked at %s: %v", login.Provider.Issuer, err)
		return &advisedError{text, "If somebody may have copied it, end the session on the provider's account page."}
	}
	return nil
}

func (inv *invocation) revoke(provider oauthtoken.PublicClient, refreshToken string) error {
	if refreshToken == "" {
		return nil
	}
	return provider.Revoke(context.WithoutCancel(inv.ctx), refreshToken)
}

// keepLoginRenewed renews the connection's login until the invocation is closed. If the login ends, it stops the command as an interrupt
// does, which leaves it time to commit and acknowledge with the last token.
func (inv *invocation) keepLoginRenewed(conn *client.Client) {
	login := inv.plan.Provider
	onKafkaListener := inv.plan.OnKafkaListener()
	// A command that is interrupted may finish its work first, and needs tokens until then.
	ctx, stop := context.WithCancel(context.Background())
	var renewal sync.WaitGroup
	inv.stopRenewal = func() {
		stop()
		renewal.Wait()
	}
	renewed := func() {
		if onKafkaListener {
			_ = connect.Reauthenticate(ctx, conn) // the client keeps trying, and the command's requests report a failure
		}
	}
	failing := func(err error) { inv.warn("%v; retrying", err) }
	renewal.Go(func() {
		if err := login.KeepRenewed(ctx, renewed, failing); err != nil {
			inv.interrupt(err)
		}
	})
}
