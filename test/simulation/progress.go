package simulation

import (
	"fmt"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// service is one thing that a partition does for a workload.
type service struct {
	workload  string
	partition model.Partition
	kind      serviceKind
}

type serviceKind string

const (
	acknowledgement serviceKind = "acknowledged a send of"
	delivery        serviceKind = "delivered a message to"
)

// wasServed records a success of the workload in one partition.
func (a *actor) wasServed(p model.Partition, kind serviceKind) {
	a.succeeded()
	if a.row.name == probeName {
		a.noteProbe(p, kind)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.served[service{a.row.name, p, kind}] = a.now()
}

// noteProbe ends a wait of the probe. Its consumer waits for each acknowledged message, unless the offsets may have restarted.
func (a *actor) noteProbe(p model.Partition, kind serviceKind) {
	if kind == acknowledgement {
		a.unmet.remove(a.needOf(needsSend, p))
	}
	if kind == acknowledgement && a.history.KeepsOffsets(p.Topic) {
		a.expectOf(needsDelivery, p)
	} else {
		a.unmet.remove(a.needOf(needsDelivery, p))
	}
}

func (a *actor) succeeded() {
	a.saw(tookEffect)
	a.mu.Lock()
	defer a.mu.Unlock()
	for first := range a.progress {
		if first.helpers == a.helpers {
			a.progress[first] = a.now()
		}
	}
}

// stuckClient describes a workload that has not succeeded since a time, or returns "".
func (w *world) stuckClient(since model.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for a, last := range w.progress {
		if last < since && !a.row.mirrored {
			return fmt.Sprintf("%s of %s has not succeeded since %v, although the cluster recovered at %v", a.name, a.topic.name, last, since)
		}
	}
	for _, s := range w.expectedServices() {
		if last := w.served[s]; last < since {
			return fmt.Sprintf("%v has not %s the %s since %v, although the cluster recovered at %v", s.partition, s.kind, s.workload, last, since)
		}
	}
	return ""
}

// expectedServices lists what must work in each partition of a recovered cluster, so that one success of a probe cannot hide a partition
// or a consumer that is stuck. A consumer need not follow a partition whose offsets have restarted.
func (w *world) expectedServices() (expected []service) {
	for _, p := range w.partitions() {
		expected = append(expected, service{probes.name, p, acknowledgement})
		logging := service{loggingProducer, p, acknowledgement}
		_, runs := w.served[logging]
		if runs {
			expected = append(expected, logging)
		}
		if w.history.KeepsOffsets(p.Topic) {
			expected = append(expected, service{probes.name, p, delivery})
		}
	}
	return expected
}
