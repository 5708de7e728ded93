package kafka

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// A client that sends requests and reads no responses must not be able to fill the account that all connections share.
func TestShareOfTheRequestsAccount(t *testing.T) {
	greeting, _ := newAPITable().find(kmsg.ApiVersions.Int16())
	cost, _ := greeting.decodedSize(3, make([]byte, maxUnauthenticated))
	closing, cancel := context.WithCancel(t.Context())
	cancel() // reserve fails where it would wait
	for auth, want := range map[authState]int64{undecided: entrySize, authenticated: 1 << 18} {
		accounts := memory.New(1<<20, 1, 0)
		m := &requestMemory{account: &accounts[memory.Requests]}
		for m.reserve(cost, auth == authenticated, closing.Done()) {
		}
		if used := accounts[memory.Requests].Used(); used != want {
			t.Errorf("in state %d the connection holds %d bytes, want %d", auth, used, want)
		}
	}
}
