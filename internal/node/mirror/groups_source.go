package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

const (
	// groupsPerRequest keeps the source's responses small.
	groupsPerRequest = 200
	// groupRequests is how many are in flight, so that the round trips to a distant source do not add up.
	groupRequests = 16
)

var errGroupOmitted = errors.New("the source's response omits the group")

// sourceGroup is a Kafka group at the source. A group that does not exist has neither members nor offsets.
type sourceGroup struct {
	err error // if set, the other fields are unknown

	queue      *sourceQueue // nil unless it is a share group
	protocol   string       // its type, if its members are no consumers
	notFound   bool         // by the last API that was asked for its members
	members    int
	subscribed []string // the members' topics, with repeats; empty while a classic group rebalances
	offsets    map[source.Partition]sourceOffset
	unstable   []source.Partition // an open transaction has an offset for these
}

type sourceOffset struct {
	next     int64
	metadata string
}

// topics returns the topics of the group's offsets and members, sorted.
func (g *sourceGroup) topics() []string {
	topics := map[string]bool{}
	for p := range g.offsets {
		topics[p.Topic] = true
	}
	for p := range g.queue.partitions() {
		topics[p.Topic] = true
	}
	for _, name := range g.subscribed {
		topics[name] = true
	}
	return slices.Sorted(maps.Keys(topics))
}

// topicsOfMembers returns what the members read. If they do not tell, the offsets do.
func (g *sourceGroup) topicsOfMembers() []string {
	if g.members > 0 && len(g.subscribed) == 0 {
		return g.topics()
	}
	return slices.Compact(slices.Sorted(slices.Values(g.subscribed)))
}

// mayRead reports whether a member reads one of some topics, or the members do not tell.
func (g *sourceGroup) mayRead(topics map[string]bool) bool {
	return g.members > 0 && (len(g.subscribed) == 0 || slices.ContainsFunc(g.subscribed, func(name string) bool { return topics[name] }))
}

// withoutTopicsOfMembers returns a copy of the group without its offsets in the topics that its members read.
func (g *sourceGroup) withoutTopicsOfMembers() *sourceGroup {
	idle, read := *g, g.topicsOfMembers()
	idle.offsets = maps.Clone(g.offsets)
	maps.DeleteFunc(idle.offsets, func(p source.Partition, _ sourceOffset) bool {
		_, found := slices.BinarySearch(read, p.Topic)
		return found
	})
	return &idle
}

// readsUnknownTopics is true for a running schema registry or Connect cluster, which uses its group only to elect a leader.
func (g *sourceGroup) readsUnknownTopics() bool {
	return g.members > 0 && g.protocol != "" && len(g.offsets) == 0
}

func newSourceGroup(share bool) *sourceGroup {
	if share {
		return &sourceGroup{queue: new(sourceQueue)}
	}
	return new(sourceGroup)
}

// sourceGroups reads groups in batches. A failure affects only the groups that it concerns.
type sourceGroups map[string]*sourceGroup

func (groups sourceGroups) where(keep func(name string, g *sourceGroup) bool) sourceGroups {
	kept := sourceGroups{}
	for name, g := range groups {
		if keep(name, g) {
			kept[name] = g
		}
	}
	return kept
}

// listGroups returns the source's groups of all types. With an error it still returns those of the brokers that have answered.
func listGroups(ctx context.Context, from kmsg.Requestor) (groups []kmsg.ListGroupsResponseGroup, _ error) {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, from)
	if resp != nil {
		err = cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
		groups = resp.Groups
	}
	if err != nil {
		err = fmt.Errorf("list the source's groups: %w", err)
	}
	return groups, err
}

// groupAnswer records the error code that a response has for a group. It returns the group to fill in, or nil after an error.
type groupAnswer func(name string, code int16) *sourceGroup

// ask sends requests for the groups that have not failed. Each group without an answer gets the error of its request. The calls of
// send are concurrent, and may change only the groups that answer returns.
func (groups sourceGroups) ask(send func(names []string, answer groupAnswer) error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(groups)), func(name string) bool { return groups[name].err != nil })
	var requests errgroup.Group
	requests.SetLimit(groupRequests)
	for batch := range slices.Chunk(names, groupsPerRequest) {
		requests.Go(func() error {
			groups.askBatch(batch, send)
			return nil
		})
	}
	_ = requests.Wait() // the groups have the errors
}

func (groups sourceGroups) askBatch(batch []string, send func(names []string, answer groupAnswer) error) {
	answered := map[string]bool{}
	err := send(batch, func(name string, code int16) *sourceGroup {
		if _, asked := slices.BinarySearch(batch, name); !asked || answered[name] {
			return nil
		}
		if answered[name] = true; code != 0 && code != kerr.GroupIDNotFound.Code {
			groups[name].err = kerr.ErrorForCode(code)
			return nil
		}
		return groups[name]
	})
	for _, name := range batch {
		if !answered[name] {
			groups[name].err = cmp.Or(err, errGroupOmitted)
		}
	}
}

// takeNotFound returns the groups that the next API has to describe.
func (groups sourceGroups) takeNotFound() sourceGroups {
	left := groups.where(func(_ string, g *sourceGroup) bool { return g.notFound })
	for _, g := range left {
		g.notFound = false
	}
	return left
}

// readMembers tries each type of group in turn, because an API reports a group of another type as not found.
func (groups sourceGroups) readMembers(ctx context.Context, from kmsg.Requestor) {
	groups.queues().describeShareGroups(ctx, from)
	groups.exceptQueues().describeClassic(ctx, from).describeConsumers(ctx, from).describeByState(ctx, from)
}

func (groups sourceGroups) describeClassic(ctx context.Context, from kmsg.Requestor) (notFound sourceGroups) {
	groups.ask(func(names []string, answer groupAnswer) error {
		resp, err := (&kmsg.DescribeGroupsRequest{Groups: names}).RequestWith(ctx, from)
		for _, d := range cmp.Or(resp, new(kmsg.DescribeGroupsResponse)).Groups {
			switch g := answer(d.Group, d.ErrorCode); {
			case g == nil:
			case d.ErrorCode != 0, d.State == "Dead":
				g.notFound = true
			default:
				if g.members = len(d.Members); d.ProtocolType != "consumer" {
					g.protocol = d.ProtocolType
				}
				for _, m := range d.Members {
					if topics, ok := coordinator.SubscribedTopics(m.ProtocolMetadata); ok && d.ProtocolType == "consumer" {
						g.subscribed = append(g.subscribed, topics...)
					}
				}
			}
		}
		return err
	})
	return groups.takeNotFound()
}

// describeConsumers reads groups of the consumer protocol (KIP-848). A source without that protocol has only classic groups.
func (groups sourceGroups) describeConsumers(ctx context.Context, from kmsg.Requestor) (notFound sourceGroups) {
	if len(groups) == 0 || lacksAPI(ctx, from, kmsg.ConsumerGroupDescribe) {
		return nil
	}
	groups.ask(func(names []string, answer groupAnswer) error {
		resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, from)
		for _, d := range cmp.Or(resp, new(kmsg.ConsumerGroupDescribeResponse)).Groups {
			if g := answer(d.Group, disabledAsNotFound(d.ErrorCode)); g != nil && d.ErrorCode != 0 {
				g.notFound = true
			} else if g != nil {
				g.setConsumers(d.Members)
			}
		}
		return err
	})
	return groups.takeNotFound()
}

// disabledAsNotFound translates the error of a source that has disabled a type of groups.
func disabledAsNotFound(code int16) int16 {
	if code == kerr.UnsupportedVersion.Code {
		return kerr.GroupIDNotFound.Code
	}
	return code
}

func (g *sourceGroup) setConsumers(members []kmsg.ConsumerGroupDescribeResponseGroupMember) {
	g.members = len(members)
	for _, m := range members {
		g.subscribed = append(g.subscribed, m.SubscribedTopics...)
		for _, assigned := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) { // for patterns
			g.subscribed = append(g.subscribed, assigned.Topic)
		}
	}
}

// lacksAPI reports whether the source is known not to have an API.
func lacksAPI(ctx context.Context, from kmsg.Requestor, key kmsg.Key) bool {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, from)
	return err == nil && resp.ErrorCode == 0 &&
		!slices.ContainsFunc(resp.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == key.Int16() })
}

// describeByState counts one member in each group of another type, such as a streams group (KIP-1071), unless it is listed as empty.
func (groups sourceGroups) describeByState(ctx context.Context, from kmsg.Requestor) {
	if len(groups) == 0 {
		return
	}
	listed, err := listGroups(ctx, from)
	for _, g := range groups {
		g.err = err
	}
	for _, l := range listed {
		if g := groups[l.Group]; g != nil {
			if g.err = nil; l.GroupState != "Empty" && l.GroupState != "Dead" {
				g.members, g.protocol = 1, l.ProtocolType
			}
		}
	}
}

// readOffsets reads the committed offsets. With stable, an offset that an open transaction may replace is reported as unstable instead,
// from Kafka 2.5 on.
func (groups sourceGroups) readOffsets(ctx context.Context, from kmsg.Requestor, stable bool) {
	groups.exceptQueues().ask(func(names []string, answer groupAnswer) error {
		req := &kmsg.OffsetFetchRequest{RequireStable: stable} // the transport splits it for brokers before Kafka 3.0
		for _, name := range names {
			req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
		}
		resp, err := req.RequestWith(ctx, from)
		for _, fetched := range cmp.Or(resp, new(kmsg.OffsetFetchResponse)).Groups {
			if g := answer(fetched.Group, fetched.ErrorCode); g != nil {
				g.setOffsets(fetched.Topics)
			}
		}
		return err
	})
}

func (g *sourceGroup) setOffsets(topics []kmsg.OffsetFetchResponseGroupTopic) {
	g.offsets = map[source.Partition]sourceOffset{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			switch partition := (source.Partition{Topic: t.Topic, ID: p.Partition}); {
			case p.ErrorCode == kerr.UnstableOffsetCommit.Code:
				g.unstable = append(g.unstable, partition)
			case p.ErrorCode != 0:
				g.err = fmt.Errorf("read its offset in %v: %w", partition, kerr.ErrorForCode(p.ErrorCode))
			case p.Offset >= 0 && p.Partition >= 0:
				g.offsets[partition] = sourceOffset{p.Offset, *cmp.Or(p.Metadata, new(""))}
			}
		}
	}
}

func groupError(name string, err error) error { return fmt.Errorf("group %.255q: %w", name, err) }
