package v012

import "github.com/whippetmq/whippet/internal/command"

// DecodeGetRoute decodes the body of CodeGetPartitionRoute.
func DecodeGetRoute(body []byte) (command.GetRoute, error) {
	r := reader{rest: body}
	q := command.GetRoute{Stream: r.identifier(), Topic: r.identifier(), Partition: r.u32()}
	return q, r.err
}

// AppendRoute encodes the reply to CodeGetPartitionRoute.
func AppendRoute(dst []byte, r command.Route) []byte {
	dst = le.AppendUint64(le.AppendUint64(dst, r.Incarnation), r.MetadataPosition)
	return append(le.AppendUint32(le.AppendUint32(dst, r.View), r.Partitions), r.Replica)
}
