package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// A node does not know its clients' CAs. It therefore refuses a listener's renewal only for a defect that the files themselves show, and
// accepts any new issuer.

// doubtPeriod limits the warning about a renewal, which may have been intended.
const doubtPeriod = 24 * time.Hour

// renewalDoubt is a change that breaks connections only with some configurations of clients.
type renewalDoubt struct {
	cert  *tls.Certificate
	text  string
	until time.Time
}

// checkRenewal returns why clients that accept the current certificate would reject the next one. If they only may, it records a doubt.
func (r *certificateRules) checkRenewal(next, current *tls.Certificate) error {
	doubt, defect := r.compare(next, current)
	if defect != nil {
		if _, err := r.checkChain(current); err == nil && r.checkLeaf(current) == nil {
			return defect
		}
		doubt = fmt.Sprintf("has replaced an invalid one, but %v", defect)
	}
	if doubt != "" {
		r.doubt.Store(&renewalDoubt{next, doubt, time.Now().Add(doubtPeriod)})
	}
	return nil
}

func (r *certificateRules) compare(next, current *tls.Certificate) (doubt string, defect error) {
	leaf, leafErr := x509.ParseCertificate(next.Certificate[0])
	old, err := x509.ParseCertificate(current.Certificate[0])
	if err := errors.Join(leafErr, err); err != nil {
		return "", err
	}
	if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 && len(old.DNSNames)+len(old.IPAddresses) > 0 {
		return "", errors.New("it has no host in subjectAltName")
	}
	if issuer := bundledIssuer(leaf, current); issuer != nil && bundledIssuer(leaf, next) == nil {
		return "", fmt.Errorf("its file lacks the intermediate certificate %q", issuer.Subject)
	}
	if len(next.Certificate) < len(current.Certificate) {
		doubt = "has a shorter chain than the previous one"
	}
	for _, host := range r.hosts() {
		if leaf.VerifyHostname(host) == nil || old.VerifyHostname(host) != nil {
			continue
		}
		doubt = "lacks the advertised host " + host
		if !r.anyName || !coversNameOf(leaf, old) && !coversNameOf(old, leaf) {
			return "", errors.New("its subjectAltName " + doubt)
		}
	}
	return doubt, nil
}

// coversNameOf reports whether a certificate is valid for any host that another one names.
func coversNameOf(cert, other *x509.Certificate) bool {
	names := slices.Clone(other.DNSNames)
	for _, ip := range other.IPAddresses {
		names = append(names, ip.String())
	}
	return slices.ContainsFunc(names, func(name string) bool { return cert.VerifyHostname(name) == nil })
}

// bundledIssuer returns the intermediate certificate of a bundle that has signed a leaf, or nil. Of several, it returns the last to expire.
// Roots and further intermediates say nothing: clients have their own copies, and may ignore an expired cross-signature.
func bundledIssuer(leaf *x509.Certificate, bundle *tls.Certificate) (issuer *x509.Certificate) {
	for _, der := range bundle.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil || bytes.Equal(c.RawIssuer, c.RawSubject) || !bytes.Equal(leaf.RawIssuer, c.RawSubject) {
			continue
		}
		if leaf.CheckSignatureFrom(c) == nil && (issuer == nil || c.NotAfter.After(issuer.NotAfter)) {
			issuer = c
		}
	}
	return issuer
}

// checkBundle is checkChain without roots.
func checkBundle(leaf *x509.Certificate, bundle *tls.Certificate) (expiry time.Time, err error) {
	issuer := bundledIssuer(leaf, bundle)
	if issuer == nil {
		return leaf.NotAfter, nil
	}
	if time.Now().After(issuer.NotAfter) {
		err = fmt.Errorf("its intermediate certificate %q has expired", issuer.Subject)
	}
	return firstExpiry(leaf, issuer), err
}

// protectRoots refuses a CA file that verifies neither the certificate in use nor the one on disk. The latter lets both be replaced in
// either order. The check takes no lock of the certificate, whose own checks read the roots.
func (w watchedCertificate) protectRoots() {
	w.rules.roots.require(func(roots *x509.CertPool) error {
		err := verifyOwn(w.files.inUse(), roots, w.rules.usage)
		if err == nil {
			return nil
		}
		if next, loadErr := w.files.load(); loadErr == nil && verifyOwn(next, roots, w.rules.usage) == nil {
			return nil
		}
		return fmt.Errorf("it does not verify this node's certificate: %w", err)
	})
}

// shareRoots applies the CAs of the link between nodes to a listener with the same certificate file, so that both change their CA together.
func (w watchedCertificate) shareRoots(listener *reloader[*tls.Certificate]) {
	if roots := w.rules.roots; roots != nil && filepath.Clean(w.files.files[0]) == filepath.Clean(listener.files[0]) {
		listener.require(func(cert *tls.Certificate) error {
			if err := verifyOwn(cert, roots.current(), x509.ExtKeyUsageAny); err != nil {
				return fmt.Errorf("%s does not verify it: %w", roots.key, err)
			}
			return nil
		})
	}
}

func verifyOwn(cert *tls.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	chain, err := x509.ParseCertificates(bytes.Join(cert.Certificate, nil))
	if err == nil {
		_, err = verifyChain(chain, roots, usage)
	}
	return err
}
