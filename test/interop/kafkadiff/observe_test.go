package kafkadiff

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// answer has the fields of a step's responses, by paths such as "Fetch.Topics[a].Partitions[0].HighWatermark".
type answer map[string]string

// uncompared are the fields whose values a server chooses freely. Epochs are tested by their effect: steps send current and stale ones.
var uncompared = strings.Fields(`Version UnknownTags ThrottleMillis ErrorMessage AcknowledgeErrorMessage
	Brokers NodeEndpoints ClusterID CurrentLeader Dir Size TotalBytes UsableBytes HeartbeatIntervalMillis
	LeaderEpoch ProducerEpoch MemberEpoch Epoch GroupEpoch AssignmentEpoch Generation`)

// identifying are the fields that name an element of a list, whose order has no meaning.
var identifying = strings.Fields("Topic TopicID Partition Name MemberID TransactionalID FirstOffset ProducerID")

func (s *session) observe(resp kmsg.Response) {
	path := kmsg.NameForKey(resp.Key())
	switch resp := resp.(type) {
	case *kmsg.DescribeACLsResponse, *kmsg.DeleteACLsResponse:
		s.observeACLs(path, resp)
		return
	case *kmsg.CreateTopicsResponse:
		for i, t := range resp.Topics {
			resp.Topics[i].Configs = slices.DeleteFunc(t.Configs, func(c kmsg.CreateTopicsResponseTopicConfig) bool {
				return !slices.Contains(configNames(), c.Name)
			})
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				dropLaterAborts(&t.Partitions[i])
			}
		}
	case *kmsg.ListGroupsResponse:
		resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group != s.group() })
	}
	s.flatten(path, reflect.ValueOf(resp))
}

// dropLaterAborts drops the aborted transactions that begin after the response's records. A server may list any number of them.
func dropLaterAborts(p *kmsg.FetchResponseTopicPartition) {
	batches := decodeBatches(p.RecordBatches)
	p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return len(batches) == 0 || a.FirstOffset > batches[len(batches)-1].FirstOffset
	})
}

func (s *session) flatten(path string, v reflect.Value) {
	name := path[strings.LastIndexByte(path, '.')+1:]
	switch {
	case slices.Contains(uncompared, name) && !strings.HasPrefix(path, "OffsetFetch."): // that one returns the client's own epoch
	case name == "UnknownTags":
	case v.Kind() == reflect.Pointer && !v.IsNil():
		s.flatten(path, v.Elem())
	case v.Kind() == reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 { // clients ignore the other fields
			s.flatten(path+".ErrorCode", code)
			return
		}
		for field, value := range v.Fields() {
			s.flatten(path+"."+field.Name, value)
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		seen := map[string]int{}
		for i := range v.Len() {
			key := cmp.Or(s.identify(v.Index(i)), fmt.Sprint(i))
			s.flatten(path+"["+key+strings.Repeat("'", seen[key])+"]", v.Index(i))
			seen[key]++
		}
	default:
		s.answer[path] = s.format(name, v)
	}
}

func (s *session) identify(element reflect.Value) string {
	for _, name := range identifying {
		if field := reflect.Indirect(element.FieldByName(name)); field.IsValid() && field.Interface() != "" {
			return s.format(name, field)
		}
	}
	return ""
}

// format returns a value in a form that is independent of the server and the session.
func (s *session) format(name string, v reflect.Value) string {
	if v.Kind() == reflect.Pointer {
		return "null"
	}
	switch name {
	case "ErrorCode", "AcknowledgeErrorCode", "ConfigErrorCode":
		return errorName(int16(v.Int()))
	case "TopicID", "MemberID", "ProducerID":
		if alias := s.aliases[v.Interface()]; alias != "" || v.IsZero() && name != "ProducerID" {
			return alias
		}
		return "other"
	case "Timestamp", "LogAppendTime", "LastTimestamp", "StartTimestamp":
		return s.formatTime(v.Int())
	case "RecordBatches":
		return s.formatBatches(v.Bytes())
	case "ProtocolMetadata":
		return s.formatSubscription(v.Bytes())
	case "MemberAssignment":
		return fmt.Sprint(len(assignedPartitions(v.Bytes())), " partitions")
	}
	if numbers, ok := v.Interface().([]int32); ok {
		return fmt.Sprint(slices.Sorted(slices.Values(numbers)))
	}
	return strings.ReplaceAll(fmt.Sprint(v), s.prefix, "")
}

func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

func (s *session) formatTime(millis int64) string {
	switch before := s.began.UnixMilli() - millis; {
	case millis <= 0:
		return fmt.Sprint(millis)
	case before <= 0:
		return "now"
	default:
		return fmt.Sprintf("-%dms", before)
	}
}
