package aclprobe

import (
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Denials are the errors of Kafka's resource types.
var Denials = map[acl.ResourceType]*kerr.Error{
	acl.Topic: kerr.TopicAuthorizationFailed, acl.Group: kerr.GroupAuthorizationFailed,
	acl.Cluster: kerr.ClusterAuthorizationFailed, acl.TransactionalID: kerr.TransactionalIDAuthorizationFailed,
}

// Errors returns the distinct error codes of a response, at any depth, without 0.
func Errors(resp kmsg.Response) []int16 {
	var codes []int16
	visitFields(reflect.ValueOf(resp), func(name string, v reflect.Value) {
		if name == "ErrorCode" && v.Int() != 0 {
			codes = append(codes, int16(v.Int()))
		}
	})
	slices.Sort(codes)
	return slices.Compact(codes)
}

// IsDenial reports whether an error code is one of [Denials].
func IsDenial(code int16) bool {
	for _, denial := range Denials {
		if denial.Code == code {
			return true
		}
	}
	return false
}

// Operations returns the authorized operations that a response reports, at any depth.
func Operations(resp kmsg.Response) (masks []int32) {
	visitFields(reflect.ValueOf(resp), func(name string, v reflect.Value) {
		if strings.HasSuffix(name, "AuthorizedOperations") && v.Int() != math.MinInt32 {
			masks = append(masks, int32(v.Int()))
		}
	})
	return masks
}

func visitFields(v reflect.Value, visit func(name string, v reflect.Value)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			visit(v.Type().Field(i).Name, v.Field(i))
			visitFields(v.Field(i), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visitFields(v.Index(i), visit)
		}
	default:
	}
}

// Listed returns the sorted names in a response that lists topics, groups or transactional ids, or the topics of committed offsets.
func Listed(resp kmsg.Response) (names []string) {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for _, t := range resp.Topics {
			if t.Topic != nil {
				names = append(names, *t.Topic)
			}
		}
	case *kmsg.OffsetFetchResponse:
		for _, g := range resp.Groups {
			for _, t := range g.Topics {
				if slices.ContainsFunc(t.Partitions, func(p kmsg.OffsetFetchResponseGroupTopicPartition) bool { return p.Offset >= 0 }) {
					names = append(names, t.Topic)
				}
			}
		}
	case *kmsg.ListGroupsResponse:
		for _, g := range resp.Groups {
			names = append(names, g.Group)
		}
	case *kmsg.ListTransactionsResponse:
		for _, t := range resp.TransactionStates {
			names = append(names, t.TransactionalID)
		}
	}
	slices.Sort(names)
	return names
}
