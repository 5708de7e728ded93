package server

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/whippetmq/whippet/internal/gateway/http"
)

// serveHTTP takes the listener over.
func (s *Server) serveHTTP(ln net.Listener, release string) error {
	c := s.cfg
	tls, err := s.tlsOf("http.tls", c.HTTP.TLS)
	if err != nil {
		return err
	}
	if j := c.HTTP.JWT; j.EncodingSecret != "" && j.DecodingSecret != "" && j.EncodingSecret != j.DecodingSecret {
		s.log.Warn("http.jwt.encoding_secret and http.jwt.decoding_secret differ: this node will reject its own tokens")
	}
	s.http, err = http.Serve(ln, http.Config{
		HTTP: c.HTTP, Broker: s.broker, Admin: s.admin,
		Logger: s.log, Memory: s.memory, TLS: tls, NodeName: s.mesh.Name(s.self), Release: release,
		Roster: s.roster, Issuers: s.issuers, SchemaRegistry: c.SchemaRegistry,
		MaxConnections: maxConnections(c.Bus.MaxConnections), FirstRequestTimeout: c.Bus.HandshakeGrace,
	})
	if err == nil && s.logs != nil && s.logs.telemetry != nil {
		s.figures = s.logs.telemetry.Gather(s.http.Metrics())
	}
	return err
}

// HTTPAddr returns the address of the HTTP API, or nil if it is disabled.
func (s *Server) HTTPAddr() net.Addr {
	if s.ports.http == nil {
		return nil
	}
	return s.ports.http.Addr()
}

// closeGateways answers what was read and ends all connections.
func (s *Server) closeGateways(ctx context.Context) error {
	if s.figures != nil {
		s.figures()
	}
	var errs [3]error
	var others sync.WaitGroup
	if s.http != nil {
		others.Go(func() { errs[0] = s.http.Close(ctx) })
	}
	if s.kafka != nil {
		others.Go(func() { errs[1] = s.kafka.Close(ctx) })
	}
	if s.gateway != nil {
		errs[2] = s.gateway.Close(ctx)
	}
	others.Wait()
	s.ports.close() // what was never served, and the socket of QUIC, which its connections needed
	return errors.Join(errs[:]...)
}
