package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/node/admin/nodewatch"
)

// expiryNotice is how long before its expiry a certificate causes a warning. The alert WhippetCertificateExpiring has the same threshold.
const expiryNotice = 14 * 24 * time.Hour

// certificateRules say how the other side of a connection verifies this node's certificate.
type certificateRules struct {
	usage   x509.ExtKeyUsage
	purpose string                    // the usage in words
	roots   *reloader[*x509.CertPool] // nil = unknown, as those of clients are
	hosts   func() []string           // that clients are told to connect to; nil for the link between nodes
	// anyName means that clients can be configured to verify another name than the host, as those of Iggy's protocol can.
	anyName bool
	doubt   atomic.Pointer[renewalDoubt] // about the last renewal
}

func listenerRules(hosts func() []string) *certificateRules {
	return &certificateRules{usage: x509.ExtKeyUsageServerAuth, purpose: "server authentication", hosts: hosts}
}

// checkLeaf verifies what does not depend on the issuer, such as the validity period and the usage.
func (r *certificateRules) checkLeaf(cert *tls.Certificate) error {
	leaf, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil {
		return err
	}
	itself := x509.NewCertPool()
	itself.AddCert(leaf)
	if _, err := verifyChain([]*x509.Certificate{leaf}, itself, r.usage); err != nil {
		return fmt.Errorf("not valid for %s: %w", r.purpose, err)
	}
	return nil
}

// checkChain verifies the issuers that are known. Even if that fails, it returns when the certificate or an issuer expires.
func (r *certificateRules) checkChain(cert *tls.Certificate) (expiry time.Time, _ error) {
	leaf, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil {
		return expiry, err
	}
	if r.roots == nil {
		return checkBundle(leaf, cert)
	}
	chain, err := x509.ParseCertificates(slices.Concat(cert.Certificate...))
	if err != nil {
		return leaf.NotAfter, err
	}
	paths, err := verifyChain(chain, r.roots.current(), r.usage)
	if invalid := (x509.CertificateInvalidError{}); errors.As(err, &invalid) {
		return firstExpiry(leaf, invalid.Cert), err
	} else if err != nil {
		return leaf.NotAfter, err
	}
	for _, path := range paths {
		if end := firstExpiry(path...); end.After(expiry) {
			expiry = end
		}
	}
	return expiry, nil
}

func firstExpiry(certs ...*x509.Certificate) time.Time {
	return slices.MinFunc(certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// watchedCertificate is a certificate of this node that comes from files.
type watchedCertificate struct {
	files *reloader[*tls.Certificate]
	rules *certificateRules
}

// inspect reloads the files if they have changed, and verifies the certificate in use.
func (w watchedCertificate) inspect() nodewatch.Certificate {
	cert, reloadErr := w.files.refresh()
	expiry, err := w.rules.checkChain(cert)
	if leafErr := w.rules.checkLeaf(cert); leafErr != nil {
		err = leafErr
	}
	status := nodewatch.Certificate{Key: w.files.key, Expiry: expiry}
	name, date := "the certificate of "+status.Key, expiry.UTC().Format(time.RFC3339)
	switch left := time.Until(expiry); {
	case left < 0:
		status.Problem = fmt.Sprintf("%s has not been valid since %s: renew it, or its CA if that has expired", name, date)
	case errors.As(err, new(x509.UnknownAuthorityError)): // only a warning, since the peers may have other CA files
		status.Warning = fmt.Sprintf("%s is not signed by a CA in %s: peers with the same file reject it", name, w.rules.roots.key)
	case err != nil:
		status.Problem = fmt.Sprintf("%s is invalid (%v): replace it", name, err)
	case left < expiryNotice:
		status.Warning = fmt.Sprintf("%s is valid only until %s: renew it, or its CA if that expires first", name, date)
	}
	if doubt := w.rules.doubt.Load(); doubt != nil && doubt.cert == cert && time.Now().Before(doubt.until) {
		addClause(&status.Warning, "the new certificate of %s %s: check that clients can connect", status.Key, doubt.text)
	}
	if reloadErr != nil {
		addClause(&status.Problem, "the new certificate of %s is refused (%v): replace it before the node restarts", status.Key, reloadErr)
	}
	if roots := w.rules.roots; roots != nil {
		if _, err := roots.refresh(); err != nil {
			addClause(&status.Problem, "the new %s is refused (%v): add the CA of %s before the node restarts", roots.key, err, name)
		}
	}
	return status
}

func addClause(text *string, format string, args ...any) {
	if *text != "" {
		*text += "; "
	}
	*text += fmt.Sprintf(format, args...)
}

// certificateWatch verifies the node's certificates periodically, because established connections hide an invalid one. The start of the
// node calls add and check, and afterwards only the housekeeper calls check.
type certificateWatch struct {
	watched []watchedCertificate
	last    atomic.Pointer[[]nodewatch.Certificate]
}

// add watches a certificate, and keeps one that violates the rules from replacing it. That of the link between nodes comes first.
func (w *certificateWatch) add(files *reloader[*tls.Certificate], rules *certificateRules) {
	files.require(rules.checkLeaf)
	files.require(func(cert *tls.Certificate) error {
		_, err := rules.checkChain(cert)
		return err
	})
	added := watchedCertificate{files, rules}
	if rules.roots != nil {
		added.protectRoots()
	} else {
		files.checks = append(files.checks, rules.checkRenewal)
		for _, earlier := range w.watched {
			earlier.shareRoots(files)
		}
	}
	w.watched = append(w.watched, added)
}

// check inspects all certificates, and logs new problems and warnings.
func (w *certificateWatch) check(log *slog.Logger) {
	statuses := make([]nodewatch.Certificate, len(w.watched))
	copy(statuses, w.statuses())
	for i, old := range statuses {
		status := w.watched[i].inspect()
		if status.Problem != "" && old.Problem == "" { // its text may contain the current time
			log.Error("certificate check failed", "problem", status.Problem)
		}
		if status.Warning != "" && status.Warning != old.Warning {
			log.Warn("certificate needs attention", "warning", status.Warning)
		}
		statuses[i] = status
	}
	w.last.Store(&statuses)
}

// statuses returns the result of the last check without I/O. It is safe for concurrent use.
func (w *certificateWatch) statuses() []nodewatch.Certificate {
	if last := w.last.Load(); last != nil {
		return *last
	}
	return nil
}
