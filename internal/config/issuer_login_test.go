package config

import (
	"strings"
	"testing"
)

const (
	peopleIssuer = "[[http.jwt.trusted_issuers]]\nissuer = 'https://id.example'\njwks_url = 'https://id.example/keys'\naudience = 'whippet'\n"
	loginIssuer  = peopleIssuer + "username_claim = 'sub'\nclient_id = 'console'\nredirect_url = 'https://whippet.example/ui/'\n"
)

func TestLoginSettingsAreChecked(t *testing.T) {
	replace := func(old, with string) string { return strings.Replace(loginIssuer, old, with, 1) }
	const prefix = "username_prefix = 'sso-'\n"
	services := strings.ReplaceAll(peopleIssuer, "id.example", "services.example") + "username_claim = 'sub'\n"
	for _, c := range [][2]string{
		{loginIssuer, ""},
		{loginIssuer + "scopes = ['openid', 'profile']\nclient_secret = 'S3CRET'", ""},
		{strings.NewReplacer("https://id.example", "http://127.0.0.1:1", "https://whippet.example", "http://localhost").Replace(loginIssuer), ""},
		{peopleIssuer + "username_claim = 'sub'\ngroups_claim = 'groups'", ""},
		{peopleIssuer + "user_id = 1\ngroups_claim = 'groups'", "nothing without username_claim"},
		{replace("username_claim = 'sub'", "user_id = 1"), "nothing without username_claim"},
		{peopleIssuer + "user_id = 1\nclient_secret = 'S3CRET'", "nothing without client_id"},
		{peopleIssuer + "user_id = 1\nscopes = ['openid']", "nothing without client_id"},
		{loginIssuer + "scopes = [[1]]", "a list of scopes"},
		{replace("'https://id.example'", "'http://id.example'"), "0.issuer"},
		{replace("https://id.example/keys", "http://id.example/keys"), "0.jwks_url"},
		{replace("https://whippet", "http://whippet"), "0.redirect_url"},
		{replace("/ui/", "/"), "ends with /ui/"},
		{replace("/ui/", "/ui/#/ui/"), "ends with /ui/"},
		{replace("redirect_url", "#"), "0.redirect_url"},
		{"http.enabled = false\n" + loginIssuer, "no effect without the console"},
		{loginIssuer + replace("'whippet'", "'other'"), "the same issuer and client_id"},
		{peopleIssuer + "user_id = 1\n" + loginIssuer, "the same issuer and audience"},
		{services + loginIssuer, "1.username_prefix"},
		{loginIssuer + prefix + services + prefix, "entry 1 has another issuer"},
		{services + prefix + loginIssuer, "entry 0 has another issuer"},
		{services + prefix + peopleIssuer + "username_claim = 'sub'\ngroups_claim = 'groups'\n" + prefix, "1.username_prefix"},
		{services + loginIssuer + prefix, ""},
		{loginIssuer + prefix + strings.Replace(peopleIssuer, "'whippet'", "'other'", 1) + "username_claim = 'name'\n" + prefix,
			"entry 1 has another issuer or username_claim"},
		{services + prefix + peopleIssuer + "username_claim = 'sub'\n" + prefix, ""},
		{strings.Replace(services, "username_claim = 'sub'", "user_id = 1", 1) + loginIssuer, ""},
		{loginIssuer + strings.Replace(peopleIssuer, "'whippet'", "'other'", 1) + "username_claim = 'sub'", ""},
	} {
		_, _, err := load(t, "http.web_ui = true\n"+c[0])
		if (err == nil) != (c[1] == "") || err != nil && (!strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), "S3CRET")) {
			t.Errorf("%s\ngot %v, want %q", c[0], err, c[1])
		}
	}
}

func TestLoginSettingsAreRenderedWithoutTheSecret(t *testing.T) {
	c, report, err := load(t, loginIssuer+"display_name = 'Acme'\ngroups_claim = 'groups'", "WHIPPET_HTTP_WEB_UI=true",
		"WHIPPET_HTTP_JWT_TRUSTED_ISSUERS_0_CLIENT_SECRET=S3CRET", "WHIPPET_HTTP_JWT_TRUSTED_ISSUERS_0_SCOPES=openid profile,email")
	if err != nil {
		t.Fatal(err)
	}
	want := c.HTTP.JWT.TrustedIssuers[0]
	if want.ClientSecret != "S3CRET" || want.Scopes != "openid profile email" {
		t.Errorf("got %+v", want)
	}
	text, err := c.Render(Bound{})
	if err != nil {
		t.Fatal(err)
	}
	if shown := string(text) + c.Show() + notes(report); strings.Contains(shown, "S3CRET") {
		t.Errorf("the secret is in\n%s", shown)
	}
	again, _, err := load(t, string(text))
	if err != nil {
		t.Fatal(err)
	}
	want.ClientSecret = ""
	if got := again.HTTP.JWT.TrustedIssuers[0]; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
