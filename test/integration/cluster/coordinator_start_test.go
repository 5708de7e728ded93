package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// No other node can answer for the only replica of a coordinator, so a request waits for its election.
func TestRequestsWaitForTheElectionOfASoleCoordinator(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, "votes.log") {
				time.Sleep(300 * time.Millisecond)
			}
			return nil
		}
		f.StartStandalone(fleet.WithKafka, func(c *server.Config) { c.Kafka.Address = fleet.KafkaAddressOf(1) })
		fleet.NewRawKafka(f, 1).Producer("billing")
		f.Stop(1)
		f.StartStandalone()
		list, err := f.Connect(1).Transactions(t.Context(), wire.ListTransactions{All: true})
		if err != nil || list.Incomplete || len(list.Transactions) != 1 {
			t.Errorf("got %+v, %v; want the one transactional id", list, err)
		}
	})
}
