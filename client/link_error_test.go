package client

import (
	"io"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestLinkErrorText(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]*LinkError{
		"read host:1: EOF":         {Op: "read", Err: io.EOF},
		"log in to host:1: EOF":    {Op: "sign in", Err: io.EOF},
		"log out of host:1: ":      {Op: "sign out", Err: errSignedOut},
		"rejected by host:1: ":     {Op: "evicted", Err: wire.ErrInvalidCredentials},
		"disconnected by host:1: ": {Op: "evicted", Err: wire.ErrStaleClient},
	} {
		if err.Address = "host:1"; !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %q, want the prefix %q", err, want)
		}
	}
}
