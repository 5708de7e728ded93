package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// ProbeHealth is [Client.ClusterInfo] with the health, for a cluster that may have lost its quorum and so completes no login. It needs no
// Connect: it sends the credentials with one request to each address, on new connections, and returns the first answer. That is one
// node's view. It does not work over HTTP.
func (c *Client) ProbeHealth(ctx context.Context) (*wire.ClusterInfo, error) {
	s := c.session
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	type answer struct {
		info *wire.ClusterInfo
		err  error
	}
	answers := make(chan answer, len(s.o.Addresses))
	for _, address := range s.o.Addresses {
		defer alongside(ctx, func(ctx context.Context) {
			info, err := s.probeHealth(ctx, address)
			answers <- answer{info, err}
		})()
	}
	var failures error
	for range s.o.Addresses {
		a := <-answers
		if a.err == nil {
			return a.info, nil
		}
		failures = errors.Join(failures, a.err)
	}
	return nil, fmt.Errorf("probe the cluster's health: %w", failures)
}

func (s *session) probeHealth(ctx context.Context, address string) (*wire.ClusterInfo, error) {
	s.mu.Lock()
	login := s.loginRequest(s.creds)
	s.mu.Unlock()
	body := login.Append((&wire.GetClusterInfo{Health: true}).Append(nil))
	got, err := s.askWithoutLogin(ctx, address, call{op: wire.OpNonReplicated, code: wire.CodeGetClusterInfo, meta: body})
	if err != nil {
		return nil, err
	}
	payload, err := got.reply.Payload(got.body)
	if err != nil {
		return nil, err
	}
	info := new(wire.ClusterInfo)
	return info, info.Decode(payload)
}
