package source

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
)

// withAdvice adds the setting to check to the error of a first request.
func withAdvice(err error, mechanism string) error {
	var advice string
	_, wrongName := errors.AsType[x509.HostnameError](err)
	switch _, unknownCA := errors.AsType[x509.UnknownAuthorityError](err); {
	case wrongName:
		advice = "use a host name among the certificate's alternative names, or set tls.verify_hostname = false in the profile"
	case unknownCA:
		advice = "set tls.ca_file in the profile to the source's CA certificate"
	case errors.Is(err, kerr.SaslAuthenticationFailed) && mechanism == mechanismOAuth:
		advice = "check the token's issuer, audience and expiry, and sasl.scope and sasl.extensions in the profile"
	case errors.Is(err, kerr.SaslAuthenticationFailed) && mechanism == mechanismIAM:
		advice = "check the node's AWS credentials, and that their policy allows kafka-cluster:Connect"
	case mechanism == mechanismIAM && strings.Contains(err.Error(), "cannot determine the region"): // franz-go has no type for it
		advice = "set AWS_REGION in the node's environment"
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		advice = "check sasl.username and the password in the profile"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		advice = "check sasl.mechanism in the profile"
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, context.DeadlineExceeded):
		advice = "check that the address is a broker's Kafka listener, and that [tls] and [sasl] in the profile match it"
	default:
		return err
	}
	return fmt.Errorf("%w (%s)", err, advice)
}
