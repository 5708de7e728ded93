package mirror

import (
	"context"
	"io"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// responseQueue answers requests in order, and fails any other request.
type responseQueue []kmsg.Response

func (q *responseQueue) Request(_ context.Context, req kmsg.Request) (resp kmsg.Response, _ error) {
	if len(*q) == 0 || (*q)[0].Key() != req.Key() {
		return nil, io.EOF
	}
	resp, *q = (*q)[0], (*q)[1:]
	return resp, nil
}

func TestMembersOfEachTypeOfGroup(t *testing.T) {
	classic := func(code int16, state string, members int) kmsg.Response {
		return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{
			{Group: "not asked"}, {Group: "g", ErrorCode: code, State: state, Members: make([]kmsg.DescribeGroupsResponseGroupMember, members)},
		}}
	}
	consumer := func(code int16, members int) kmsg.Response {
		return &kmsg.ConsumerGroupDescribeResponse{Groups: []kmsg.ConsumerGroupDescribeResponseGroup{
			{Group: "g", ErrorCode: code, Members: make([]kmsg.ConsumerGroupDescribeResponseGroupMember, members)},
		}}
	}
	listed := func(name, state string) kmsg.Response {
		return &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: name, GroupState: state}}}
	}
	const unknown = -1
	missing, dead := kerr.GroupIDNotFound.Code, classic(0, "Dead", 0)
	modern := &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 69}}}
	for name, c := range map[string]struct {
		responses responseQueue
		want      int
	}{
		"classic":             {responseQueue{classic(0, "PreparingRebalance", 2)}, 2},
		"absent in Kafka 2.4": {responseQueue{dead, new(kmsg.ApiVersionsResponse)}, 0},
		"protocol disabled":   {responseQueue{dead, modern, consumer(kerr.UnsupportedVersion.Code, 0), listed("other", "Stable")}, 0},
		"consumer":            {responseQueue{classic(missing, "", 0), modern, consumer(0, 3)}, 3},
		"streams":             {responseQueue{dead, modern, consumer(missing, 0), listed("g", "Stable")}, 1},
		"empty streams":       {responseQueue{dead, modern, consumer(missing, 0), listed("g", "Empty")}, 0},
		"loading":             {responseQueue{classic(kerr.CoordinatorLoadInProgress.Code, "", 0)}, unknown},
		"omitted":             {responseQueue{new(kmsg.DescribeGroupsResponse)}, unknown},
		"no versions":         {responseQueue{dead}, unknown},
		"no list":             {responseQueue{dead, modern, consumer(missing, 0)}, unknown},
	} {
		g := new(sourceGroup)
		sourceGroups{"g": g}.readMembers(t.Context(), &c.responses)
		if (g.err != nil) != (c.want == unknown) || g.members != max(0, c.want) {
			t.Errorf("%s: %d members, %v; want %d", name, g.members, g.err, c.want)
		}
	}
}

func TestReadConsumerOffsets(t *testing.T) {
	response := func(values ...string) kmsg.Response {
		partitions := make([]kmsg.ListOffsetsResponseTopicPartition, len(values))
		for i, value := range values {
			partitions[i].Partition = int32(i)
			partitions[i].UnknownTags.Set(0x5747, []byte(value))
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: partitions}}}
	}
	const one = "\x01\x00\x00\x00" + "\x02" + "\x00\x00\x00\x00" + "\x01g" + "\x03\x00\x00\x00" + "\x01" + "\x09\x00\x00\x00\x00\x00\x00\x00"
	want := []store.ConsumerOffset{{Kind: wire.ConsumerGroup, Name: "g", Members: 3, Stored: true, Offset: 9}}
	partitions := []source.Partition{{Topic: "t"}, {Topic: "t", ID: 1}}
	for name, c := range map[string]struct {
		responses responseQueue
		found     int
	}{
		"deferred":        {responseQueue{response("", one), response(one)}, 2},
		"always deferred": {responseQueue{response("", one), response(""), response(one)}, 1},
		"truncated":       {responseQueue{response(one[:12], one)}, 1},
		"unknown kind":    {responseQueue{response(one[:4]+"\x09"+one[5:], one)}, 1},
	} {
		got, err := readConsumerOffsets(t.Context(), &c.responses, partitions)
		if len(got) != c.found || (err == nil) != (c.found == 2) || !reflect.DeepEqual(got[partitions[1]], want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestRoundTripsOfManyGroupsOverlap(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		groups, began := sourceGroups{}, time.Now()
		for i := range groupRequests * groupsPerRequest {
			groups[strconv.Itoa(i)] = new(sourceGroup)
		}
		groups.ask(func(names []string, answer groupAnswer) error {
			time.Sleep(time.Second)
			for _, name := range names {
				answer(name, 0).members++
			}
			return nil
		})
		wrong := groups.where(func(_ string, g *sourceGroup) bool { return g.err != nil || g.members != 1 })
		if took := time.Since(began); took != time.Second || len(wrong) > 0 {
			t.Errorf("%d groups are wrong after %v", len(wrong), took)
		}
	})
}
