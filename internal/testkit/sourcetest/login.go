package sourcetest

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OfferLogin replaces the interceptor with one that serves a SASL mechanism of one round trip. verify gets the client's message, and
// returns the reply and the session's lifetime, of which 0 is unlimited. Clients that do not try to log in are still served.
func (s *Source) OfferLogin(mechanism string, verify func(message []byte) ([]byte, time.Duration, error)) {
	s.Intercept(func(req kmsg.Request) kmsg.Response {
		switch req := req.(type) {
		case *kmsg.ApiVersionsRequest:
			s.mu.Lock()
			defer s.mu.Unlock()
			resp := s.apiVersions().(*kmsg.ApiVersionsResponse)
			for _, key := range []kmsg.Key{kmsg.SASLHandshake, kmsg.SASLAuthenticate} {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: 1})
			}
			return resp
		case *kmsg.SASLHandshakeRequest:
			resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: []string{mechanism}}
			if req.Mechanism != mechanism {
				resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
			}
			return resp
		case *kmsg.SASLAuthenticateRequest:
			reply, lifetime, err := verify(req.SASLAuthBytes)
			if err != nil {
				return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code, ErrorMessage: new(err.Error())}
			}
			return &kmsg.SASLAuthenticateResponse{SASLAuthBytes: reply, SessionLifetimeMillis: lifetime.Milliseconds()}
		}
		return nil
	})
}
