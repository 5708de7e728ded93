package principal

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// Rejection is why a client certificate is not accepted.
type Rejection struct {
	Subject string // empty if the client sent no certificate
	Reason  string
}

// ErrNoCertificate rejects a client that sent no certificate. Clients are told the trusted CAs, and most withhold a certificate of another.
var ErrNoCertificate = &Rejection{Reason: "missing or untrusted client certificate: the client sent none from a CA in client_ca_file"}

// Error names the reason and the subject.
func (r *Rejection) Error() string {
	if r.Subject == "" {
		return r.Reason
	}
	return fmt.Sprintf("%s (subject %.1000s)", r.Reason, r.Subject)
}

// Verify checks that a client's chain, which begins with its own certificate, leads to one of the roots. The error is a [*Rejection].
func Verify(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) error {
	if len(chain) == 0 {
		return ErrNoCertificate
	}
	leaf, intermediates := chain[0], x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	subject, err := Subject(leaf.RawSubject)
	if err != nil {
		return &Rejection{Reason: "invalid client certificate: " + err.Error()}
	}
	_, err = leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	switch {
	case err == nil:
		return nil
	case now.After(leaf.NotAfter):
		return &Rejection{subject, "client certificate expired at " + leaf.NotAfter.UTC().Format(time.RFC3339)}
	case now.Before(leaf.NotBefore):
		return &Rejection{subject, "client certificate is not valid before " + leaf.NotBefore.UTC().Format(time.RFC3339)}
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return &Rejection{subject, "untrusted client certificate: " + err.Error()}
	}
	return &Rejection{subject, "invalid client certificate: " + err.Error()}
}

// UserOf returns the user name of a verified certificate. The error is a [*Rejection].
func (rs *Rules) UserOf(cert *x509.Certificate) (string, error) {
	subject, err := Subject(cert.RawSubject)
	if err != nil {
		return "", &Rejection{Reason: "invalid client certificate: " + err.Error()}
	}
	name, matched := rs.Map(subject)
	if !matched {
		return "", &Rejection{subject, "unmapped client certificate: no rule of principal_rules matches"}
	}
	return name, nil
}
