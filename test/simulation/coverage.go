package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Coverage counts, for each condition, the runs in which it occurred. A simulation that passes proves little unless they all do.
type Coverage map[string]int

// Conditions of the phases. Rows declare their own.
const (
	stallsMeasured      = "liveness: stalls were measured beside an outage"
	besideDeadPartition = "liveness: stalls were measured beside a partition without a quorum"
	partitionLost       = "recovery: a partition was lost and replaced"
	nodeReplaced        = "recovery: a node with corrupt files was replaced"
	obstacleConfirmed   = "recovery: a blocked action named its obstacle"
	copyFound           = "disk: a node gave up messages, and other copies were examined"
	nodeLeft            = "node: it noticed its removal"
	triggerFired        = "step: a file operation triggered it"
	moveTriggerFired    = "step: a step of a move triggered it"
	startedAlone        = "step: a node restarted while its peers were down"
	repairAwaited       = "step: it waited for the repair of another node"
	restoredPipeline    = "backup: it had the committed offset of a pipeline"
	readsCompacted      = "read: compaction had left a gap"
	readsTrimmed        = "read: retention had deleted the start"
	requestDelayed      = "transaction: a request arrived after its connection had broken"
	writeForwarded      = "mirror: a forwarded write was acknowledged"
	offsetsSkipped      = "mirror: a trim overtook it"
	recordsStranded     = "mirror: records were stranded"
	segmentOffloaded    = "disk: a node gave up messages that the object store has"
	clusterRebuilt      = "store: a cluster was rebuilt from it"
	schemasChecked      = "schemas: all ids were checked without an excuse"

	deliveryLimitReached = "queue: a message was dead-lettered at the delivery limit"
	checkpointsCompared  = "queue: two replicas had a checkpoint of the same entry"

	overlapPrefix = "overlap: "
)

const lostMarkerMessage = "aborted a transaction that its coordinator no longer knows"

// loggedConditions maps conditions to the log messages that show them.
var loggedConditions = map[string]string{
	"log: dead letters could not be sent":  "cannot send dead letters",
	"log: a corrupt range was repaired":    "repaired a corrupt log range",
	"log: an emptied node resynchronized":  "resynchronizing from the other nodes",
	"log: a full disk rejected writes":     "disk is full",
	"log: a partition lost its quorum":     "partition quorum lost",
	"log: a partition could not start":     "partition could not be started",
	"log: a torn write was truncated":      "torn write",
	"log: a wall clock step was noticed":   "clock",
	"log: a standalone node was clustered": "the standalone node is now the first node",
	"log: an object was uploaded again":    "was uploaded again",
	"log: a disk has stalled":              stalledDiskMessage,
	"log: a lost marker was replaced":      lostMarkerMessage,
	"log: a shutdown was delayed":          "shutdown delayed",
	"log: a shutdown began":                stoppingMessage,
}

// conditions lists everything that must sometimes occur.
func conditions() []string {
	all := slices.AppendSeq([]string{
		stallsMeasured, besideDeadPartition, partitionLost, nodeReplaced, nodeLeft, triggerFired, readsCompacted, readsTrimmed,
		deliveryLimitReached, checkpointsCompared, disksFreed, burstHeld, linksOverloaded, creationRefused, nodeRejoined,
		obstacleConfirmed, repairAwaited, copyFound, moveTriggerFired, startedAlone, restoredPipeline, requestDelayed,
		replyLost, replyLate, peerReplyLost,
		invalidTimeRejected, longDelayEnded, yearPassed, windowExceeded, restoredSchedule,
		writeForwarded, offsetsSkipped, recordsStranded, segmentOffloaded, clusterRebuilt, schemasChecked, waitExplained,
	}, maps.Keys(loggedConditions))
	declare := func(row string, sometimes []string) {
		for _, c := range sometimes {
			all = append(all, row+": "+c)
		}
	}
	declare(topicStopped, slices.Collect(maps.Keys(stopCauses)))
	for _, name := range []string{restoredRegistry, rebuiltRegistry, standbyRegistry} {
		declare(name, []string{lackedNewestID})
	}
	for _, r := range allRows() {
		declare(r.name, append([]string{tookEffect}, r.sometimes...))
	}
	for _, in := range incidents {
		all = append(all, in.diagnosed())
	}
	for _, w := range allWorkloads() {
		declare(w.name, append([]string{tookEffect}, w.sometimes...))
	}
	return slices.Sorted(slices.Values(all))
}

// Add adds the counts of another run.
func (c Coverage) Add(other Coverage) {
	for condition, n := range other {
		c[condition] += n
	}
}

// Missing returns the conditions that never occurred.
func (c Coverage) Missing() []string {
	return slices.DeleteFunc(conditions(), func(condition string) bool { return c[condition] > 0 })
}

// String lists the counts, and for each action the faults that it never overlapped.
func (c Coverage) String() string {
	var b strings.Builder
	for _, condition := range conditions() {
		fmt.Fprintf(&b, "%6d  %s\n", c[condition], condition)
	}
	for _, a := range actions {
		var never []string
		for _, f := range faults {
			if c[overlap(a.name, f.name)] == 0 {
				never = append(never, f.name)
			}
		}
		fmt.Fprintf(&b, "%s overlapped %d of %d faults; missing: %q\n", a.name, len(faults)-len(never), len(faults), never)
	}
	return b.String()
}

func overlap(action, fault string) string { return overlapPrefix + action + " during " + fault }
