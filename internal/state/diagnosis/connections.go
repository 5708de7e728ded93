package diagnosis

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/whippetmq/whippet/internal/auth/quota"
)

const (
	// A limit keeps clients out after minRefusals that span refusingAfter, with no pause longer than refusalGap. That exceeds the longest
	// back-off of the usual clients.
	minRefusals   = 3
	refusingAfter = 30 * time.Second
	refusalGap    = time.Minute
	// maxRefusingLimits bounds the limits with a history. Further ones are not judged until one has been forgotten.
	maxRefusingLimits = 256
)

// ConnectionLimit is a limit that has refused a connection. Without a user, an address or a listener it is that of the node.
type ConnectionLimit struct {
	User     string
	Address  netip.Addr
	Quota    quota.Key // of the user or the address
	Listener string    // of Kafka
}

// Refusals is the history of a node's refused connections. The zero value is empty.
type Refusals struct {
	byLimit map[ConnectionLimit]series
	swept   time.Time
}

// Observe records a refusal.
func (r *Refusals) Observe(now time.Time, limit ConnectionLimit) {
	if now.Sub(r.swept) > refusalGap {
		r.swept = now
		maps.DeleteFunc(r.byLimit, func(_ ConnectionLimit, s series) bool { return now.Sub(s.last) > refusalGap })
	}
	if r.byLimit == nil {
		r.byLimit = map[ConnectionLimit]series{}
	}
	s, known := r.byLimit[limit]
	if !known && len(r.byLimit) == maxRefusingLimits {
		return
	}
	s.extend(now, refusalGap)
	s.count++
	r.byLimit[limit] = s
}

// Findings warns of the limits that keep refusing. Quotas are left out unless the user may see them.
func (r *Refusals) Findings(now time.Time, node string, withQuotas bool) (found []Finding) {
	for limit, s := range r.byLimit {
		isQuota := limit.User != "" || limit.Address.IsValid()
		if !s.persists(now, minRefusals, refusingAfter, refusalGap) || isQuota && !withQuotas {
			continue
		}
		text, raise := limit.describe()
		f := nodeFinding(ConnectionsRefused, node, s.first, node+" refuses connections "+text,
			advise("%s shows who holds them. Stop or correct a client that opens too many, or raise %s.", command("cluster connections"), raise))
		f.User = limit.User
		found = append(found, f)
	}
	return found
}

func (l ConnectionLimit) describe() (text string, raise Step) {
	switch {
	case l.User != "":
		return fmt.Sprintf("of the user %q, because of the quota %v.", l.User, l.Quota),
			advise("the quota with %s", command("quota set --user %s %v=LIMIT", l.User, l.Quota))
	case l.Address.IsValid():
		return fmt.Sprintf("from %v, because of the quota %v.", l.Address, l.Quota),
			advise("the quota with %s", command("quota set --ip %v %v=LIMIT", l.Address, l.Quota))
	case l.Listener != "":
		return fmt.Sprintf("on the Kafka listener %q, because of kafka.connections_max or its own connections_max.", l.Listener), raiseSetting
	}
	return "of all clients, because it has reached message_bus.connections_max.", raiseSetting
}

var raiseSetting = advise("that setting and restart the node")
