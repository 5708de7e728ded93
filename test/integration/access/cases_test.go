package access

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// commandCases is the table of the tests that walk all commands. Each feature has its own file. The tour visits them in this order, and
// each builds on the state that the earlier ones leave.
var commandCases = []featureCases{
	sessionCommands, topicCommands, userCommands, groupCommands, clusterCommands, queueCommands, scheduleCommands,
	transactionCommands, backupCommands, tierCommands, mirrorCommands,
}

// featureCases has the cases of one feature's commands. Expected values are handwritten, never read from the server's tables.
type featureCases struct {
	// access has at least one sample request per command.
	access func(sampleNames) []accessCase
	// visit makes each operator's command succeed, and causes its refusals.
	visit func(*tour)
	// losses has at least one case per command that changes state.
	losses func() []lossCase
	// application lists the commands that concern a session or move messages, which visit omits.
	application []wire.Code
}

// accessCase is a sample request, and who may send it. The request need not succeed once it is authorized.
type accessCase struct {
	request    wire.Request
	permission permissionRule
	// acl lists the operations that the request needs, in the form of [bindingFor]. A leading "permission" says that ACLs can deny the
	// request, but not allow it. If acl is empty, the request is not tried under ACLs.
	acl string
}

// permissionRule says which users may send a request while there are no ACLs.
type permissionRule struct {
	flags   [3]string      // global, on the stream and on the topic; any one of them is enough
	without wire.ErrorCode // what a user without permissions gets
}

func anyUserGets(status wire.ErrorCode) permissionRule { return permissionRule{without: status} }

func anyFlag(global string) permissionRule { return noSingleFlag.or(global, "", "") }

func (p permissionRule) or(global, stream, topic string) permissionRule {
	p.flags = [3]string{p.flags[0] + " " + global, p.flags[1] + " " + stream, p.flags[2] + " " + topic}
	return p
}

func (p permissionRule) required() bool { return p.without == wire.ErrUnauthorized }

var (
	anyUser          = anyUserGets(0)
	noSingleFlag     = permissionRule{without: wire.ErrUnauthorized}
	mayReadServers   = anyFlag("ManageServers ReadServers")
	mayManageServers = anyFlag("ManageServers")
	mayReadUsers     = anyFlag("ManageUsers ReadUsers")
	mayManageUsers   = anyFlag("ManageUsers")
	mayManageStreams = anyFlag("ManageStreams")
	mayManageStream  = mayManageStreams.or("", "ManageStream", "")
	mayCreateTopics  = mayManageStream.or("ManageTopics", "ManageTopics", "")
	mayManageTopic   = mayCreateTopics.or("", "", "ManageTopic")
	mayListTopics    = mayCreateTopics.or("ReadStreams ReadTopics", "ReadStream ReadTopics", "")
	mayReadTopic     = mayListTopics.or("", "", "ManageTopic ReadTopic")
	mayPoll          = mayReadTopic.or("PollMessages", "PollMessages", "PollMessages")
	maySend          = mayManageTopic.or("SendMessages", "SendMessages", "SendMessages")
	mayPollOrSend    = mayPoll.or("SendMessages", "SendMessages", "SendMessages")
)

// sampleNames is what the sample requests refer to. The stream, the topic and the group also have the ID 0.
type sampleNames struct {
	stream, topic, group, otherUser wire.Identifier
	kafkaTopic                      string
	batch                           wire.Batch

	caller, token              string // the caller's password is "password"
	ownSession, foreignSession wire.Attachment
}

// defaultSampleNames names the objects of [resetSampleObjects]. It has no valid token or session.
func defaultSampleNames(t *testing.T, caller string) sampleNames {
	return sampleNames{
		stream: wire.Name("s"), topic: wire.Name("t"), group: wire.Name("g"), otherUser: wire.Name("victim"), kafkaTopic: "s.t",
		batch: fleet.Batch(t, "x"), caller: caller, token: "none",
	}
}

// resetSampleObjects recreates the topic s/t with the group g, and the user victim.
func resetSampleObjects(root *fleet.Raw) {
	s, t := wire.Name("s"), wire.Name("t")
	root.Do(&wire.DeleteStream{Stream: wire.ID(0)})
	root.Must(&wire.CreateStream{Name: "s"}, nil)
	root.Must(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1}, nil)
	root.Must(&wire.CreateConsumerGroup{Stream: s, Topic: t, Name: "g"}, nil)
	root.Do(&wire.CreateUser{Username: "victim", Password: "password"})
}

func ownAttachment(r *fleet.Raw) wire.Attachment {
	return wire.Attachment{ClientID: r.Client, Session: r.Session}
}

// connectionFor returns the connection on which a user sends a sample. Polls on the primary are authorized only after an attachment.
func connectionFor(r *fleet.Raw, q wire.Request, user string) *fleet.Raw {
	if code := q.Code(); code != wire.CodePollMessagesOnPrimary && code != wire.CodeAwaitMessagesOnPrimary {
		return r
	}
	attached := fleet.DialAt(r.T, r.Addr)
	attached.Login(user, "password")
	attached.Must(&wire.AttachConsumerSession{Attachment: ownAttachment(r)}, nil)
	return attached
}

func accessCases(n sampleNames) (all []accessCase) {
	for _, feature := range commandCases {
		all = append(all, feature.access(n)...)
	}
	return all
}

func lossCases() (all []lossCase) {
	for _, feature := range commandCases {
		all = append(all, feature.losses()...)
	}
	return all
}

func (r *tour) visitFeatures() {
	for _, feature := range commandCases {
		if feature.visit != nil {
			feature.visit(r)
		}
	}
}

func isApplicationCommand(code wire.Code) bool {
	return slices.ContainsFunc(commandCases, func(f featureCases) bool { return slices.Contains(f.application, code) })
}

func TestEveryCommandHasAnAccessCase(t *testing.T) {
	cases := accessCases(defaultSampleNames(t, "alice"))
	for _, info := range wire.Commands() {
		restricted := info.Auth == wire.AuthPermission
		if !slices.ContainsFunc(cases, func(c accessCase) bool {
			return c.request.Code() == info.Code && c.permission.required() == restricted && (c.acl != "" || !restricted)
		}) {
			t.Errorf("%s needs an accessCase in its cases_*_test.go (with a permission and ACL operations: %t)", info.Name, restricted)
		}
	}
	for _, c := range cases {
		if _, ok := c.request.Code().Info(); !ok {
			t.Errorf("%T is missing from the command table of package wire", c.request)
		}
	}
}
