package cli

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/wire"
)

// executeSteps stops at the first failure. There is no rollback: the next run plans the rest.
func (a *applier) executeSteps(steps []stepView, changes int) error {
	done := 0
	for i, s := range steps {
		a.progress("Applying changes", done, changes)
		err := a.executeStep(s.Step)
		if errors.Is(err, client.ErrAlreadyExists) {
			err = a.compareAgain(s.Step)
		}
		if err != nil {
			advice := fmt.Sprintf("Applied %d of %d changes, those before this one.", done, changes)
			if rerunMayHelp(err) {
				advice += " Apply the file again to continue."
			}
			return &advisedError{accessFailed(err, s.String()).Error(), advice}
		}
		steps[i].Done = true
		done += s.Changes()
	}
	return nil
}

// rerunMayHelp is false for a refusal that the same file would get again. A new plan accounts for objects that were deleted or replaced.
func rerunMayHelp(err error) bool {
	code, refused := errors.AsType[wire.ErrorCode](err)
	return !refused || code.Class() != wire.ClassTerminal || code == wire.ErrStalePin ||
		errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOutcomeUnknown)
}

func (a *applier) executeStep(s apply.Step) (err error) {
	switch s.Action {
	case apply.CreateStream:
		_, err = a.conn.CreateStream(a.ctx, s.Name)
	case apply.CreateTopic, apply.UpdateTopic:
		var t *wire.KafkaTopic
		t, err = a.configureTopic(s, false)
		if err == nil {
			a.warnOfIdleConfigs(changedConfigs(t, setAll(s.Set)))
			a.warnOfFactor(s.Name, s.Replicas)
		}
	case apply.CreateUser:
		_, err = a.conn.CreateUser(a.ctx, wire.CreateUser{Username: s.Name, Password: a.passwords[s.Name], Status: wire.UserActive})
	case apply.AddACLs:
		_, err = a.conn.CreateACLs(a.ctx, wire.CreateACLs{ACLs: s.ACLs})
	case apply.RemoveACLs:
		_, err = a.conn.DeleteACLs(a.ctx, s.ACLs...)
	case apply.SetQuotas:
		err = a.conn.AlterQuotas(a.ctx, quotaRequest(s.Quotas, false))
	case apply.CreateQueue, apply.UpdateQueue:
		err = a.putQueue(s)
	}
	return err
}

func (a *applier) configureTopic(s apply.Step, dryRun bool) (*wire.KafkaTopic, error) {
	return a.conn.ConfigureKafkaTopic(a.pinned(s.Name, ""), wire.ConfigureKafkaTopic{
		Name: s.Name, Create: s.Action == apply.CreateTopic, DryRun: dryRun,
		PartitionsCount: s.Partitions, ReplicationFactor: s.Replicas, Configs: setAll(s.Set),
	})
}

// putQueue names one topic. An update there changes the settings that all topics of the queue share.
func (a *applier) putQueue(s apply.Step) error {
	t, err := a.conn.KafkaTopic(a.ctx, s.Topics[0])
	if err != nil {
		return err
	}
	put := a.conn.UpdateQueue
	if s.Action == apply.CreateQueue {
		put = a.conn.CreateQueue
	}
	return put(a.pinned(s.Topics[0], s.Name), t.Stream, t.Topic, s.Name, client.QueueConfig{Configs: s.Set})
}

// compareAgain accepts an object that a concurrent run has created since the plan. If it differs from the step, it fails: that change
// has been neither shown nor previewed.
func (a *applier) compareAgain(s apply.Step) error {
	var wanted apply.File
	switch s.Action {
	case apply.CreateTopic:
		wanted.Topics = []apply.Topic{{Name: s.Name, Partitions: s.Partitions, Replicas: s.Replicas, Configs: s.Set}}
	case apply.CreateQueue:
		wanted.Queues = []apply.Queue{{Name: s.Name, Topics: s.Topics, Configs: s.Set}}
	default: // streams and users have nothing to compare
		return nil
	}
	state, err := a.readState(&wanted)
	if err != nil {
		return err
	}
	if plan := apply.NewPlan(&wanted, state, false); len(plan.Steps)+len(plan.Conflicts) > 0 {
		return errors.New("another client has just created it with other settings")
	}
	return nil
}
