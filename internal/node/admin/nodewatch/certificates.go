package nodewatch

import (
	"time"
)

// Certificate is the state of a TLS certificate that this node presents.
type Certificate struct {
	Key    string    // in the configuration
	Expiry time.Time // of the certificate or of a known issuer, whichever is earlier
	// A Problem makes the cluster unhealthy, and a Warning does not. Either may be empty.
	Problem, Warning string
}

// Certificates returns the certificates that this node has loaded from files. The caller must not modify the result.
func (s *Service) Certificates() []Certificate {
	if s.cfg.Certificates == nil {
		return nil
	}
	return s.cfg.Certificates()
}
