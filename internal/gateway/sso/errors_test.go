package sso

import (
	"testing"

	"github.com/whippetmq/whippet/internal/config"
)

func TestCodeCannotSplitTheClientSecret(t *testing.T) {
	p := &Provider{entry: config.TrustedIssuer{ClientSecret: "top-secret"}}
	got := p.redact("top-secret may not redeem -", "-")
	if got != "****** may not redeem ******" {
		t.Errorf("got %q", got)
	}
}
