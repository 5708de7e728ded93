package simulation

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// silenceLimit is how long clients may wait before the health check must explain it.
	silenceLimit = time.Minute
	// stuckGroupLimit replaces it for a consumer that does not commit. Kafka's clients allow five minutes for processing one poll, and a
	// group is sampled every 15 s.
	stuckGroupLimit = 5*time.Minute + 30*time.Second
	// explanationTime is for how long a wait must then stay unexplained. It covers the client's next attempt after a fault has ended.
	explanationTime = 15 * time.Second
	silenceInterval = 5 * time.Second

	waitExplained = "health: it explained a wait of a minute"
)

// needKind is what a client waits for.
type needKind string

const (
	needsLogin       needKind = "a login"
	needsSend        needKind = "a send"
	needsRead        needKind = "a read"
	needsDelivery    needKind = "a delivery"
	needsCommit      needKind = "an offset commit"
	needsConsumer    needKind = "a consumer"
	needsWorker      needKind = "a worker"
	needsDeadLetters needKind = "a dead letter"
)

// need is work that a client has offered to the cluster.
type need struct {
	kind      needKind
	topic     string // a Kafka name, or wire.CoordinatorTopic; "" for a login
	partition uint32
	name      string // of the group or queue
}

func (n need) String() string {
	if n.kind == needsLogin {
		return string(n.kind)
	}
	text := fmt.Sprintf("%s in %s/%d", n.kind, n.topic, n.partition)
	if n.name != "" {
		text += " for " + n.name
	}
	return text
}

func (n need) limit() time.Duration {
	if n.kind == needsConsumer {
		return stuckGroupLimit
	}
	return silenceLimit
}

// wait is a need that has not been met.
type wait struct {
	since    model.Time
	replicas []string // the nodes of the partition, coordinator or metadata
}

// waitList has the unmet needs of a run.
type waitList struct {
	mu    sync.Mutex
	waits map[need]wait
}

// expect records a need, unless it is already waiting.
func (w *world) expect(n need, replicas []string) {
	w.unmet.mu.Lock()
	defer w.unmet.mu.Unlock()
	entry, waiting := w.unmet.waits[n]
	if !waiting {
		entry.since = w.now()
	}
	entry.replicas = replicas
	w.unmet.waits[n] = entry
}

func (l *waitList) remove(n need) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waits, n)
}

func (l *waitList) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.waits)
}

func (l *waitList) all() map[need]wait {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.waits)
}

func (w *world) needOf(kind needKind, p model.Partition) need {
	return need{kind: kind, topic: w.topic(p.Topic).kafkaName(), partition: p.ID}
}

// expectOf is expect for a partition of the plan.
func (w *world) expectOf(kind needKind, p model.Partition) {
	w.expect(w.needOf(kind, p), w.view.Load().placements[p].Replicas)
}

// watchSilence requires that the health check explains every long wait, until ctx ends. It sends no request while there is none.
func (w *world) watchSilence(ctx context.Context) {
	unexplained := map[need]model.Time{} // since when
	for sleep(ctx, silenceInterval) {
		asked := w.now()
		overdue := w.unmet.all()
		maps.DeleteFunc(overdue, func(n need, entry wait) bool { return asked-entry.since < n.limit() })
		var reports []healthReport
		if len(overdue) > 0 {
			reports = w.askAllNodes()
		}
		previous := unexplained
		unexplained = map[need]model.Time{}
		for n, entry := range overdue {
			silent := findSilence(reports, n, entry.replicas)
			if silent == "" {
				w.rec.saw(waitExplained)
				continue
			}
			since, known := previous[n]
			if !known {
				since = asked
			}
			unexplained[n] = since
			if asked-since >= explanationTime && ctx.Err() == nil {
				w.fail(model.NothingSilent, "clients have waited for %v on %v since %v, but %s", n, entry.replicas, entry.since, silent)
			}
		}
	}
}
