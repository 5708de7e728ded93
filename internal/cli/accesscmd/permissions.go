package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// grant is one permission: its name, its short name, and where it is kept.
type grant[T any] struct {
	name, short string
	field       func(*T) *bool
}

func globalGrants() []grant[wire.GlobalPermissions] {
	type G = wire.GlobalPermissions
	return []grant[G]{
		{"manage_servers", "m_srv", func(g *G) *bool { return &g.ManageServers }},
		{"read_servers", "r_srv", func(g *G) *bool { return &g.ReadServers }},
		{"manage_users", "m_usr", func(g *G) *bool { return &g.ManageUsers }},
		{"read_users", "r_usr", func(g *G) *bool { return &g.ReadUsers }},
		{"manage_streams", "m_str", func(g *G) *bool { return &g.ManageStreams }},
		{"read_streams", "r_str", func(g *G) *bool { return &g.ReadStreams }},
		{"manage_topics", "m_top", func(g *G) *bool { return &g.ManageTopics }},
		{"read_topics", "r_top", func(g *G) *bool { return &g.ReadTopics }},
		{"poll_messages", "p_msg", func(g *G) *bool { return &g.PollMessages }},
		{"send_messages", "s_msg", func(g *G) *bool { return &g.SendMessages }},
	}
}

func streamGrants() []grant[wire.StreamPermissions] {
	type S = wire.StreamPermissions
	return []grant[S]{
		{"manage_stream", "m_str", func(s *S) *bool { return &s.ManageStream }},
		{"read_stream", "r_str", func(s *S) *bool { return &s.ReadStream }},
		{"manage_topics", "m_top", func(s *S) *bool { return &s.ManageTopics }},
		{"read_topics", "r_top", func(s *S) *bool { return &s.ReadTopics }},
		{"poll_messages", "p_msg", func(s *S) *bool { return &s.PollMessages }},
		{"send_messages", "s_msg", func(s *S) *bool { return &s.SendMessages }},
	}
}

func topicGrants() []grant[wire.TopicPermissions] {
	type T = wire.TopicPermissions
	return []grant[T]{
		{"manage_topic", "m_top", func(t *T) *bool { return &t.ManageTopic }},
		{"read_topic", "r_top", func(t *T) *bool { return &t.ReadTopic }},
		{"poll_messages", "p_msg", func(t *T) *bool { return &t.PollMessages }},
		{"send_messages", "s_msg", func(t *T) *bool { return &t.SendMessages }},
	}
}

// setGrants sets the permissions of a comma list; unknown names are collected in the error.
func setGrants[T any](into *T, grants []grant[T], list string) error {
	var unknown []string
	names := units.SplitList(list)
	if len(names) == 0 {
		names = []string{""} // reported as unknown
	}
	for _, name := range names {
		found := false
		for _, g := range grants {
			if core.SameKeyword(name, g.name) || core.SameKeyword(name, g.short) {
				*g.field(into) = true
				found = true
			}
		}
		if !found {
			unknown = append(unknown, strconv.Quote(name))
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	known := make([]string, len(grants))
	for i, g := range grants {
		known[i] = g.name + " (" + g.short + ")"
	}
	return core.BadUsage("unknown permission %s; expected one of %s", strings.Join(unknown, ", "), strings.Join(known, ", "))
}

// idOf gives the id of a topic, or of a stream when topic is empty, by name or id.
type idOf func(stream, topic string) (uint32, error)

// unasked numbers what it is asked for: it lets rules be checked before there is a connection.
func unasked(inv *core.Invocation) idOf {
	ids := map[[2]string]uint32{}
	return func(stream, topic string) (uint32, error) {
		if last := cmp.Or(topic, stream); inv.Name == core.IggyName && strings.Trim(last, "0123456789") != "" {
			return 0, core.BadUsage("%q is not an ID", last) // its scripts may count on that
		}
		key := [2]string{stream, topic}
		if _, ok := ids[key]; !ok {
			ids[key] = uint32(len(ids))
		}
		return ids[key], nil
	}
}

// newIDOf asks the server. Permissions on a resource that does not exist would apply to whichever one later gets its id.
func newIDOf(inv *core.Invocation, conn *client.Client) idOf {
	return func(stream, topic string) (uint32, error) {
		var s, t core.Ident
		if err := s.Parse(stream); err != nil {
			return 0, core.BadUsage("stream %v", err)
		}
		last := &s
		if topic != "" {
			if err := t.Parse(topic); err != nil {
				return 0, core.BadUsage("topic %v", err)
			}
			last = &t
		}
		if err := inv.ResolveTopic(conn, &s, &t); err != nil {
			return 0, err
		}
		number, numeric := last.Number()
		if numeric && inv.Name == core.IggyName {
			return number, nil // its scripts may make users first
		}
		object := wire.Object{Kind: wire.ObjectStream, Stream: s.Identifier}
		if topic != "" {
			object.Kind, object.Topic = wire.ObjectTopic, t.Identifier
		}
		if err := inv.Pin(object); err != nil {
			return 0, err
		}
		var id uint32
		var err error
		if topic == "" {
			var found *wire.StreamDetails
			if found, err = conn.Stream(inv.Ctx, s.Name()); err == nil {
				id = found.ID
			}
		} else {
			var found *wire.TopicDetails
			if found, err = conn.Topic(inv.Ctx, s.Name(), t.Name()); err == nil {
				id = found.ID
			}
		}
		switch {
		case numeric && errors.Is(err, wire.ErrUnauthorized):
			return number, nil // who manages users need not see streams
		case errors.Is(err, client.ErrNotFound) && stream == metadata.KafkaStream:
			return 0, fmt.Errorf("%s not found: permissions apply to what exists, so first run \"whippet topic create %s\"",
				strings.TrimSuffix(stream+"#"+topic, "#"), localnode.Quote(cmp.Or(topic, "NAME")))
		case errors.Is(err, client.ErrNotFound) && topic == "":
			return 0, fmt.Errorf("stream %s not found: run \"whippet stream list\" to see what exists", stream)
		case errors.Is(err, client.ErrNotFound):
			return 0, fmt.Errorf("topic %s not found in stream %s: run \"whippet topic list %s\" to see what exists",
				topic, stream, localnode.Quote(stream))
		}
		return id, err
	}
}

// parsePermissions reads the global list and the stream rules ("STREAM[:perms][#TOPIC[:perms]]..."); nil when there is
// neither.
func parsePermissions(global string, streams []string, id idOf) (*wire.Permissions, error) {
	if global == "" && len(streams) == 0 {
		return nil, nil
	}
	p := &wire.Permissions{}
	if global != "" {
		if err := setGrants(&p.Global, globalGrants(), global); err != nil {
			return nil, err
		}
	}
	for _, rule := range streams {
		parts := strings.Split(rule, "#")
		var s wire.StreamPermissions
		stream, err := ruleHead(parts[0], "stream", func(list string) error { return setGrants(&s, streamGrants(), list) })
		if err == nil {
			s.StreamID, err = id(stream, "")
		}
		if err != nil {
			return nil, err
		}
		if p.Stream(s.StreamID) != nil {
			return nil, core.BadUsage("stream %s has two rules: combine them into one", stream)
		}
		for _, part := range parts[1:] {
			var t wire.TopicPermissions
			topic, err := ruleHead(part, "topic", func(list string) error { return setGrants(&t, topicGrants(), list) })
			if err == nil {
				t.TopicID, err = id(stream, topic)
			}
			if err != nil {
				return nil, err
			}
			if s.Topic(t.TopicID) != nil {
				return nil, core.BadUsage("topic %s of stream %s has two rules", topic, stream)
			}
			s.Topics = append(s.Topics, t)
		}
		p.Streams = append(p.Streams, s)
	}
	return p, nil
}

// ruleHead gives the name or the id at the beginning of a rule.
func ruleHead(text, what string, set func(string) error) (string, error) {
	head, list, given := strings.Cut(text, ":")
	if head == "" {
		return "", core.BadUsage("%s rule %q must start with the %s's name or ID", what, text, what)
	}
	if given {
		return head, set(list)
	}
	return head, nil
}

// grantMap lists all permissions of one scope with their values, for JSON.
func grantMap[T any](v *T, grants []grant[T]) map[string]any {
	m := make(map[string]any, len(grants))
	for _, g := range grants {
		m[g.name] = *g.field(v)
	}
	return m
}

func grantRows[T any](v *T, grants []grant[T]) [][]string {
	rows := make([][]string, len(grants))
	for i, g := range grants {
		rows[i] = []string{render.Title(g.name), strconv.FormatBool(*g.field(v))}
	}
	return rows
}

// viewPermissions is the document of a user's permissions, null without any.
func viewPermissions(p *wire.Permissions) any {
	if p == nil {
		return nil
	}
	streams := map[string]any{}
	for i := range p.Streams {
		s := &p.Streams[i]
		m := grantMap(s, streamGrants())
		topics := map[string]any{}
		for j := range s.Topics {
			topics[strconv.FormatUint(uint64(s.Topics[j].TopicID), 10)] = grantMap(&s.Topics[j], topicGrants())
		}
		m["topics"] = topics
		streams[strconv.FormatUint(uint64(s.StreamID), 10)] = m
	}
	return map[string]any{"global": grantMap(&p.Global, globalGrants()), "streams": streams}
}

// permissionRows are the rows of a user's details. It adds the names that are in topics to the IDs.
func permissionRows(p *wire.Permissions, topics []wire.KafkaTopic, nested func(header []string, rows [][]string) string) [][]string {
	if p == nil {
		return nil
	}
	streamNames, topicNames := map[uint32]string{}, map[[2]uint32]string{}
	for _, t := range topics {
		streamNames[t.StreamID], topicNames[[2]uint32{t.StreamID, t.TopicID}] = " ("+t.Stream+")", " ("+t.Name+")"
	}
	header := []string{"Permission", "Value"}
	rows := [][]string{{"Global", nested(header, grantRows(&p.Global, globalGrants()))}}
	streams := append([]wire.StreamPermissions(nil), p.Streams...)
	sort.Slice(streams, func(i, j int) bool { return streams[i].StreamID < streams[j].StreamID })
	for i := range streams {
		s := &streams[i]
		inner := grantRows(s, streamGrants())
		for j := range s.Topics {
			t := &s.Topics[j]
			label := fmt.Sprintf("Topic: %d%s", t.TopicID, topicNames[[2]uint32{s.StreamID, t.TopicID}])
			inner = append(inner, []string{label, nested(header, grantRows(t, topicGrants()))})
		}
		rows = append(rows, []string{fmt.Sprintf("Stream: %d%s", s.StreamID, streamNames[s.StreamID]), nested(header, inner)})
	}
	return rows
}
