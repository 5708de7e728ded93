package conformance

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// fixture is what permissions are tried on: a stream with a topic of two partitions, a message, and a group.
type fixture struct{ stream, topic uint32 }

// newFixture makes one, which takes root.
func (s *Session) newFixture() fixture {
	s.Helper()
	f := fixture{stream: s.CreateStream(unique("stream")).ID}
	f.topic = s.CreateTopic(f.stream, "events", 2, nil).ID
	s.CreateGroup(f.stream, f.topic, "workers")
	s.Send(f.stream, f.topic, 0, Texts("a")...)
	return f
}

// action is a command, or several that take the same right. What others need is deleted last.
type action struct {
	name string
	do   func(*Session, fixture)
}

var actions = []action{
	{"stats", func(s *Session, _ fixture) { s.GetStats() }},
	{"clients", func(s *Session, _ fixture) { s.GetClients() }},
	{"snapshot", func(s *Session, _ fixture) { s.GetSnapshot() }},
	{"users", func(s *Session, _ fixture) { s.GetUsers() }},
	{"user", func(s *Session, _ fixture) { s.GetUser(whippettest.Username) }},
	{"create_user", func(s *Session, _ fixture) { s.CreateUser(unique("user"), "secret", "active", nil) }},
	{"streams", func(s *Session, _ fixture) { s.GetStreams() }},
	{"stream", func(s *Session, f fixture) { s.GetStream(f.stream) }},
	{"create_stream", func(s *Session, _ fixture) { s.CreateStream(unique("stream")) }},
	{"update_stream", func(s *Session, f fixture) { s.UpdateStream(f.stream, unique("renamed")) }},
	{"topics", func(s *Session, f fixture) { s.GetTopics(f.stream) }},
	{"topic", func(s *Session, f fixture) { s.GetTopic(f.stream, f.topic) }},
	{"create_topic", func(s *Session, f fixture) { s.CreateTopic(f.stream, unique("topic"), 1, nil) }},
	{"update_topic", func(s *Session, f fixture) {
		s.UpdateTopic(f.stream, f.topic, unique("renamed"), s.keepCompression(map[string]string{wire.OptMessageExpiry: "60000000"}))
	}},
	{"partitions", func(s *Session, f fixture) { s.CreatePartitions(f.stream, f.topic, 1) }},
	{"groups", func(s *Session, f fixture) { s.GetGroups(f.stream, f.topic) }},
	{"create_group", func(s *Session, f fixture) { s.CreateGroup(f.stream, f.topic, unique("group")) }},
	{"send", func(s *Session, f fixture) { s.Send(f.stream, f.topic, 0, Texts("b")...) }},
	{"poll", func(s *Session, f fixture) { s.Read(f.stream, f.topic, 0, Strategy{Kind: "first"}, 1) }},
	{"offset", func(s *Session, f fixture) { s.GetOffset(anybody, f.stream, f.topic, 0) }},
	{"purge_topic", func(s *Session, f fixture) { s.PurgeTopic(f.stream, f.topic) }},
	{"purge_stream", func(s *Session, f fixture) { s.PurgeStream(f.stream) }},
	{"delete_topic", func(s *Session, f fixture) { s.DeleteTopic(f.stream, f.topic) }},
	{"delete_stream", func(s *Session, f fixture) { s.DeleteStream(f.stream) }},
}

// actions are those that the session's protocol has.
func (s *Session) actions() []action {
	return slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return speaks012(s.tool) && strings.HasPrefix(a.name, "purge_") })
}

// What several rights have in common.
const (
	readsTopic   = " topic groups create_group poll offset"
	changesTopic = " update_topic partitions purge_topic delete_topic"
)

// may demands that a user can do these things, and none of the others.
func (s *Session) may(f fixture, allowed string) {
	s.Helper()
	names := strings.Fields(allowed)
	for _, a := range s.actions() {
		if slices.Contains(names, a.name) {
			a.do(s, f)
		} else {
			a.do(s.Refused(wire.ErrUnauthorized), f)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(actions, func(a action) bool { return a.name == name }) {
			s.Errorf("there is no action %q", name)
		}
	}
}

// grants tries a global right: what it allows, it allows everywhere.
func grants(t *testing.T, rights map[string]GlobalRights, allowed map[string]string) {
	t.Helper()
	each(t, func(s *Session) {
		for _, name := range slices.Sorted(maps.Keys(rights)) {
			s.As(s.NewUser(&Permissions{Global: rights[name]})).may(s.newFixture(), allowed[name])
		}
	})
}

// A user without permissions cannot read or change anything.
func TestF01NoPermissions(t *testing.T) {
	each(t, func(s *Session) { s.As(s.NewUser(nil)).may(s.newFixture(), "") })
}

// A user without permissions can fetch its own account, by name or id, but no other.
func TestF02OwnAccount(t *testing.T) {
	each(t, func(s *Session) {
		l := s.NewUser(nil)
		user := s.As(l)
		own := user.GetUser(l.Username)
		s.Is("name", own.Username, l.Username)
		s.Is("by number", user.GetUser(own.ID), own)
		user.Refused(wire.ErrUnauthorized).GetUser(uint32(0))
	})
}

// read_servers and manage_servers grant access to statistics, clients and snapshots, and nothing else.
func TestF03Servers(t *testing.T) {
	const all = "stats clients snapshot"
	grants(t, map[string]GlobalRights{"read": {ReadServers: true}, "manage": {ManageServers: true}},
		map[string]string{"read": all, "manage": all})
}

// read_users allows reading users, and manage_users also allows changing them.
func TestF04Users(t *testing.T) {
	grants(t, map[string]GlobalRights{"read": {ReadUsers: true}, "manage": {ManageUsers: true}},
		map[string]string{"read": "users user", "manage": "users user create_user"})
}

// read_streams allows reading streams and topics, polling and group operations, but no sends or changes.
func TestF05ReadStreams(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {ReadStreams: true}}, map[string]string{"": "streams stream topics" + readsTopic})
}

// manage_streams allows all operations on streams and topics.
func TestF06ManageStreams(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {ManageStreams: true}}, map[string]string{
		"": "streams stream topics create_stream update_stream purge_stream delete_stream create_topic send" + readsTopic + changesTopic,
	})
}

// read_topics allows reading topics, polling and group operations, but not reading streams or making changes.
func TestF07ReadTopics(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {ReadTopics: true}}, map[string]string{"": "topics" + readsTopic})
}

// manage_topics allows all operations on topics, and none on streams.
func TestF08ManageTopics(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {ManageTopics: true}}, map[string]string{"": "topics create_topic send" + readsTopic + changesTopic})
}

// poll_messages allows only polls and offset operations.
func TestF09PollMessages(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {PollMessages: true}}, map[string]string{"": "poll offset"})
}

// send_messages allows only sends.
func TestF10SendMessages(t *testing.T) {
	grants(t, map[string]GlobalRights{"": {SendMessages: true}}, map[string]string{"": "send"})
}

// onStream are rights on one stream.
func onStream(f fixture, r StreamRights) *Permissions {
	return &Permissions{Streams: map[uint32]StreamRights{f.stream: r}}
}

// onTopic are rights on one topic.
func onTopic(f fixture, r TopicRights) *Permissions {
	return onStream(f, StreamRights{Topics: map[uint32]TopicRights{f.topic: r}})
}

// Permissions on a stream apply only to that stream, and the list of streams has no other.
func TestF11OneStream(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		for _, r := range []StreamRights{
			{ManageStream: true}, {ReadStream: true}, {ManageTopics: true}, {ReadTopics: true}, {PollMessages: true}, {SendMessages: true},
		} {
			user := s.As(s.NewUser(onStream(f, r)))
			if !r.ManageStream && !r.ReadStream {
				user.may(s.newFixture(), "")
				continue
			}
			user.may(s.newFixture(), "streams")
			listed := user.GetStreams()
			s.Is("number of streams", len(listed), 1)
			s.Is("stream", listed[0].ID, f.stream)
		}
	})
}

// Permissions on a topic apply only to that topic, and the list of topics has no other.
func TestF12OneTopic(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		other := fixture{f.stream, s.CreateTopic(f.stream, "other", 1, nil).ID}
		for _, r := range []TopicRights{{ManageTopic: true}, {ReadTopic: true}, {PollMessages: true}, {SendMessages: true}} {
			user := s.As(s.NewUser(onTopic(f, r)))
			if !r.ManageTopic && !r.ReadTopic {
				user.may(other, "")
				continue
			}
			user.may(other, "topics")
			listed := user.GetTopics(f.stream)
			s.Is("number of topics", len(listed), 1)
			s.Is("topic", listed[0].ID, f.topic)
		}
	})
}

// read_stream on a stream covers its topics, polls and groups.
func TestF13ReadStream(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		s.As(s.NewUser(onStream(f, StreamRights{ReadStream: true}))).may(f, "streams stream topics"+readsTopic)
	})
}

// manage_stream on a stream covers all changes to the stream and its topics.
func TestF14ManageStream(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		s.As(s.NewUser(onStream(f, StreamRights{ManageStream: true}))).may(f,
			"streams stream topics update_stream purge_stream delete_stream create_topic send"+readsTopic+changesTopic)
	})
}

// manage_topic on a topic covers reading, polling, sending to and changing that topic.
func TestF15ManageTopic(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		s.As(s.NewUser(onTopic(f, TopicRights{ManageTopic: true}))).may(f, "topics send"+readsTopic+changesTopic)
	})
}

// Stream-level permissions, whether set or omitted, never restrict a global permission.
func TestF16Union(t *testing.T) {
	each(t, func(s *Session) {
		f, other := s.newFixture(), s.newFixture()
		p := onStream(f, StreamRights{SendMessages: true})
		p.Global.ReadTopics = true
		user := s.As(s.NewUser(p))
		for _, f := range []fixture{f, other} {
			user.GetTopic(f.stream, f.topic)
			user.Read(f.stream, f.topic, 0, Strategy{Kind: "first"}, 1)
		}
		user.Send(f.stream, f.topic, 0, Texts("b")...)
		user.Refused(wire.ErrUnauthorized).Send(other.stream, other.topic, 0, Texts("b")...)
	})
}

// missing is the number of a stream that there never is.
const missing = uint32(4_000_000)

// A user with read permission is told when a stream or topic does not exist.
func TestF17MissingForReader(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		user := s.As(s.NewUser(&Permissions{Global: GlobalRights{ReadStreams: true, ManageTopics: true}}))
		s.Is("stream", user.GetStream(missing), (*Stream)(nil))
		s.Is("topic", user.GetTopic(f.stream, missing), (*Topic)(nil))
		user.Refused(wire.ErrStreamIdNotFound).DeleteTopic(missing, f.topic)
		user.Refused(wire.ErrTopicIdNotFound).DeleteTopic(f.stream, missing)
	})
}

// A user without read permission cannot learn whether a topic's partition or group exists.
func TestF18MissingForStranger(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		user := s.As(s.NewUser(nil)).Refused(wire.ErrUnauthorized)
		for _, partition := range []uint32{0, 999} {
			user.Read(f.stream, f.topic, partition, Strategy{Kind: "first"}, 1)
		}
		for _, group := range []string{"workers", "missing"} {
			user.GetGroup(f.stream, f.topic, group)
		}
	})
}

// Any user who can poll a topic can commit, fetch and delete its offsets.
func TestF19Offsets(t *testing.T) {
	each(t, func(s *Session) {
		f := s.newFixture()
		offsets := func(s *Session) {
			s.StoreOffset(anybody, f.stream, f.topic, 0, 0)
			s.GetOffset(anybody, f.stream, f.topic, 0)
			s.DeleteOffset(anybody, f.stream, f.topic, 0)
		}
		offsets(s.As(s.NewUser(onTopic(f, TopicRights{PollMessages: true}))))
		offsets(s.As(s.NewUser(onTopic(f, TopicRights{SendMessages: true}))).Refused(wire.ErrUnauthorized))
	})
}

// Root cannot be deleted, and its permissions cannot be changed.
func TestF20Root(t *testing.T) {
	each(t, func(s *Session) {
		s.Refused(wire.ErrCannotDeleteUser).DeleteUser(uint32(0))
		s.Refused(wire.ErrCannotChangePermissions).UpdatePermissions(uint32(0), nil)
	})
}

// A revoked permission takes effect from the next command, including in existing sessions.
func TestF21Revoked(t *testing.T) {
	each(t, func(s *Session) {
		l := s.NewUser(&Permissions{Global: GlobalRights{ReadStreams: true}})
		user := s.As(l)
		user.GetStreams()
		s.UpdatePermissions(l.Username, &Permissions{Global: GlobalRights{ReadServers: true}})
		user.Refused(wire.ErrUnauthorized).GetStreams()
		user.GetStats()
	})
}

// The session of a deleted user loses all access.
func TestF22DeletedUser(t *testing.T) {
	each(t, func(s *Session) {
		l := s.NewUser(&Permissions{Global: GlobalRights{ReadStreams: true}})
		user := s.As(l)
		user.GetStreams()
		s.DeleteUser(l.Username)
		if s.tool == "cli" {
			s.Skip(cliMissing["login_user"])
		}
		// Its session ends, and a client that logs in again fails to.
		user.Refused(wire.ErrUnauthenticated, wire.ErrInvalidCredentials).GetStreams()
	})
}

// A user without permissions can have access tokens, which grant no additional permissions.
func TestF23TokenOfNobody(t *testing.T) {
	each(t, func(s *Session) {
		user := s.As(s.NewUser(nil))
		again := s.As(Login{Token: user.CreateToken("key", 0)})
		again.Refused(wire.ErrUnauthorized).GetStreams()
		s.Is("tokens", again.GetTokens(), []Token{{Name: "key"}})
		user.DeleteToken("key")
		s.Is("tokens after the deletion", len(user.GetTokens()), 0)
	})
}

// Users see only their own tokens.
func TestF24OwnTokens(t *testing.T) {
	each(t, func(s *Session) {
		one, other := s.As(s.NewUser(nil)), s.As(s.NewUser(nil))
		one.CreateToken("first", 0)
		other.CreateToken("second", 0)
		s.Is("one", one.GetTokens(), []Token{{Name: "first"}})
		s.Is("other", other.GetTokens(), []Token{{Name: "second"}})
	})
}

// Users can change their own passwords, and administrators those of others. A wrong current password is reported.
func TestF25Passwords(t *testing.T) {
	each(t, func(s *Session) {
		l := s.NewUser(nil)
		user := s.As(l)
		user.Refused(wire.ErrInvalidCredentials).ChangePassword(l.Username, "wrong", "another")
		user.ChangePassword(l.Username, l.Password, "another")
		s.Refused(wire.ErrInvalidCredentials).ChangePassword(l.Username, l.Password, "a third")
		s.ChangePassword(l.Username, "another", "a third")
		s.As(Login{Username: l.Username, Password: "a third"})
		s.As(s.NewUser(nil)).Refused(wire.ErrUnauthorized).ChangePassword(l.Username, "a third", "a fourth")
	})
}
