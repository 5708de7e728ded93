package access

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestQuotaChargesAPollWithAnOversizedBody(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f, func(c *server.Config) { c.HTTP.MaxRequestSize = 1000 })
		fill(n, 3)
		do := n.HTTP("tenant")
		n.Limit(fleet.OfTenant, quota.ConsumerByteRate, 1)
		for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
			if resp, _ := do("GET", "/streams/s/topics/t/messages", strings.Repeat(" ", 1001)); resp.StatusCode != want {
				t.Errorf("status %d, want %d", resp.StatusCode, want)
			}
		}
	})
}

func TestQuotaLimitsAutomaticTopicCreation(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f, func(c *server.Config) { c.Kafka.AutoCreate = true })
		n.Limit(fleet.OfTenant, quota.ControllerMutationRate, 0.01)
		k := n.RawKafka("tenant")
		ask := func(name string, want *kerr.Error) {
			t.Helper()
			req := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			k.Want(name, k.At(k.Seed).Call(req).(*kmsg.MetadataResponse).Topics[0].ErrorCode, want)
		}
		ask("first", nil)
		ask("second", kerr.LeaderNotAvailable)
		ask("first", nil)
		n.Limit(fleet.OfTenant, quota.ControllerMutationRate, 0)
		ask("second", nil)
	})
}

func TestQuotaChargesRefusedSends(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		c := frames(n, "tenant")
		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0.05) // 5 requests a second, and a burst of 10
		began := time.Now()
		for range 21 {
			if reply := c.Do(c.SendRequest(99)); reply.Ok() {
				t.Fatal("a send to a missing partition has succeeded")
			}
		}
		fleet.WantTook(t, "21 refused sends", began, 2*time.Second)
	})
}

func TestQuotaOnRequestsLeavesMemoryToOthers(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		account := &n.Running[1].Memory[memory.Requests]
		account.Size = 4 << 20
		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0.0001)
		frames(n, "tenant").Do(&wire.GetMe{})
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, 200<<10)}})
		for range 4 {
			frames(n, "tenant").Start(&wire.CommitTransaction{ID: "x", Sends: []wire.TransactionSend{{Batch: batch}}})
			c := frames(n, "tenant")
			refused := c.SendRequest(99)
			refused.Batch = batch
			c.Start(refused)
			time.Sleep(50 * time.Millisecond)
		}
		if used := account.Used(); used == 0 || used > account.Size/8+10<<10 {
			t.Errorf("throttled requests hold %d of %d bytes", used, account.Size)
		}
	})
}
