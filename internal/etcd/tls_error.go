package etcd

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
)

// handshakeError is the explanation of a TLS error.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// IsTLSError reports whether a server has answered, but one side has rejected the handshake. gRPC hides that, so pass
// its errors through Diagnose first.
func IsTLSError(err error) bool {
	_, isExplained := errors.AsType[handshakeError](err)
	_, isInvalid := errors.AsType[*tls.CertificateVerificationError](err)
	return isExplained || isInvalid || IsTLSAlert(err)
}

// IsTLSAlert reports whether it is the server that has rejected a handshake.
func IsTLSAlert(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	return ok && operation.Op == "remote error" // crypto/tls does not export the type of an alert
}

// IsCertificateAlert reports whether the server has rejected the certificate of the caller. A server that has lost its own
// sends another alert.
func IsCertificateAlert(err error) bool {
	operation, ok := errors.AsType[*net.OpError](err)
	return ok && IsTLSAlert(err) && strings.Contains(operation.Err.Error(), "certificate")
}

// explainHandshake is explainTLS with a result that IsTLSError still recognizes.
func (c Config) explainHandshake(err error) error {
	if IsTLSError(err) {
		return handshakeError{c.explainTLS(err)}
	}
	return c.explainTLS(err)
}
