package kafkadiff

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// asMember are the parameters of a request that names its sender.
	asMember     = "age=0|1|2 as=self|future|stranger|instance|instance "
	commitParams = inPartition + asMember + "member=none metadata=1|0|5000 "
)

// groupOperations apply to groups of any protocol.
var groupOperations = map[string]operation{
	"OffsetCommit": {commitParams + "version=9|8|2", func(s *session, st step) {
		s.change(kmsg.OffsetCommit, st.number("version"), s.commit(st))
	}},
	"OffsetFetch": {"topic=all|a|a|a|b member=none as=self|future|stranger age=0 stable=no|yes|yes|yes version=9|7|2", (*session).offsetFetch},
	"OffsetDelete": {inPartition, func(s *session, st step) {
		s.change(kmsg.OffsetDelete, 0, fields{"Group": s.group(), "Topics": s.partition(st, fields{})})
	}},
	"DeleteGroups": {"", func(s *session, _ step) { s.change(kmsg.DeleteGroups, 2, fields{"Groups": s.group()}) }},
	"DescribeGroups": {"version=6|5|0", func(s *session, st step) {
		s.ask(kmsg.DescribeGroups, st.number("version"), fields{"Groups": s.group(), "IncludeAuthorizedOperations": true})
	}},
	"ListGroups": {"type=any|classic|Consumer|share", func(s *session, st step) {
		s.ask(kmsg.ListGroups, 5, fields{"TypesFilter": when(st.arg("type") != "any", st.arg("type"))})
	}},
}

// member is a consumer. c, d and s use the classic protocol, and x and y the consumer protocol. s and y are static.
type member struct {
	name     string
	instance any // a string or nil
	states   history[memberState]
	topic    string // of its last classic join
	reported int    // how many partitions the server must assume that it still consumes
}

// memberState is what a member knows after a response.
type memberState struct {
	id         string
	epoch      int32 // or generation
	topic      string
	partitions []int32
	joined     bool // the response was to a join
	outdated   bool // or to a heartbeat with an earlier state
}

func (s *session) member(name string) *member {
	if s.members[name] == nil {
		s.members[name] = &member{name: name, instance: when(name == "s" || name == "y", name)}
	}
	return s.members[name]
}

// sender returns a step's member, and the state that it claims to have.
func (s *session) sender(st step) (*member, memberState) {
	m := s.member(st.arg("member"))
	state := m.states.at(st.number("age"))
	state.id, state.epoch = cmp.Or(state.id, "stranger"), max(state.epoch, 1)
	switch as := st.arg("as"); {
	case m.name == "none", as == "instance":
		state.id, state.epoch = "", -1
	case as == "future":
		state.epoch += future
	case as == "stranger":
		state.id = "stranger"
	}
	return m, state
}

func (s *session) membership(st step) fields {
	m, state := s.sender(st)
	return fields{"Group": s.group(), "MemberID": state.id, "Generation": state.epoch, "InstanceID": m.instance}
}

func (s *session) commit(st step) fields {
	f, size := s.membership(st), st.number("metadata")
	f["Topics"] = s.partition(st, fields{"Offset": s.serial, "LeaderEpoch": 0, "Metadata": when(size > 0, strings.Repeat("m", size))})
	return f
}

func (s *session) offsetFetch(st step) {
	_, state := s.sender(st)
	topics := when(st.arg("topic") != "all", fields{"Topic": s.topic(st), "Partitions": []int32{0, 1, 2}})
	s.ask(kmsg.OffsetFetch, st.number("version"), fields{
		"RequireStable": st.is("stable"), "Group": s.group(), "Topics": topics,
		"Groups": fields{"Group": s.group(), "Topics": topics, "MemberID": when(state.id != "", state.id), "MemberEpoch": state.epoch},
	})
}
