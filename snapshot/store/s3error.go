package store

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// cause returns the S3 error response in err, or err itself.
func cause(err error) error {
	if resp, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return resp
	}
	return err
}

// isTransient reports whether a failure is transient, so that a retry may succeed.
func isTransient(err error) bool {
	if errors.Is(err, ErrForeign) {
		return !errors.Is(err, errRefusedInItsPlace)
	}
	if errors.Is(err, errRenewal) || errors.Is(err, errTokenBusy) {
		return true
	}
	if azure, ok := errors.AsType[azureError](err); ok {
		return isTransientStatus(azure.status)
	}
	resp, ok := errors.AsType[minio.ErrorResponse](err)
	if ok && resp.StatusCode != 0 && resp.StatusCode != http.StatusOK {
		return isTransientStatus(resp.StatusCode) || resp.Code == "RequestTimeout" || resp.Code == "SlowDown"
	}
	if ok { // an error inside a 200, as of a join of parts
		switch resp.Code {
		case "InternalError", "SlowDown", "RequestTimeout", "ServiceUnavailable", "Busy":
			return true
		}
		return false
	}
	if certificateHint(err, "") != "" {
		return false
	}
	if dns, isDNS := errors.AsType[*net.DNSError](err); isDNS && dns.IsNotFound {
		return false
	}
	if strings.Contains(err.Error(), plainAnswer) || speaksTLS(err) || errors.Is(err, ErrProxy) {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, errStalled) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, context.DeadlineExceeded)
}

func isTransientStatus(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// errRenewal means that credentials have expired, and that their source did not return new ones.
var errRenewal = errors.New("cannot renew the credentials")

// errTokenBusy means that the source of the first credentials has responded with a transient failure.
var errTokenBusy = errors.New("the token service is busy")

// plainAnswer is the error of Go's client if the server does not use TLS.
const plainAnswer = "server gave HTTP response to HTTPS client"

// errSpeaksTLS means that the server requires TLS and got a plain request.
var errSpeaksTLS = errors.New("the server requires TLS, but the request was sent without it")

// speaksTLS reports whether a server requires TLS: it says so, or it sends a TLS
// alert (content type 21, version 3; RFC 8446, 5.1).
func speaksTLS(err error) bool {
	return errors.Is(err, errSpeaksTLS) || strings.Contains(err.Error(), `malformed HTTP response "\x15\x03`)
}

// refusesChecksum reports whether err may mean that the store does not support
// the checksum. Stores differ here, so the caller tries the next checksum.
func refusesChecksum(err error) bool {
	resp, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return false
	}
	switch resp.Code {
	case "NotImplemented", "InvalidRequest", "InvalidArgument", "BadRequest", "InvalidDigest", "XAmzContentChecksumMismatch", "MalformedTrailerError":
		return true
	}
	return resp.StatusCode == http.StatusNotImplemented ||
		(resp.StatusCode == http.StatusBadRequest && strings.Contains(strings.ToLower(resp.Message), "checksum"))
}

// withoutLock reports whether the response means that the object has no lock, or
// that the store does not support locks.
func withoutLock(err error) bool {
	resp, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return false
	}
	switch resp.Code {
	case "NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", "NoSuchObjectLegalHold", "NoSuchObjectRetention",
		"InvalidRequest", "NotImplemented", "MethodNotAllowed":
		return true
	}
	return resp.StatusCode == http.StatusNotImplemented
}

// unreadable reports whether a response was neither an error of the store nor
// the expected document.
func unreadable(err error) bool {
	_, ok := errors.AsType[xml.UnmarshalError](err)
	return ok || errors.Is(err, errIgnoresLocks)
}

// certificateHint returns the hint for an invalid server certificate, "" for other
// errors.
func certificateHint(err error, otherName string) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "set --s3-ca-file to the CA that signed the store's certificate"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "the certificate is for another host name: " + otherName
	}
	if _, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return "renew the certificate, or check this machine's clock"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "set --s3-ca-file to the CA that signed the store's certificate"
	}
	return ""
}

// explainResponse is the reason of a remote.
func (s *S3) explainResponse(what string, req request, err error) error {
	resp, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok || resp.Code == "" {
		return nil
	}
	say := func(sentinel error) error { return fmt.Errorf("%s: %w (%w)", what, sentinel, resp) }
	switch resp.Code {
	case minio.NoSuchBucket:
		return hint.With(say(ErrNoBucket), "create bucket %q, or check --s3-endpoint and --s3-region", s.bucket)
	case minio.NoSuchKey, minio.NoSuchUpload, "NotFound":
		return say(ErrNotExist)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "AuthorizationHeaderMalformed", "InvalidToken", "InvalidSecurity", "XMinioInvalidIAMCredentials",
		"XAdminUserNotFound", "InvalidTokenId":
		next := "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (or the keys of --s3-profile), and --s3-region" + regionHint(resp) + s.signatureHints()
		if resp.Code == "SignatureDoesNotMatch" {
			next = s.withHostHint(next)
		}
		return hint.With(say(ErrDenied), "%s", next)
	case "ExpiredToken", "ExpiredTokenException":
		return hint.With(say(ErrDenied), "the session token has expired: get new credentials")
	case "RequestTimeTooSkewed", "RequestExpired":
		return hint.With(say(ErrDenied), "the clocks of this machine and the store differ: synchronize them")
	case "InvalidObjectState": // a 403, and of this object alone
		return hint.With(say(ErrArchived), "restore the object from the archive first, for example with: aws s3api restore-object")
	case "ObjectLockedByBucketPolicy", "RetentionPolicyNotMet", "ObjectUnderActiveHold": // of R2 and Google
		return say(ErrProtected)
	case "QuotaExceeded":
		return hint.With(fmt.Errorf("%s: %w", what, resp), "the store's quota is exhausted: raise it, or delete objects that you no longer need")
	case minio.AccessDenied, "AllAccessDisabled", "Forbidden":
		return hint.With(say(ErrDenied), "%s", s.deniedHint(req, resp))
	case "PermanentRedirect", "TemporaryRedirect", "MovedPermanently", "IllegalLocationConstraintException":
		return hint.With(fmt.Errorf("%s: %w", what, resp), "the bucket is in another region: set --s3-region%s", regionHint(resp))
	case "EntityTooLarge":
		return hint.With(fmt.Errorf("%s: %w", what, resp), "choose a smaller --part-size")
	}
	return s.explainStatus(what, req, resp)
}

// explainStatus explains responses without an S3 error code, such as a proxy's.
func (s *S3) explainStatus(what string, req request, resp minio.ErrorResponse) error {
	err := fmt.Errorf("%s: %w (HTTP %d)", what, resp, resp.StatusCode)
	switch resp.StatusCode {
	case http.StatusRequestEntityTooLarge:
		return hint.With(err, "a proxy in front of the store limits the size of requests: raise its limit, or choose a smaller --part-size")
	case http.StatusForbidden, http.StatusUnauthorized:
		return hint.With(fmt.Errorf("%s: %w (%w)", what, ErrDenied, resp), "%s", s.deniedHint(req, resp))
	case http.StatusNotFound:
		return fmt.Errorf("%s: %w (%w)", what, ErrNotExist, resp)
	case http.StatusInsufficientStorage:
		return hint.With(err, "the store is full: free space there, or save to another store")
	case http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return hint.With(err, "the bucket has moved: check --s3-endpoint and --s3-region")
	}
	if resp.StatusCode >= http.StatusInternalServerError && !isTransient(resp) {
		return hint.With(err, "the store rejected the request, and a retry would not help: check the store's log")
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return hint.With(err, "the store kept failing for %s; check its status", output.Duration(s.opts.RetryFor))
	}
	return err
}

// IsTransient reports whether a request that has failed may succeed later without any change of the settings.
func IsTransient(err error) bool {
	if azure, answered := errors.AsType[azureError](err); answered && isTransient(azure) {
		return true
	}
	resp, answered := errors.AsType[minio.ErrorResponse](err)
	return errors.Is(err, ErrUnreachable) || (answered && isTransient(resp))
}

func regionHint(resp minio.ErrorResponse) string {
	if resp.Region == "" {
		return ""
	}
	return " (the store says " + resp.Region + ")"
}

func (s *remote) explainNetwork(what string, err error) error {
	if errors.Is(err, ErrForeign) {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err
		}
		return hint.With(fmt.Errorf("%s: %w", what, err), "check %s and --s3-proxy: a proxy or load balancer responded instead of the store", s.endpointFlag)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // the URL repeats what is in what, and may be signed
	}
	wrapped := fmt.Errorf("%s: %w: %w", what, ErrUnreachable, err)
	if errors.Is(err, errRenewal) || errors.Is(err, errTokenBusy) {
		return hint.With(wrapped, "check the source of the credentials")
	}
	otherName, unknownHost := "use that name in "+s.endpointFlag, "check the host in "+s.endpointFlag
	if s.location.Scheme == s3Scheme {
		otherName += ", or try --s3-addressing path"
		unknownHost += "; if it begins with the bucket's name, try --s3-addressing path"
	} else {
		unknownHost += ", or the name of the account"
	}
	if next := certificateHint(err, otherName); next != "" {
		return hint.With(wrapped, "%s", next)
	}
	if errors.Is(err, ErrProxy) || errors.Is(err, errProxyFails) {
		return hint.With(wrapped, "check --s3-proxy, or HTTPS_PROXY and NO_PROXY in the environment: the proxy must allow connections to this host")
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "proxyconnect" {
		return hint.With(wrapped, "the proxy is unreachable: check --s3-proxy, or HTTPS_PROXY and NO_PROXY in the environment")
	}
	if redirect, ok := errors.AsType[tlsRedirectError](err); ok {
		bucketInHost := strings.TrimSuffix(redirect.from, s.endpoint.Host)
		return hint.With(wrapped, "the store requires TLS: use %s https://%s%s", s.endpointFlag, strings.TrimPrefix(redirect.to, bucketInHost), strings.TrimSuffix(s.endpoint.Path, "/"))
	}
	if speaksTLS(err) {
		return hint.With(wrapped, "the store requires TLS: use %s https://%s", s.endpointFlag, s.server())
	}
	if strings.Contains(err.Error(), plainAnswer) {
		return hint.With(wrapped, "the store uses plain HTTP: use %s http://%s", s.endpointFlag, s.server())
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return hint.With(wrapped, "%s", unknownHost)
	}
	_, network := errors.AsType[net.Error](err)
	if network || errors.Is(err, errStalled) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return hint.With(wrapped, "check %s and --s3-proxy, and the network connection to that host", s.endpointFlag)
	}
	return fmt.Errorf("%s: %w", what, err)
}
