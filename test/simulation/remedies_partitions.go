package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// Parts of the problems whose remedy is a recovery.
const (
	lastCopyProblem           = "may have the last copy"
	stoppedCoordinatorProblem = "of Kafka groups and transactions has stopped"
	noIntactCopyProblem       = "has no intact copy"
)

const lostAbortsProblem = "has lost the list of aborted transactions"

const (
	// lastingTime is how long the operator waits if advice applies only to a problem that lasts.
	lastingTime = 10 * time.Second
	// needlessRecovery is in the warning of a dry run at which the operator does not use --force.
	needlessRecovery = "should elect a leader without a loss"
)

// recoveryPlan is a part of the output of `partition recover --dry-run --json`.
type recoveryPlan struct {
	Source   string
	Warnings []string
	Copies   []offeredCopy
}

type offeredCopy struct {
	Source string
	First  uint64 `json:"first_offset"`
	Next   uint64 `json:"next_offset"`
}

// offers reports whether the plan has messages on a node.
func (plan recoveryPlan) offers(node string) bool {
	return slices.ContainsFunc(plan.Copies, func(c offeredCopy) bool { return c.Source == node && c.Next > c.First })
}

// byPartition returns the first finding that matches for each partition or coordinator.
func (r healthReport) byPartition(matches func(finding) bool) (found []finding) {
	var seen []wire.NamedPartition
	for _, f := range r.findings {
		named, ok := f.partition()
		if ok && matches(f) && !slices.Contains(seen, named) {
			seen = append(seen, named)
			found = append(found, f)
		}
	}
	return found
}

// recoverLastCopies follows the advice for the groups whose election has stopped for a replica without a vote. It reports whether it has
// recovered any.
func (w *world) recoverLastCopies(report healthReport) bool {
	return w.recoverEach(report.byPartition(func(f finding) bool { return f.isProblem(lastCopyProblem) }))
}

// recoverStoppedCoordinators reports whether it has recovered any.
func (w *world) recoverStoppedCoordinators() bool {
	return w.recoverEach(w.health().byPartition(func(f finding) bool { return f.isProblem(stoppedCoordinatorProblem) }))
}

func (w *world) recoverEach(findings []finding) (recovered bool) {
	for _, f := range findings {
		recovered = w.recoverAsAdvised(f) || recovered
	}
	return recovered
}

func isLost(f finding) bool {
	named, _ := f.partition()
	corrupt := f.isProblem(noIntactCopyProblem) && named.Topic != wire.CoordinatorTopic // a coordinator rewrites its data
	return corrupt || f.kind == diagnosis.PartitionOffline && f.lossyCommand() != nil
}

// recoverLostPartitions follows the advice for the partitions and coordinators that stay offline or corrupt. It reports whether there were
// any.
func (w *world) recoverLostPartitions() (found bool) {
	earlier := w.health().byPartition(isLost)
	if len(earlier) == 0 {
		return false
	}
	sleep(w.ctx, lastingTime)
	for _, f := range w.health().byPartition(isLost) {
		named, _ := f.partition()
		if !slices.ContainsFunc(earlier, func(e finding) bool { return e.isAbout(named.Topic, named.Partition) }) {
			continue
		}
		found = true
		p, known := w.modelPartition(named)
		if !known || p == model.Coordinators {
			w.recoverAsAdvised(f)
			continue
		}
		w.rec.saw(partitionLost)
		recreated := w.replaceLostPartition(f, p)
		if recreated {
			break // the other findings may be obsolete
		}
	}
	return found
}

// replaceLostPartition recovers a partition. The records of some topics have no value on their own, so there it uses the manual's
// alternative, a discard. If neither is possible it recreates the topic, and reports that.
func (w *world) replaceLostPartition(f finding, p model.Partition) (recreated bool) {
	t := w.topic(p.Topic)
	w.justifyRecovery(f, p)
	disposable := t.mirrored() || p == model.SchemaLog || slices.Contains(w.deadLetterTopics, t)
	if f.lossyCommand() != nil && !disposable && w.recoverAsAdvised(f) {
		return false
	}
	overlooked := w.overlookedCopy(p)
	err := w.discard(p)
	if err == nil && overlooked != "" {
		w.fail(model.NoLoss, "%v had to be discarded, because a recovery does not offer the intact messages on %s", p, overlooked)
	}
	return err != nil && w.giveUpTopic(t)
}

// giveUpTopic recreates a topic, unless another one is being recreated. It reports whether it has.
func (w *world) giveUpTopic(t *topic) bool {
	if w.recreating.Swap(true) {
		return false
	}
	defer w.recreating.Store(false)
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	for id := range t.partitions.Load() {
		_ = w.readToEnd(c, "the operator", t.partition(id)) // the last chance to check them
	}
	w.recreate(t)
	return true
}

// trimLostAborts follows the advice for offsets whose aborted transactions are unknown. The model knows no trim of a mirror or a compacted
// topic, so those are recreated. It reports whether there was such a finding.
func (w *world) trimLostAborts() (found bool) {
	for _, f := range w.health().byPartition(func(f finding) bool { return f.isProblem(lostAbortsProblem) }) {
		named, _ := f.partition()
		p, known := w.modelPartition(named)
		if !known {
			continue
		}
		found = true
		w.justify(w.history.MayFail(p), f)
		t := w.topic(p.Topic)
		if t.mirrored() || t.Cleanup == model.Compacted {
			w.giveUpTopic(t)
			break // the other findings may be obsolete
		}
		command := f.lossyCommand()
		before, err := strconv.ParseUint(command[len(command)-1], 10, 64)
		if err != nil {
			w.fail(model.AdviceWorks, "this advice has no offset: %v", f)
		}
		w.history.Trim(p, before)
		_, _ = w.whippet(command) // the next round sees whether it has helped
	}
	return found
}

// recoverAsAdvised runs the finding's command, after a dry run. It reports whether that has succeeded.
func (w *world) recoverAsAdvised(f finding) bool {
	command := f.lossyCommand()
	if command == nil {
		w.fail(model.AdviceWorks, "this advice has no command: %v", f)
		return false
	}
	named, _ := f.partition()
	p, known := w.modelPartition(named)
	if known {
		w.justifyRecovery(f, p)
	}
	plan, err := w.planRecovery(command)
	if err != nil || slices.ContainsFunc(plan.Warnings, func(warning string) bool { return strings.Contains(warning, needlessRecovery) }) {
		return false
	}
	command = append(command, "--no-wait")
	if len(plan.Warnings) > 0 {
		command = append(command, "--force")
	}
	if p == model.Coordinators {
		w.history.AcceptCoordinatorLoss()
	} else if known {
		return w.recoverPlanned(p, plan, command)
	}
	_, err = w.whippet(command)
	return err == nil
}

func (w *world) planRecovery(command []string) (plan recoveryPlan, _ error) {
	output, err := w.whippet(command, "--dry-run", "--json")
	if err != nil {
		return plan, err
	}
	err = json.Unmarshal([]byte(output), &plan)
	if err != nil {
		w.fail(model.AdviceWorks, "the dry run of %q prints %q: %v", command, output, err)
	}
	return plan, err
}

// recoverPlanned tells the model of the recovery of a partition, and runs it.
func (w *world) recoverPlanned(p model.Partition, plan recoveryPlan, command []string) bool {
	var held map[uint64]bool
	source := w.member(plan.Source)
	if source != nil {
		command = append(command, "--from", plan.Source)
	}
	overlooked := w.overlookedBy(plan, p)
	if source != nil && plan.offers(plan.Source) { // otherwise the disk may still have messages from before a purge
		held = source.intactOffsets(p)
	} else if !plan.offers(plan.Source) && overlooked != "" {
		w.fail(model.NoLoss, "a recovery would restart %v empty, because it does not offer the intact messages on %s", p, overlooked)
	}
	recovery := w.history.Recover(p, held)
	w.history.LimitFactor(p.Topic, 1)
	if source != nil {
		source.inflict(func() {})
	}
	_, err := w.whippet(command)
	if err != nil {
		return false
	}
	recovery.Done()
	w.checkSalvaged(p, held)
	return true
}

// checkSalvaged reads a recovered partition. The faults are over, so no damage excuses the absence of a message that the copy had.
func (w *world) checkSalvaged(p model.Partition, held map[uint64]bool) {
	t := w.topic(p.Topic)
	if t.mirrored() || p == model.SchemaLog || slices.Contains(w.deadLetterTopics, t) {
		return
	}
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	for from, more := uint64(0), true; more; {
		r, err := w.poll(w.ctx, c, "the operator", p, from, 1000)
		if err != nil {
			return // the next round sees whether that lasts
		}
		from, more = next(r)
		if !more {
			r.EndAsOf = r.Span.From
		}
		r.Checks = model.NoLoss
		r.Demanded = held
		w.history.Read(r)
	}
}

// overlookedCopy returns a replica with intact messages that the plan of a recovery lacks, or "".
func (w *world) overlookedCopy(p model.Partition) string {
	t := w.topic(p.Topic)
	plan, err := w.planRecovery([]string{"partition", "recover", t.stream, t.name, fmt.Sprint(p.ID)})
	if err != nil {
		return ""
	}
	return w.overlookedBy(plan, p)
}

func (w *world) overlookedBy(plan recoveryPlan, p model.Partition) string {
	if w.history.Resetting(p) {
		return ""
	}
	for _, n := range w.reachable() {
		offered := slices.ContainsFunc(plan.Copies, func(c offeredCopy) bool { return c.Source == n.name && c.Next > 0 })
		if slices.Contains(w.view.Load().placements[p].Replicas, n.name) && len(n.intactOffsets(p)) > 0 && !offered {
			return n.name
		}
	}
	return ""
}

// findUnreadable reads the partitions that the model allows to fail, as their consumers would. It describes one that fails, or returns "".
func (w *world) findUnreadable() (why string) {
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	for _, p := range partitionsOf(w.allTopics()) {
		_, exists := w.view.Load().placements[p]
		var err error
		if exists && w.history.MayFail(p) {
			err = w.readPastOpenTransactions(c, p)
		}
		if err == nil {
			w.unmet.remove(w.needOf(needsRead, p))
			continue
		}
		w.expectOf(needsRead, p)
		why = fmt.Sprintf("%v cannot be read: %v", p, err)
	}
	return why
}

// readPastOpenTransactions reads a partition, and again once its open transactions have ended. A read stops at the first of them, and one
// whose marker is corrupt hides that corruption until it is aborted.
func (w *world) readPastOpenTransactions(c *client.Client, p model.Partition) error {
	err := w.readToEnd(c, "the operator", p)
	if err != nil || !w.history.MayHaveLostMarkers() {
		return err
	}
	admin := kadm.NewClient(w.newKafkaClient(kgo.MetadataMinAge(time.Second)))
	defer admin.Close()
	end := w.listOffset(admin.ListEndOffsets, p)
	_ = w.await(w.transactionLimit(), func() string { // the final checks report one that stays open
		if w.listOffset(admin.ListCommittedOffsets, p) < end {
			return "a transaction is open"
		}
		return ""
	})
	return w.readToEnd(c, "the operator", p)
}

// listOffset returns -1 if the offset is not available.
func (w *world) listOffset(list func(context.Context, ...string) (kadm.ListedOffsets, error), p model.Partition) int64 {
	name := w.topic(p.Topic).kafkaName()
	var offsets kadm.ListedOffsets
	_ = w.callKafka(w.ctx, "operator", "list the offsets of "+name, func(ctx context.Context) (err error) {
		offsets, err = list(ctx, name)
		return err
	})
	listed, found := offsets.Lookup(name, int32(p.ID))
	if !found || listed.Err != nil {
		return -1
	}
	return listed.Offset
}
