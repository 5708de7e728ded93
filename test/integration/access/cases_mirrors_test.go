package access

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var mirrorCommands = featureCases{access: mirrorAccess, visit: (*tour).visitMirrors, losses: mirrorLosses}

func mirrorAccess(n sampleNames) []accessCase {
	return []accessCase{
		{&wire.GetMirrors{}, mayReadServers, "cluster describe"},
		// These need ManageServers and ManageStreams.
		{&wire.PutMirror{}, noSingleFlag, "cluster alter, cluster create"},
		{&wire.ControlMirror{Name: "m", Action: wire.MirrorPromote}, noSingleFlag, "cluster alter, cluster create"},
		{&wire.ControlMirror{}, noSingleFlag, ""},
		// These need ReadServers and the permission to poll.
		{&wire.VerifyMirror{Name: "m", Topic: n.kafkaTopic}, noSingleFlag, "cluster describe, topic read"},
		{&wire.VerifyMirror{}, noSingleFlag, ""},
	}
}

func (r *tour) visitMirrors() {
	control := func(a wire.MirrorAction) *wire.ControlMirror { return &wire.ControlMirror{Name: "m", Action: a} }
	create, verify := &wire.PutMirror{Create: true, Settings: fleet.MirrorSettings()}, &wire.VerifyMirror{Name: "m", Topic: "t"}
	r.askInVain(&wire.GetMirrors{Name: "m"}, new(wire.Mirrors))
	r.askInVain(verify, new(wire.VerifiedMirror))
	unusable := fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.Profile = "none" })
	r.askInVain(&wire.PutMirror{Create: true, Settings: unusable}, new(wire.Mirrors))

	m := fleet.NewGroupMirror(r.MirrorFixture)
	r.Start(fleet.SourceMachine, fleet.WithKafka)
	m.Source = fleet.NewRawKafka(r.Fleet, fleet.SourceMachine)
	for range 3 {
		m.Source.Want("produce", m.Source.Append("t", 0), nil)
	}
	m.CommitAt(fleet.SourceMachine, "moved", "t", 2)
	r.Must(r.Connect(fleet.SourceMachine).StoreConsumerOffset(r.ctx, wire.SingleConsumer(wire.ID(7)), "kafka", "t", 0, 1))
	m.Source.Want("join", fleet.HeartbeatAt(m.Source, "moved", "t", 0), nil)
	r.holdWholeGroup(m)
	r.askTwice(create, new(wire.Mirrors))
	r.AwaitSynced("t")
	r.arrange()
	r.AwaitSynced("t")
	m.AwaitRound()
	m.WantHeld("moved", "t")
	r.ask(&wire.GetMirrors{}, new(wire.Mirrors))
	r.ask(verify, new(wire.VerifiedMirror))
	r.askInVain(control(wire.MirrorPromote), new(wire.Mirrors))
	r.ask(control(wire.MirrorPause), new(wire.Mirrors))
	r.ask(control(wire.MirrorResume), new(wire.Mirrors))
	r.ask(control(wire.MirrorFailover), new(wire.Mirrors))
	r.askTwice(control(wire.MirrorDelete), new(wire.Mirrors))
	r.Stop(fleet.SourceMachine)
}

// holdWholeGroup joins without topics while a mirror has none, which needs the handover of the whole group.
func (r *tour) holdWholeGroup(m *fleet.GroupMirror) {
	r.Create(func(s *wire.MirrorSettings) { s.Topics = "none" })
	r.arrange()
	req := &kmsg.JoinGroupRequest{
		Version: 5, Group: "moved", ProtocolType: "consumer", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}},
	}
	code := func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode }
	m.Target.Want("join", code(fleet.Routed(m.Target, m.Target.Coordinator(fleet.GroupKey, req.Group), req, code)),
		kerr.CoordinatorLoadInProgress)
	r.Must(r.Admin.DeleteMirror(r.ctx, "m"))
}

func mirrorLosses() []lossCase {
	source := func(r *lossRig, _ *client.Client) error {
		r.KafkaOptions(1) // a mirror uses franz-go, and needs its build tag
		r.StartWhippetSource()
		return nil
	}
	settings := func(topics string) wire.MirrorSettings {
		return fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.Topics = topics })
	}
	create := func(r *lossRig, c *client.Client) error { return c.CreateMirror(r.ctx, settings("none")) }
	update := func(topics string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateMirror(r.ctx, settings(topics)) }
	}
	remove := func(r *lossRig, c *client.Client) error { return c.DeleteMirror(r.ctx, "m") }
	pause := func(r *lossRig, c *client.Client) error { return c.PauseMirror(r.ctx, "m") }
	resume := func(r *lossRig, c *client.Client) error {
		return c.ResumeMirror(r.ctx, "m", client.ResumeMirrorOptions{})
	}
	idle := lossSteps(source, create)
	copying := lossSteps(source, func(r *lossRig, _ *client.Client) error {
		r.leadOnFirstNode() // a new supervisor would begin its checks again
		r.Create()
		r.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		return nil
	})
	return []lossCase{
		{code: wire.CodePutMirror, prepare: source, run: create, meanwhile: remove},
		{code: wire.CodePutMirror, variant: " update", prepare: idle, run: update("a"), meanwhile: update("b")},
		{code: wire.CodeControlMirror, variant: " delete", prepare: idle, run: remove, meanwhile: create},
		{code: wire.CodeControlMirror, variant: " pause", prepare: idle, run: pause, meanwhile: resume},
		{code: wire.CodeControlMirror, variant: " resume", prepare: lossSteps(idle, pause), run: resume, meanwhile: pause},
		{code: wire.CodeControlMirror, variant: " promote", effect: command.Idempotent, call: cluster.CodeMirrorPromote, prepare: copying,
			run: func(r *lossRig, c *client.Client) error {
				r.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
				return fleet.ErrorOf(c.PromoteMirror(r.ctx, "m", client.PromoteMirrorOptions{}))
			}},
		{code: wire.CodeControlMirror, variant: " failover", effect: command.Idempotent, call: cluster.CodeMirrorPromote, prepare: copying,
			run: func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.FailOverMirror(r.ctx, "m")) }},
	}
}
