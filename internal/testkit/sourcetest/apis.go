package sourcetest

import "github.com/twmb/franz-go/pkg/kmsg"

// api is a request that the source serves. Its handler runs with Source.mu held.
type api struct {
	key        kmsg.Key
	maxVersion int16
	handle     func(s *Source, broker int32, req kmsg.Request) kmsg.Response
}

var apis = []api{
	{kmsg.Produce, 13, handler((*Source).produce)},
	{kmsg.Fetch, 17, handler((*Source).fetch)},
	{kmsg.ListOffsets, 9, handler((*Source).listOffsets)},
	{kmsg.Metadata, 12, handler((*Source).metadata)},
	{kmsg.OffsetFetch, 9, handler((*Source).offsetFetch)},
	{kmsg.FindCoordinator, 4, handler((*Source).findCoordinator)},
	{kmsg.DescribeGroups, 5, handler((*Source).describeGroups)},
	{kmsg.ListGroups, 5, handler((*Source).listGroups)},
	{kmsg.ApiVersions, 3, nil},
	{kmsg.InitProducerID, 4, handler((*Source).initProducerID)},
	{kmsg.OffsetForLeaderEpoch, 4, handler((*Source).offsetForLeaderEpoch)},
	{kmsg.DescribeACLs, 3, handler((*Source).describeACLs)},
	{kmsg.CreateACLs, 3, handler((*Source).createACLs)},
	{kmsg.DeleteACLs, 3, handler((*Source).deleteACLs)},
	{kmsg.DescribeConfigs, 4, handler((*Source).describeConfigs)},
	{kmsg.ShareGroupDescribe, 1, handler((*Source).describeShareGroups)},
	{kmsg.DescribeShareGroupOffsets, 1, handler((*Source).shareOffsets)},
}

func handler[Q kmsg.Request, R kmsg.Response](fill func(*Source, int32, Q, R)) func(*Source, int32, kmsg.Request) kmsg.Response {
	return func(s *Source, broker int32, req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind()
		fill(s, broker, req.(Q), resp.(R))
		return resp
	}
}

// dispatch returns nil for a request that the source does not serve.
func (s *Source) dispatch(broker int32, req kmsg.Request) kmsg.Response {
	if req.Key() == kmsg.ApiVersions.Int16() {
		return s.apiVersions()
	}
	for _, a := range apis {
		if a.key.Int16() == req.Key() && req.GetVersion() <= a.maxVersion {
			return a.handle(s, broker, req)
		}
	}
	return nil
}

func (s *Source) apiVersions() kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	for _, a := range apis {
		if s.release != nil {
			released, known := s.release.LookupMaxKeyVersion(a.key.Int16())
			if !known {
				continue
			}
			a.maxVersion = min(a.maxVersion, released)
		}
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: a.key.Int16(), MaxVersion: a.maxVersion})
	}
	return resp
}
