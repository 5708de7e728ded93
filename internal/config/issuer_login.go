package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/base/httpclient"
)

// ProtectedURL reports whether a URL may carry the secrets of a login, and has no fragment.
func ProtectedURL(text string) bool {
	return httpclient.Protected(text) && !strings.Contains(text, "#")
}

// readLogin reads the settings for people: their groups, and the console's login.
func (t *TrustedIssuer) readLogin(e element) {
	t.GroupsClaim = e.text("groups_claim")
	t.ClientID = e.text("client_id")
	t.ClientSecret = e.text("client_secret")
	t.RedirectURL = e.text("redirect_url")
	t.DisplayName = e.text("display_name")
	t.Scopes = e.scopes()
	for _, field := range []string{"groups_claim", "client_id"} {
		if e.text(field) != "" && t.UsernameClaim == "" {
			e.bad(field, "nothing without username_claim")
		}
	}
	if t.ClientID == "" {
		for _, field := range []string{"client_secret", "redirect_url", "scopes", "display_name"} {
			if v := e.get(field); v != nil && v != "" {
				e.bad(field, "nothing without client_id")
			}
		}
		return
	}
	const protected = "an https URL while client_id is set (http only on the loopback interface), without credentials"
	if !ProtectedURL(t.Issuer) || strings.Contains(t.Issuer, "?") {
		e.bad("issuer", protected+" or a query")
	}
	if !ProtectedURL(t.JWKSURL) {
		e.bad("jwks_url", protected)
	}
	if !ProtectedURL(t.RedirectURL) || strings.Contains(t.RedirectURL, "?") || !strings.HasSuffix(t.RedirectURL, "/ui/") {
		e.bad("redirect_url", "the console's public address, which ends with /ui/, such as https://whippet.example.com/ui/ "+
			"(http only on the loopback interface)")
	}
}

// scopes accepts an array, or a string with spaces or commas between the scopes.
func (e element) scopes() string {
	v := e.get("scopes")
	if v == nil {
		return ""
	}
	list, err := toList(v)
	if err != nil {
		e.bad("scopes", `a list of scopes, such as ["openid", "profile"]`)
	}
	return strings.Join(strings.Fields(strings.Join(list, " ")), " ")
}

// renderLogin adds the settings of readLogin, except the secret.
func (t *TrustedIssuer) renderLogin(fields map[string]any) {
	for field, value := range map[string]string{
		"groups_claim": t.GroupsClaim, "client_id": t.ClientID, "redirect_url": t.RedirectURL, "display_name": t.DisplayName,
	} {
		if value != "" {
			fields[field] = value
		}
	}
	if t.Scopes != "" {
		fields["scopes"] = strings.Fields(t.Scopes)
	}
}

// checkLogins refuses a console login that could never be used.
func (c *Config) checkLogins(l *loader) {
	for i, t := range c.HTTP.JWT.TrustedIssuers {
		if t.ClientID == "" {
			continue
		}
		refuse := func(takes string) {
			l.relation(&Problem{Key: fmt.Sprintf("http.jwt.trusted_issuers.%d.client_id", i), Given: show(t.ClientID), Takes: takes})
		}
		earlier := c.HTTP.JWT.TrustedIssuers[:i]
		switch {
		case !c.HTTP.Enabled || !c.HTTP.WebUI:
			refuse("it has no effect without the console: set http.enabled and http.web_ui to true")
		case slices.ContainsFunc(earlier, func(o TrustedIssuer) bool { return o.Issuer == t.Issuer && o.ClientID == t.ClientID }):
			refuse("an earlier entry has the same issuer and client_id")
		}
	}
}

// NamesPeople reports whether the entry has client_id or groups_claim. The users with its prefix are then reserved for it.
func (t *TrustedIssuer) NamesPeople() bool { return t.ClientID != "" || t.GroupsClaim != "" }

// checkHiddenEntries refuses an entry for people whose tokens an earlier entry would take.
func (c *Config) checkHiddenEntries(l *loader) {
	entries := c.HTTP.JWT.TrustedIssuers
	for i, t := range entries {
		earlier := slices.IndexFunc(entries[:i], t.hiddenBy)
		if earlier < 0 || !t.NamesPeople() {
			continue
		}
		l.relation(&Problem{
			Key: fmt.Sprintf("http.jwt.trusted_issuers.%d.audience", i), Given: show(t.Audience),
			Takes: fmt.Sprintf("entry %d has the same issuer and audience, and would decide the user and its groups: "+
				"merge the two entries, or use another audience", earlier),
		})
	}
}

// checkUserNames keeps the people of one issuer from becoming the users of another. Entries without client_id and groups_claim may
// share a prefix, as in released configurations. An entry with a shorter prefix is checked at each login instead.
func (c *Config) checkUserNames(l *loader) {
	entries := c.HTTP.JWT.TrustedIssuers
	for i, t := range entries {
		other := slices.IndexFunc(entries, func(o TrustedIssuer) bool {
			otherUsers := o.Issuer != t.Issuer || o.UsernameClaim != t.UsernameClaim
			return otherUsers && o.UsernameClaim != "" && strings.HasPrefix(o.UsernamePrefix, t.UsernamePrefix)
		})
		if other < 0 || !t.NamesPeople() {
			continue
		}
		l.relation(&Problem{
			Key: fmt.Sprintf("http.jwt.trusted_issuers.%d.username_prefix", i), Given: show(t.UsernamePrefix),
			Takes: fmt.Sprintf("entry %d has another issuer or username_claim, and this one could name its users: choose another prefix", other),
		})
	}
}

// hiddenBy reports whether an earlier entry may accept all tokens of this one. Another URL can serve the same keys, so it separates
// only entries that read the same groups.
func (t TrustedIssuer) hiddenBy(earlier TrustedIssuer) bool {
	sameAudience := earlier.Audience == t.Audience && cmp.Or(earlier.AudienceClaim, "aud") == cmp.Or(t.AudienceClaim, "aud")
	return strings.EqualFold(earlier.Issuer, t.Issuer) && sameAudience &&
		(earlier.JWKSURL == t.JWKSURL || earlier.GroupsClaim != t.GroupsClaim)
}
