package v012

import "github.com/whippetmq/whippet/internal/protocol/command"

// DecodeGetRoute decodes the body of CodeGetPartitionRoute.
func DecodeGetRoute(body []byte) (command.GetRoute, error) {
	r := newReader(body)
	q := command.GetRoute{Stream: r.identifier(), Topic: r.identifier(), Partition: r.U32()}
	return q, r.Err()
}

// AppendRoute encodes the reply to CodeGetPartitionRoute.
func AppendRoute(dst []byte, r command.Route) []byte {
	dst = le.AppendUint64(le.AppendUint64(dst, r.Incarnation), r.MetadataPosition)
	return append(le.AppendUint32(le.AppendUint32(dst, r.View), r.Partitions), r.Replica)
}
