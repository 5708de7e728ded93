package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errCoordinatorMoved closes a connection.
var errCoordinatorMoved = errors.New("this node cannot serve the group's offsets")

// retriedAfterDisconnect wraps the start of OffsetFetch with the workaround disconnectOffsetFetch.
//
// A request for all offsets comes from an admin client, which passes the error to its application.
func retriedAfterDisconnect(start func(*conn, kmsg.Request) finisher) func(*conn, kmsg.Request) finisher {
	return func(c *conn, req kmsg.Request) finisher {
		finish := start(c, req)
		if !c.needs(disconnectOffsetFetch) || !namesPartitions(req.(*kmsg.OffsetFetchRequest)) {
			return finish
		}
		return func() (kmsg.Response, error) {
			resp, err := finish()
			if fetched, ok := resp.(*kmsg.OffsetFetchResponse); ok && lacksCoordinator(fetched) {
				return nil, errCoordinatorMoved
			}
			return resp, err
		}
	}
}

func namesPartitions(req *kmsg.OffsetFetchRequest) bool {
	return len(req.Topics) > 0 || len(req.Groups) == 1 && len(req.Groups[0].Topics) > 0
}

func lacksCoordinator(resp *kmsg.OffsetFetchResponse) bool {
	code := resp.ErrorCode
	if len(resp.Groups) > 0 {
		code = resp.Groups[0].ErrorCode
	}
	return code == codeNotCoordinator || code == codeCoordinatorNotAvailable
}
