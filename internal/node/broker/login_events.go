package broker

import (
	"errors"
	"log/slog"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The mechanisms of logins, beside the names of SCRAM's.
const (
	mechanismPassword    = "password"
	mechanismAccessToken = "access token"
	mechanismTicket      = "ticket"
	mechanismBindSecret  = "bind secret"
	mechanismBearerToken = "bearer token" // over HTTP
	mechanismPlain       = "PLAIN"
	mechanismOAuthBearer = "OAUTHBEARER"
	mechanismCertificate = "certificate"
	mechanismAnonymous   = "anonymous"
)

// recordFailure records a refused login. user is the name that the client gave, of any length, or empty.
func (a *authenticator) recordFailure(mechanism, user, reason string) {
	a.recordLogin(mechanism, user, acl.Groups{}, reason)
}

// recordLogin is the one place that the outcome of every login passes, on all protocols. failure is empty for a success.
func (a *authenticator) recordLogin(mechanism, user string, groups acl.Groups, failure string) {
	a.audit.login(mechanism, user, groups, failure)
	if log := a.cfg.Logger; log.Enabled(a.ctx, slog.LevelDebug) {
		log.Debug("login", "user", user[:min(len(user), loggedName)], "mechanism", mechanism, "transport", a.transport,
			"listener", a.listener, "address", a.address.String(), "failure", failure)
	}
}

// recordSuccess records the login of a user.
func (a *authenticator) recordSuccess(mechanism string, who Identity) {
	name := ""
	if user := who.user(a.cfg.Metadata.Catalog()); user != nil {
		name = user.Name
	}
	a.recordLogin(mechanism, name, who.Groups, "")
}

// mechanismOf names the credential of a login. A password may also be tried as an access token, so who tells which one was right.
func (a *authenticator) mechanismOf(pw *wire.LoginRegister, token *wire.LoginRegisterWithPat, who Identity) string {
	switch {
	case a.transport == wire.TransportKafka:
		return mechanismPlain
	case token != nil && credential.IsTicket(token.Token):
		return mechanismTicket
	case pw == nil || pw.Username == "" || who.Token != "":
		return mechanismAccessToken
	}
	return mechanismPassword
}

// recordFailedLogin calls penalize if a login failed because of its credentials.
func (a *authenticator) recordFailedLogin(pw *wire.LoginRegister, token *wire.LoginRegisterWithPat, err error) {
	var ev *metadata.EvictionError
	if !errors.As(err, &ev) {
		return
	}
	name, reason := "", ev.Reason
	if pw != nil {
		name = pw.Username
		if reason == wire.EvictInvalidToken && pw.Password != "" { // a wrong password was also tried as a token
			reason = wire.EvictInvalidCredentials
		}
	}
	if mechanism := a.mechanismOf(pw, token, Identity{}); mechanism == mechanismTicket {
		a.recordFailure(mechanism, name, reason.String()) // tickets expire every minute, and cannot be guessed
	} else {
		a.penalize(mechanism, name, reason.String())
	}
}

// reportRefusal records, logs and counts rejected credentials.
func (a *authenticator) reportRefusal(mechanism, user, reason string) {
	a.recordFailure(mechanism, user, reason)
	a.refusals.count.Add(1)
	fields := []any{"user", user[:min(len(user), loggedName)], "address", a.address.String(), "reason", reason, "mechanism", mechanism}
	if a.listener != "" {
		fields = append(fields, "listener", a.listener)
	}
	a.refusals.lines.Log(a.cfg.Logger.Warn, "credentials refused", fields...)
}

// penalize reports rejected credentials that could be guessed, and delays the reply.
func (a *authenticator) penalize(mechanism, user, reason string) {
	a.reportRefusal(mechanism, user, reason)
	select {
	case <-time.After(a.refusals.delay(a.address.Addr(), time.Since(a.refusals.started))):
	case <-a.ctx.Done():
	}
}

// RecordBearerLogin records that the gateway has verified a JSON Web Token, or why it has refused one. It may be called from any goroutine.
func (c *Conn) RecordBearerLogin(who Identity, failure error) {
	if failure != nil {
		c.auth.recordFailure(mechanismBearerToken, "", failure.Error())
	} else {
		c.auth.recordSuccess(mechanismBearerToken, who)
	}
}
