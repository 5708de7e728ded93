package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestConnectionStringForms(t *testing.T) {
	for text, want := range map[string]string{
		"iggy://a@example.com:p@ss:1@host:8090":           "a@example.com p@ss:1 host:8090",
		"iggy://u:p@@host:1":                              "u p@ host:1",
		"iggy://u:p%40?x=1@host:1":                        "u p%40?x=1 host:1",
		"iggy://u:p@host:1?tls=true&tls_ca_file=me@other": "u p host:1",
		"whippet://u:p@host":                              "u p host:8090",
		"Whippet+ws://u:p@host":                           "u p host:8092",
		" iggy://u:p@host/\r\n":                           "u p host:8090",
		"iggy://u:p@one:1, two/?heartbeat_interval=1.5s":  "u p one:1,two:8090",
		"iggy+http://u:p@[::1]":                           "u p [::1]:3000",
		"iggy+quic://u:p@[::1]:1,host":                    "u p [::1]:1,host:8080",
	} {
		o, err := client.ParseConnectionString(text)
		if got := o.Username + " " + o.Password + " " + strings.Join(o.Addresses, ","); err != nil || got != want {
			t.Errorf("%q = %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"iggy://u:p@host/path", "iggy://u:p@::1", "iggy://u:p@host?heartbeat_interval=1M"} {
		if _, err := client.ParseConnectionString(text); !errors.Is(err, wire.ErrInvalidConnectionString) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestRejectedPasswordHints(t *testing.T) {
	t.Parallel()
	address := whippettest.Start(t).Addr()
	for password, want := range map[string]string{"p%40ss": "percent-encoding", "iggy\n": "password begins or ends with white space"} {
		_, err := client.Connect(t.Context(), "iggy://iggy:"+password+"@"+address)
		if !errors.Is(err, client.ErrUnauthorized) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", password, err)
		}
	}
}
