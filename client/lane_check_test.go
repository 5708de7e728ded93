package client

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// Once the session's login has been rejected, every check fails at once.
func TestLanePausesAfterAFailedCheck(t *testing.T) {
	c, err := New(Options{Dialer: simnet.New(1).Dialer("127.0.0.1")})
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close() // it has the same effect
	now := time.Now()
	ln := &lane{c: c}
	ln.check(step{topic: spelling{wire.Name("s"), wire.Name("t")}, until: now.Add(time.Minute)}, &link{})
	if !ln.core.pauseUntil.After(now) {
		t.Error("the lane would repeat the check without a pause")
	}
}
