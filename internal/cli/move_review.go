package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// A command that skips, repeats or releases records first says how many. It then asks a person, but not a script.

var errUnchanged = errors.New("canceled; nothing was changed")

// acceptEffects prints what a command is about to do to records, and asks a person unless that is nothing.
func (f confirmFlag) acceptEffects(inv *invocation, question string, effects ...string) error {
	if len(effects) == 0 {
		return nil
	}
	inv.warnOfEffects(effects)
	return f.confirmChange(inv, question)
}

// confirmChange is confirm for a command that deletes nothing.
func (f confirmFlag) confirmChange(inv *invocation, question string) error {
	err := f.confirm(inv, "%s", question)
	if errors.Is(err, errDeclined) {
		return errUnchanged
	}
	return err
}

func (inv *invocation) warnOfEffects(effects []string) {
	for _, text := range effects {
		inv.warnAlways("%s", text)
	}
}

// movement has upper bounds for the records that a change of offsets skips and repeats.
type movement struct{ skipped, repeated uint64 }

func (m *movement) add(counter *recordCounter, partition uint32, from, to uint64) {
	m.skipped += counter.between(partition, from, to)
	m.repeated += counter.between(partition, to, from)
}

// effects returns one sentence about a reader, or none.
func (m *movement) effects(subject string) []string {
	var parts []string
	if m.skipped > 0 {
		parts = append(parts, "skips up to "+plural(m.skipped, "record"))
	}
	if m.repeated > 0 {
		parts = append(parts, "repeats up to "+plural(m.repeated, "record"))
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("with this change, %s %s", subject, strings.Join(parts, " and "))}
}

// addReader adds the move of a consumer or group in one topic. A Kafka group without an offset has no position to move from.
func (m *movement) addReader(inv *invocation, t topicArgs, lags []wire.Lag, positions []nextView) {
	current := map[uint32]uint64{}
	for _, l := range lags {
		if l.Known() {
			current[l.PartitionID] = l.Next
		}
	}
	moves := slices.DeleteFunc(slices.Clone(positions), func(p nextView) bool {
		from, known := current[p.Partition]
		return !known || from == p.Next
	})
	if len(moves) == 0 {
		return
	}
	counter := inv.newRecordCounter(t)
	for _, p := range moves {
		m.add(counter, p.Partition, current[p.Partition], p.Next)
	}
}

// reviewPositions covers a consumer or group that is about to continue at other positions. r is nil if it is new.
func (f confirmFlag) reviewPositions(inv *invocation, t topicArgs, r *reader, name ident, positions []nextView) error {
	if r == nil {
		return nil
	}
	var m movement
	m.addReader(inv, t, r.lags, positions)
	return f.acceptEffects(inv, "Change the offsets?", m.effects(kindText(r.Kind)+" "+name.String())...)
}

// reviewOverwrite is reviewPositions for a command that does not need to look up the reader. It may lack the permission to.
func (f confirmFlag) reviewOverwrite(inv *invocation, target readerArgs, positions []nextView) error {
	if inv.Name == iggyName || consumerKinds[target.Kind] == wire.ConsumerExternalGroup {
		return nil
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	r, err := target.find(ctx, inv.conn)
	if err != nil {
		inv.warnAlways("this may skip or repeat records, and their number is unknown: %v", err)
		return inv.ctx.Err()
	}
	return f.reviewPositions(inv, target.topicArgs, r, target.Consumer, positions)
}

// kafkaMovement counts the records of a seek's dry run.
func (inv *invocation) kafkaMovement(plan *wire.KafkaGroupChange) *movement {
	m := new(movement)
	counters := map[string]*recordCounter{}
	for _, o := range plan.Offsets {
		if o.Previous == wire.UnknownOffset || o.Previous == o.Offset {
			continue
		}
		if counters[o.Topic] == nil {
			counters[o.Topic] = inv.newKafkaRecordCounter(o.Topic)
		}
		m.add(counters[o.Topic], o.PartitionID, uint64(o.Previous), uint64(o.Offset))
	}
	return m
}

func (inv *invocation) newKafkaRecordCounter(name string) *recordCounter {
	t, err := inv.conn.KafkaTopic(inv.ctx, name)
	if err != nil {
		return &recordCounter{inv: inv}
	}
	return inv.newRecordCounter(argsOf(t))
}
