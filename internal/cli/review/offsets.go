package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// A command that skips, repeats or releases records first says how many. It then asks a person, but not a script.

// ErrUnchanged ends a command whose user has declined its effects.
var ErrUnchanged = errors.New("canceled; nothing was changed")

// AcceptEffects prints what a command is about to do to records, and asks a person unless that is nothing.
func (f ConfirmFlag) AcceptEffects(inv *core.Invocation, question string, effects ...string) error {
	if len(effects) == 0 {
		return nil
	}
	inv.WarnOfEffects(effects)
	return f.ConfirmChange(inv, question)
}

// ConfirmChange is confirm for a command that deletes nothing.
func (f ConfirmFlag) ConfirmChange(inv *core.Invocation, question string) error {
	err := f.Confirm(inv, "%s", question)
	if errors.Is(err, core.ErrDeclined) {
		return ErrUnchanged
	}
	return err
}

// Movement has upper bounds for the records that a change of offsets skips and repeats.
type Movement struct{ Skipped, Repeated uint64 }

func (m *Movement) add(counter *RecordCounter, partition uint32, from, to uint64) {
	m.Skipped += counter.Between(partition, from, to)
	m.Repeated += counter.Between(partition, to, from)
}

// Effects returns one sentence about a reader, or none.
func (m *Movement) Effects(subject string) []string {
	var parts []string
	if m.Skipped > 0 {
		parts = append(parts, "skips up to "+render.Plural(m.Skipped, "record"))
	}
	if m.Repeated > 0 {
		parts = append(parts, "repeats up to "+render.Plural(m.Repeated, "record"))
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("with this change, %s %s", subject, strings.Join(parts, " and "))}
}

// AddReader adds the move of a consumer or group in one topic. A Kafka group without an offset has no position to move from.
func (m *Movement) AddReader(inv *core.Invocation, t core.TopicArgs, lags []wire.Lag, positions []render.NextView) {
	current := map[uint32]uint64{}
	for _, l := range lags {
		if l.Known() {
			current[l.PartitionID] = l.Next
		}
	}
	moves := slices.DeleteFunc(slices.Clone(positions), func(p render.NextView) bool {
		from, known := current[p.Partition]
		return !known || from == p.Next
	})
	if len(moves) == 0 {
		return
	}
	counter := NewRecordCounter(inv, t)
	for _, p := range moves {
		m.add(counter, p.Partition, current[p.Partition], p.Next)
	}
}

// ReviewPositions covers a consumer or group that is about to continue at other positions. r is nil if it is new.
func (f ConfirmFlag) ReviewPositions(
	inv *core.Invocation, t core.TopicArgs, r *core.Reader, name core.Ident, positions []render.NextView,
) error {
	if r == nil {
		return nil
	}
	var m Movement
	m.AddReader(inv, t, r.Lags, positions)
	return f.AcceptEffects(inv, "Change the offsets?", m.Effects(render.KindText(r.Kind)+" "+name.String())...)
}

// ReviewOverwrite is ReviewPositions for a command that does not need to look up the reader. It may lack the permission to.
func (f ConfirmFlag) ReviewOverwrite(inv *core.Invocation, target lookup.ReaderArgs, positions []render.NextView) error {
	if inv.Name == core.IggyName || core.ConsumerKinds[target.Kind] == wire.ConsumerExternalGroup {
		return nil
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	r, err := target.Find(ctx, inv.Conn)
	if err != nil {
		inv.WarnAlways("this may skip or repeat records, and their number is unknown: %v", err)
		return inv.Ctx.Err()
	}
	return f.ReviewPositions(inv, target.TopicArgs, r, target.Consumer, positions)
}

// KafkaMovement counts the records of a seek's dry run.
func KafkaMovement(inv *core.Invocation, plan *wire.KafkaGroupChange) *Movement {
	m := new(Movement)
	counters := map[string]*RecordCounter{}
	for _, o := range plan.Offsets {
		if o.Previous == wire.UnknownOffset || o.Previous == o.Offset {
			continue
		}
		if counters[o.Topic] == nil {
			counters[o.Topic] = NewKafkaRecordCounter(inv, o.Topic)
		}
		m.add(counters[o.Topic], o.PartitionID, uint64(o.Previous), uint64(o.Offset))
	}
	return m
}

func NewKafkaRecordCounter(inv *core.Invocation, name string) *RecordCounter {
	t, err := inv.Conn.KafkaTopic(inv.Ctx, name)
	if err != nil {
		return &RecordCounter{inv: inv}
	}
	return NewRecordCounter(inv, core.ArgsOf(t))
}

// AddRestart adds a consumer that loses its offset, and so continues at the start or the end of a partition.
func (m *Movement) AddRestart(counter *RecordCounter, partition uint32, next, end uint64) {
	m.Skipped += counter.Between(partition, next, end)
	m.Repeated += counter.Between(partition, 0, next)
}

// AddRestarts is AddRestart for the selected partitions in which a reader has an offset.
func (m *Movement) AddRestarts(counter *RecordCounter, lags []wire.Lag, selected func(partition uint32) bool) {
	for _, l := range lags {
		if l.Stored && selected(l.PartitionID) {
			m.AddRestart(counter, l.PartitionID, l.Next, l.End)
		}
	}
}

func (m *Movement) RestartEffects(group string) []string {
	if *m == (Movement{}) {
		return nil
	}
	return []string{fmt.Sprintf("without its offsets, %q skips up to %s if it starts at the end, and repeats up to %d otherwise",
		group, render.Plural(m.Skipped, "record"), m.Repeated)}
}
