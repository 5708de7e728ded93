package simulation

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	busyGroup = "busy-group"
	// maxPollInterval is the clients' default, and longer than a group may take to settle.
	maxPollInterval = 5 * time.Minute
)

// runBusyGroup restarts its members in turn, one or two whenever all partitions have an owner again.
func runBusyGroup(a *actor) {
	defer a.helpers.Wait()
	var restart [3]atomic.Bool
	for slot := range restart {
		a.fork(fmt.Sprint(slot), func(a *actor) {
			c := a.newKafkaClient()
			defer c.Close()
			for a.pause(time.Second) {
				m := busyMember{consumerMember: consumerMember{groupMember: &groupMember{actor: a, client: c, topics: a.topics}, assignor: "uniform"}}
				m.Group, m.Member = busyGroup, fmt.Sprintf("%s/%08x", a.name, a.rng.Uint32())
				for !restart[slot].Swap(false) && m.heartbeatWhileBusy() && a.pause(time.Second) {
				}
				m.hold(nil)
				m.leave()
			}
		})
	}
	c := a.newKafkaClient()
	defer c.Close()
	for turn := 0; a.pause(time.Second); {
		if a.unownedPartition(c, busyGroup) == "" {
			a.succeeded()
			for range 1 + a.rng.IntN(2) {
				restart[turn%len(restart)].Store(!a.faultsAreOver())
				turn++
			}
		}
	}
}

// busyMember sends heartbeats in the background, as librdkafka does. An assignment takes effect at the application's next poll. Of those
// that arrive meanwhile it keeps the last, which it ignores if that changes nothing.
type busyMember struct {
	consumerMember

	confirmed, taking, latest []model.Share
	nextPoll                  model.Time // 0 = it is taking no assignment
}

// heartbeatWhileBusy returns false once the member has been removed.
func (m *busyMember) heartbeatWhileBusy() bool {
	confirms := m.nextPoll != 0 && m.now() >= m.nextPoll
	if confirms {
		m.confirmed, m.nextPoll = m.taking, 0
		m.hold(m.confirmed)
	}
	if m.reported = m.Shares; confirms {
		m.reported = []model.Share{{}} // differs from any assignment
	}
	sent, req := m.now(), m.request()
	if req.RebalanceTimeoutMillis > 0 {
		req.RebalanceTimeoutMillis = int32(maxPollInterval.Milliseconds())
	}
	resp, err := m.send(req)
	if err != nil {
		m.subscribed = 0
		return !errors.Is(err, kerr.UnknownMemberID) && !errors.Is(err, kerr.FencedMemberEpoch)
	}
	m.subscribed, m.Epoch, m.Until = len(m.topics), resp.MemberEpoch, sent+coordinator.ConsumerSessionTimeout
	if resp.Assignment != nil {
		if !slices.Equal(m.latest, m.taking) {
			m.saw("assignment replaced")
		}
		m.latest = sharesOf(resp.Assignment)
	}
	if m.nextPoll == 0 && !slices.Equal(m.latest, m.confirmed) {
		m.taking, m.nextPoll = m.latest, m.now()+upTo(m.rng, 4*time.Second)
	}
	added := slices.DeleteFunc(slices.Clone(m.taking), func(s model.Share) bool { return slices.Contains(m.confirmed, s) })
	m.hold(slices.Concat(m.confirmed, added))
	return true
}
