package server

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

// No other node can answer for the only replica of a coordinator, so a request waits for its election.
func TestRequestsWaitForTheElectionOfASoleCoordinator(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, "votes.log") {
				time.Sleep(300 * time.Millisecond)
			}
			return nil
		}
		f.startStandalone(withKafka, func(c *Config) { c.Kafka.Address = kafkaAddressOf(1) })
		newRawKafka(f, 1).producer("billing")
		f.stop(1)
		f.startStandalone()
		list, err := f.connect(1).Transactions(t.Context(), wire.ListTransactions{All: true})
		if err != nil || list.Incomplete || len(list.Transactions) != 1 {
			t.Errorf("got %+v, %v; want the one transactional id", list, err)
		}
	})
}
