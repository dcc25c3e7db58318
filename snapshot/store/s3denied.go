package store

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// MayLackPermission reports whether a request was denied, and S3 has not blamed the key, its token or the clock.
func MayLackPermission(err error) bool {
	switch minio.ToErrorResponse(cause(err)).Code {
	case "", minio.AccessDenied, "Forbidden":
		return errors.Is(err, ErrDenied)
	}
	return false
}

// kmsRights are the permissions for SSE-KMS. Even a job that only writes needs both, for an upload in parts.
const kmsRights = "kms:GenerateDataKey and kms:Decrypt"

// deniedHint names the permission that a request needs, and what else makes a store answer with the same status.
func (s *S3) deniedHint(req request, resp minio.ErrorResponse) string {
	if strings.Contains(resp.Message, " kms:") { // AWS names the action that it has denied
		return "the credentials need " + kmsRights + " on the KMS key that encrypts the objects, and the key's policy must allow them"
	}
	next := fmt.Sprintf("the credentials need %s on bucket %q", req.right, s.bucket) + s.encryptionHint(req) + s.signatureHints()
	if req.verb == statVerb && s.transport.isNginx.Load() { // the response to HEAD has no body that could blame the signature
		return s.withHostHint(next)
	}
	return next
}

// withHostHint adds a line about the Host header, which is signed, and which nginx replaces by default.
func (s *S3) withHostHint(next string) string {
	switch {
	case s.hasSucceeded.Load(), s3utils.IsAmazonEndpoint(*s.endpoint):
		return next
	case s.transport.isNginx.Load():
		return "nginx is in front of the store, and must pass the Host header unchanged: set \"proxy_set_header Host $http_host;\" there\nif that is set, " + next
	}
	return next + "\nif a proxy is in front of the store, it must pass the Host header unchanged"
}

// encryptionHint returns the lines for a request that can be denied for its encryption header, or for its KMS key.
func (s *S3) encryptionHint(req request) string {
	switch {
	case req.right == "s3:GetObject":
		return "\nif the bucket uses SSE-KMS, they also need kms:Decrypt on its key"
	case req.right != "s3:PutObject":
		return ""
	case s.opts.SSE == "":
		return "\nif the bucket uses SSE-KMS, they also need " + kmsRights + " on its key" +
			"\nif the bucket's policy requires an encryption header, add --s3-sse s3 or --s3-sse kms:KEYID"
	case strings.HasPrefix(s.opts.SSE, "kms:"):
		return "\nthe bucket's policy must allow the key in --s3-sse, and the credentials need " + kmsRights + " on it"
	}
	return "\nthe bucket's policy may require another encryption header than that of --s3-sse"
}

// signatureHints returns a line for each setting that can make a store refuse a valid key. Once the store has accepted a
// request, the addressing style is not the cause.
func (s *S3) signatureHints() (lines string) {
	if s.hasFixedToken {
		lines = "\nthe session token may have expired, or belong to another key: renew it, or remove AWS_SESSION_TOKEN (aws_session_token in a profile)"
	}
	usesHost := s.opts.Addressing == "dns" || (s.opts.Addressing != "path" && s3utils.IsVirtualHostSupported(*s.endpoint, s.bucket))
	switch {
	case s.hasSucceeded.Load(), s3utils.IsAmazonEndpoint(*s.endpoint): // AWS accepts both styles
	case usesHost:
		lines += "\nif the store expects the bucket in the path, use --s3-addressing path"
	case net.ParseIP(s.endpoint.Hostname()) == nil:
		lines += "\nif the store expects the bucket in the host name, use --s3-addressing dns"
	}
	return lines
}
