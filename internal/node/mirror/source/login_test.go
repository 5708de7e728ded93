package source

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const (
	oauthProfile = "hosts = ['a:1']\ntls.enabled = true\n[sasl]\nmechanism = 'oauthbearer'\n"
	iamProfile   = "hosts = ['a:1']\ntls.enabled = true\n[sasl]\nmechanism = 'AWS_MSK_IAM'\n"
)

func wantCause(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestInvalidLogins(t *testing.T) {
	const file, client = oauthProfile + "token_file = 'token'\n", oauthProfile + "client_id = 'c'\nclient_secret = 'hunter2'\n"
	withoutTLS := strings.NewReplacer("tls.enabled", "insecure").Replace
	for text, want := range map[string]string{
		oauthProfile:                                 "either only a token_file",
		client:                                       "either only a token_file",
		file + "scope = 's'":                         "either only a token_file",
		file + "password = 'hunter2'":                "a key that OAUTHBEARER does not use",
		file + "extensions = {auth = 'hunter2'}":     "sasl.extensions",
		file + `extensions = {a = "\u0001"}`:         "sasl.extensions",
		oauthProfile + "token_file = 'hunter2'":      "sasl.token_file: the file does not exist",
		oauthProfile + "token_file = 'json'":         "only the token",
		client + "token_url = 'http://a/hunter2'":    "https://",
		client + "token_url = 'https://u:hunter2@a'": "without a login",
		iamProfile + "role_arn = 'hunter2'":          "sasl.role_arn",
		iamProfile + "username = 'u'":                "a key that AWS_MSK_IAM does not use",
		withoutTLS(file):                             "needs tls.enabled",
		withoutTLS(iamProfile):                       "needs tls.enabled",
	} {
		_, err := profilesWith(t, map[string]string{"p.toml": text, "token": secret, "json": `{"access_token":"hunter2"}`}).load("p")
		wantCause(t, err, want)
	}
}

// firstMessage returns what a new connection of a client would log in with.
func firstMessage(t *testing.T, c *Client) (string, error) {
	t.Helper()
	p, err := c.cfg.permit()
	if err != nil {
		t.Fatal(err)
	}
	_, message, err := c.cfg.Logins.mechanisms(&c.cfg, p.SASL)[0].Authenticate(t.Context(), "a:1")
	return string(message), err
}

func replaceFile(t *testing.T, d Profiles, name, text string) {
	t.Helper()
	if err := vfs.ReplaceFile(d.FS, d.Dir+"/"+name, []byte(text)); err != nil {
		t.Fatal(err)
	}
}

func TestTokenFileIsReadAtEachLogin(t *testing.T) {
	d := profilesWith(t, map[string]string{"p.toml": oauthProfile + "token_file = 'token'\nextensions = {logicalCluster = 'lkc-1'}"})
	c := New(Config{Profiles: d, Profile: "p"})
	for _, token := range []string{"a.b.c", "d-e_f="} {
		replaceFile(t, d, "token", token+"\r\n")
		if got, err := firstMessage(t, c); got != "n,,\x01auth=Bearer "+token+"\x01logicalCluster=lkc-1\x01\x01" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

func TestTokenEndpoint(t *testing.T) {
	var issued atomic.Int32
	endpoint := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/token", http.StatusTemporaryRedirect)
		case r.URL.Path == "/page":
			fmt.Fprint(w, password)
		case user != "my%3Aid" || !strings.HasPrefix(password, secret) || r.PostFormValue("grant_type") != "client_credentials":
			http.Error(w, `{"error":"invalid_client","error_description":"not hunter2"}`, http.StatusUnauthorized)
		default:
			fmt.Fprintf(w, `{"access_token":"%s-%d","expires_in":3600}`, r.PostFormValue("scope"), issued.Add(1))
		}
	}))
	defer endpoint.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: endpoint.Certificate().Raw})
	cfg := Config{Profiles: profilesWith(t, map[string]string{"ca": string(ca)}), Profile: "p", Logins: new(Logins)}
	for _, c := range []struct{ path, ca, secret, token, cause string }{
		{"/token", "ca", secret, "kafka-1", ""},
		{"/token", "ca", secret, "kafka-1", ""}, // another client shares it
		{"/token", "ca", secret + "-rotated", "kafka-2", ""},
		{"/token", "ca", "wrong", "", "401, invalid_client"},
		{"/token", "", secret, "", "set sasl.token_ca_file"},
		{"/moved", "ca", secret, "", "307"},
		{"/page", "ca", secret, "", "not JSON"},
	} {
		replaceFile(t, cfg.Profiles, "secret", c.secret+"\n")
		replaceFile(t, cfg.Profiles, "p.toml", oauthProfile+fmt.Sprintf(
			"token_url = %q\ntoken_ca_file = %q\nclient_id = 'my:id'\nclient_secret_file = 'secret'\nscope = 'kafka'", endpoint.URL+c.path, c.ca))
		if got, err := firstMessage(t, New(cfg)); c.cause != "" {
			wantCause(t, err, c.cause)
		} else if got != "n,,\x01auth=Bearer "+c.token+"\x01\x01" {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestCredentialsAreRenewedEarlyAndOutlastAFailure(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var requests int
		var failure error
		cache := newCredentialCache(func(context.Context) (int, time.Time, error) {
			requests++
			return requests, time.Now().Add(time.Minute), failure
		})
		began, down := time.Now(), errors.New("down")
		for _, step := range []struct {
			second  time.Duration
			failure error
			want    int // 0 = the failure
		}{{0, nil, 1}, {29, nil, 1}, {30, nil, 2}, {60, down, 2}, {90, down, 0}, {90, nil, 0}, {91, nil, 5}} {
			time.Sleep(step.second*time.Second - time.Since(began))
			failure = step.failure
			if got, err := cache.get(t.Context()); got != step.want || (err != nil) != (step.want == 0) {
				t.Errorf("after %v: got %d, %v; want %d", time.Since(began), got, err, step.want)
			}
		}
	})
}

func TestIAMNeedsAProvider(t *testing.T) {
	_, err := firstMessage(t, New(Config{Profiles: profilesWith(t, map[string]string{"p.toml": iamProfile}), Profile: "p"}))
	wantCause(t, err, "server.WithAWSCredentials")
}
