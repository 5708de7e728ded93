package route

import (
	"context"
	"encoding/json"

	"github.com/whippetmq/whippet/wire"
)

// Infrequent calls between nodes are encoded as JSON. The exported field names of their types are part of the format.

// JSONProcedure adapts a typed function to the router.
func JSONProcedure[In, Out any](serve func(context.Context, In) (Out, error)) Procedure {
	return func(ctx context.Context, body []byte) ([]byte, error) {
		var in In
		if json.Unmarshal(body, &in) != nil {
			return nil, wire.ErrInvalidCommand
		}
		out, err := serve(ctx, in)
		if err != nil {
			return nil, err
		}
		return json.Marshal(out)
	}
}

// CallLeaderJSON runs a procedure on the leader of a group.
func CallLeaderJSON[Out any](ctx context.Context, r *Router, g Group, code wire.Code, in any) (Out, error) {
	return callJSON[Out](in, func(body []byte) ([]byte, error) { return r.CallLeader(ctx, g, code, body) })
}

// CallNodeJSON runs a procedure on a node.
func CallNodeJSON[Out any](ctx context.Context, r *Router, node uint64, code wire.Code, in any) (Out, error) {
	return callJSON[Out](in, func(body []byte) ([]byte, error) { return r.CallNode(ctx, node, code, body) })
}

func callJSON[Out any](in any, send func(body []byte) ([]byte, error)) (out Out, err error) {
	data, err := json.Marshal(in)
	if err == nil {
		data, err = send(data)
	}
	if err == nil {
		err = json.Unmarshal(data, &out)
	}
	return out, err
}
