package applycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/accesscmd"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The lists of streams, topics and queues omit what the user may not see. So an object counts as missing only if a request for its name
// says so; a denial fails the plan.

// pinSet has a context for each pinned topic, and for each queue on it. A request carries only the pins of its own objects.
type pinSet map[pinKey]context.Context

type pinKey struct{ topic, queue string }

// pinned returns the context for a request about a topic, or about a queue on it.
func (a *applier) pinned(topic, queue string) context.Context {
	for _, key := range []pinKey{{topic, queue}, {topic, ""}} {
		if ctx, ok := a.pins[key]; ok {
			return ctx
		}
	}
	return a.Ctx
}

// addPin skips an object for which the server issues no pin: the request that reads it reports why.
func (a *applier) addPin(key pinKey, o wire.Object) error {
	ctx, err := a.Conn.Pin(a.pinned(key.topic, ""), o)
	if err == nil {
		a.pins[key] = ctx
	} else if core.Concealed(err) {
		return nil
	}
	return core.IgnoreNotFound(err)
}

// readState asks only for the kinds of objects that the file has, so that the user needs no other permissions.
func (a *applier) readState(f *apply.File) (*apply.State, error) {
	s := &apply.State{Streams: map[string]bool{}, Topics: map[string]*wire.KafkaTopic{}, Groups: map[string]bool{}}
	for _, read := range []func(*apply.File, *apply.State) error{a.readStreams, a.readTopics, a.readQueues, a.readUsers} {
		if err := read(f, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (a *applier) readStreams(f *apply.File, s *apply.State) error {
	for i, name := range f.Streams {
		a.progress("Reading streams", i, len(f.Streams))
		if err := a.readStream(name, s); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) readStream(name string, s *apply.State) error {
	_, err := a.Conn.Stream(a.Ctx, name)
	if core.IgnoreNotFound(err) != nil {
		return core.Failed(err, "read stream %s", name)
	}
	s.Streams[name] = err == nil
	return nil
}

func (a *applier) readTopics(f *apply.File, s *apply.State) error {
	for i, t := range f.Topics {
		a.progress("Reading topics", i, len(f.Topics))
		if err := a.readTopic(t.Name, s); err != nil {
			return err
		}
		if found := s.Topics[t.Name]; found != nil && len(found.Configs) == 0 && len(t.Configs) > 0 {
			return core.Failed(wire.ErrUnauthorized, "read the configs of topic %s", t.Name)
		}
	}
	if !slices.ContainsFunc(f.Topics, func(t apply.Topic) bool { return t.Replicas != 0 }) {
		return nil
	}
	info, err := a.Conn.ClusterInfo(a.Ctx, wire.GetClusterInfo{})
	if err != nil {
		return accesscmd.AccessFailed(err, "count the nodes")
	}
	s.Nodes = len(info.Nodes)
	return nil
}

// readTopic adds the topic with a Kafka name or STREAM/TOPIC to the state, unless it is there or does not exist.
func (a *applier) readTopic(name string, s *apply.State) error {
	if s.Topics[name] != nil {
		return nil
	}
	t, err := a.findTopic(name)
	if err == nil {
		s.Topics[name] = t
	}
	if core.IgnoreNotFound(err) != nil {
		return accesscmd.AccessFailed(err, "read topic "+name)
	}
	return nil
}

func (a *applier) findTopic(name string) (*wire.KafkaTopic, error) {
	if stream, topic, isPath := strings.Cut(name, "/"); isPath {
		return a.Conn.KafkaTopicOf(a.Ctx, stream, topic)
	}
	if err := a.addPin(pinKey{topic: name}, wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name(name)}); err != nil {
		return nil, err
	}
	t, err := a.Conn.KafkaTopic(a.Ctx, name)
	if err != nil {
		return nil, err
	}
	return a.Conn.KafkaTopicOf(a.Ctx, t.Stream, t.Topic) // unlike DescribeKafkaTopic, it waits for no partition
}

func (a *applier) readQueues(f *apply.File, s *apply.State) (err error) {
	if len(f.Queues) == 0 {
		return nil
	}
	for i, q := range f.Queues {
		a.progress("Reading queues", i, len(f.Queues))
		if err := a.readQueue(q, s); err != nil {
			return err
		}
	}
	s.Queues, err = a.Conn.AllQueues(a.Ctx) // with the topics that the file does not list
	if err != nil {
		return accesscmd.AccessFailed(err, "list the queues")
	}
	return nil
}

// readQueue reads and pins a queue's topics, and makes sure that the list of all queues will not hide it.
func (a *applier) readQueue(q apply.Queue, s *apply.State) error {
	exists := false
	for _, name := range q.Topics {
		if err := a.readTopic(name, s); err != nil {
			return err
		}
		t := s.Topics[name]
		if t == nil {
			continue
		}
		object := wire.Object{Kind: wire.ObjectQueue, Stream: wire.Name(t.Stream), Topic: wire.Name(t.Topic), Name: wire.Name(q.Name)}
		err := a.addPin(pinKey{name, q.Name}, object)
		if err == nil {
			_, err = a.Conn.QueueStatus(a.Ctx, t.Stream, t.Topic, q.Name)
		}
		if core.IgnoreNotFound(err) != nil {
			return accesscmd.AccessFailed(err, fmt.Sprintf("read queue %s on %s", q.Name, name))
		}
		exists = exists || err == nil
	}
	if !exists {
		_, err := a.Conn.DescribeKafkaGroup(a.Ctx, q.Name)
		if core.IgnoreNotFound(err) != nil {
			return accesscmd.AccessFailed(err, "look for a consumer group with the name of queue "+q.Name)
		}
		s.Groups[q.Name] = err == nil
	}
	if q.DeadLetter() == "" {
		return nil
	}
	return a.readDeadLetter(q.DeadLetter(), s)
}

// readDeadLetter also reads the stream of a missing STREAM/TOPIC, into which one of the file's new topics may go.
func (a *applier) readDeadLetter(name string, s *apply.State) error {
	if err := a.readTopic(name, s); err != nil {
		return err
	}
	stream, _, isPath := strings.Cut(name, "/")
	if !isPath || s.Topics[name] != nil || stream == metadata.KafkaStream {
		return nil
	}
	return a.readStream(stream, s)
}

// readACLMirrors cannot fail, because applying a file needs neither the permission to read mirrors nor working mirrors.
func (a *applier) readACLMirrors(s *apply.State) {
	ctx, cancel := context.WithTimeout(a.Ctx, core.StatusLimit)
	defer cancel()
	mirrors, err := a.Conn.Mirrors(ctx)
	s.MirrorsUnknown = err != nil
	for _, m := range mirrors {
		if m.Settings.ACLs {
			s.ACLMirrors = append(s.ACLMirrors, m.Settings.Name)
		}
	}
}

func (a *applier) readUsers(f *apply.File, s *apply.State) (err error) {
	if len(f.Principals()) == 0 {
		return nil
	}
	s.Users, err = a.Conn.Users(a.Ctx)
	if err != nil {
		return core.Failed(err, "list the users")
	}
	s.ACLs, err = a.Conn.ACLs(a.Ctx, wire.ACL{})
	if err != nil {
		return accesscmd.AccessFailed(err, "list ACLs")
	}
	a.readACLMirrors(s)
	if !slices.ContainsFunc(f.Users, func(u apply.User) bool { return len(u.Quotas) > 0 }) {
		return nil
	}
	s.Quotas, err = a.Conn.Quotas(a.Ctx)
	if err != nil {
		return accesscmd.AccessFailed(err, "list quotas")
	}
	return nil
}
