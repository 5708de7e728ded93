package broker

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestKafkaLoginWaitsForTheClusterVersion(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig(t)
		k := r.b.ConnectKafka(netip.AddrPort{})
		defer k.Close()
		if err := k.LoginAnonymous("root"); !errors.Is(err, wire.ErrTransientNotAccepted) {
			t.Fatalf("login to a cluster that keeps an old version: %v", err)
		}
		result := make(chan error, 1)
		go func() { result <- k.LoginAnonymous("root") }()
		synctest.Wait()
		r.raiseVersion(metadata.KafkaTopics.Version())
		if err := <-result; err != nil {
			t.Errorf("login while the version is raised: %v", err)
		}
	})
}
