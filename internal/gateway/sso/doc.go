// Package sso logs the console's users in through an OpenID Connect provider.
package sso

import (
	_ "github.com/coreos/go-oidc/v3/oidc" // for the flow
	_ "golang.org/x/oauth2"               // for the flow
)
