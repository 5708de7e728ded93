package oauthtoken

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// RequestRevocation asks an endpoint to revoke a refresh token (RFC 7009), which the libraries cannot, and returns the response's status.
// It authenticates as the client does at the token endpoint.
func RequestRevocation(ctx context.Context, via *http.Client, endpoint string, as *oauth2.Config, token string) (status int, _ error) {
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	inHeader := as.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	if !inHeader {
		form.Set("client_id", as.ClientID)
	}
	if !inHeader && as.ClientSecret != "" {
		form.Set("client_secret", as.ClientSecret)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if inHeader {
		request.SetBasicAuth(url.QueryEscape(as.ClientID), url.QueryEscape(as.ClientSecret))
	}
	response, err := via.Do(request)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close() // only the status matters
	return response.StatusCode, nil
}
