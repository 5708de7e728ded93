package cli

import (
	"net"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// TestSilentServer: a server that takes connections and answers nothing, as one of a cluster that has lost the others, does not
// hold a command for ever.
func TestSilentServer(t *testing.T) {
	testrace.SkipSequential(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	_, stderr, code := run(t, "--connect", "iggy://a:b@"+ln.Addr().String(), "--timeout", "200ms", "cluster", "status")
	if code == 0 || !strings.Contains(stderr, connect.ErrLoginTimeout.Error()) {
		t.Errorf("exit code %d, and it said %q", code, stderr)
	}
}
