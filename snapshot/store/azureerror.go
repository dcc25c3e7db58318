package store

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// azureError is a refusal by Azure. The client's own error has many lines, and quotes the signed request.
type azureError struct {
	status        int
	code, message string
}

func (e azureError) Error() string {
	text := cmp.Or(e.code, fmt.Sprintf("HTTP %d", e.status))
	if e.message != "" {
		text += ": " + e.message
	}
	return text
}

// asAzureError replaces an error of the client that describes a response.
func asAzureError(err error) error {
	resp, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		return err
	}
	if (resp.ErrorCode == "" && resp.StatusCode == http.StatusNotFound) || resp.StatusCode < http.StatusBadRequest {
		return fmt.Errorf("%w: HTTP %d, %s", ErrForeign, resp.StatusCode, kindOf(resp.RawResponse))
	}
	var document struct{ Message string }
	if body, err := runtime.Payload(resp.RawResponse); err == nil {
		_ = xml.Unmarshal(body, &document) // the response to HEAD has no body
	}
	message, _, _ := strings.Cut(document.Message, "\n") // the ID of the request and the time follow
	return azureError{resp.StatusCode, resp.ErrorCode, strings.TrimSuffix(strings.TrimSpace(message), ".")}
}

// explainResponse is the reason of a remote.
func (s *Azure) explainResponse(what string, req request, err error) error {
	resp, ok := errors.AsType[azureError](err)
	if !ok {
		return nil
	}
	say := func(sentinel error) error { return fmt.Errorf("%s: %w (%w)", what, sentinel, resp) }
	plain := fmt.Errorf("%s: %w", what, resp)
	switch resp.code {
	case "ContainerNotFound", "ContainerBeingDeleted":
		return hint.With(say(ErrNoBucket), "create container %q in the account at %s", s.location.Root, s.server())
	case "BlobNotFound":
		return say(ErrNotExist)
	case "BlobArchived", "BlobBeingRehydrated":
		return hint.With(say(ErrArchived), "rehydrate the blob first, for example with: az storage blob set-tier --tier Cool")
	case "ConditionNotMet":
		return say(ErrChanged)
	case "BlobImmutableDueToPolicy", "BlobImmutableDueToLegalHold", "LeaseIdMissing", "SnapshotsPresent":
		return say(ErrProtected)
	case "AuthenticationFailed", "InvalidAuthenticationInfo", "NoAuthenticationInformation":
		return hint.With(say(ErrDenied), "check %s and the name of the account; a token may have expired, or the clock of this machine may be wrong%s", s.source, s.otherAccountHint())
	case "KeyBasedAuthenticationNotPermitted":
		return hint.With(say(ErrDenied), "the account accepts only identities: unset %s", s.source)
	case "AuthorizationFailure", "AuthorizationSourceIPMismatch":
		return hint.With(say(ErrDenied), "check %s, and that the network rules of the account allow this machine%s", s.source, s.otherAccountHint())
	case "AccountIsDisabled":
		return hint.With(say(ErrDenied), "check the account and its subscription")
	case "AccountRequiresHttps", "AuthorizationProtocolMismatch":
		return hint.With(plain, "the account requires TLS: use --azure-endpoint https://%s", s.server())
	}
	switch {
	case resp.status == http.StatusUnauthorized, resp.status == http.StatusForbidden:
		return hint.With(say(ErrDenied), "on container %q, a SAS token needs the permission to %s, and an identity the role Storage Blob Data Contributor", s.location.Root, req.right)
	case resp.status == http.StatusRequestEntityTooLarge:
		return hint.With(plain, "choose a smaller --part-size")
	case isTransient(resp):
		return hint.With(plain, "the store kept failing for %s; check its status", output.Duration(s.opts.RetryFor))
	case resp.status == http.StatusBadRequest, resp.status == http.StatusNotFound:
		return hint.With(plain, "check the name of the account and --azure-endpoint")
	}
	return plain
}

// otherAccountHint returns a line for a store that may be in another account than the key or the token.
func (s *Azure) otherAccountHint() string {
	if s.opts.AzureEndpoint == "" || s.source == azureIdentity {
		return ""
	}
	return "\nall repositories of a command use this variable: to copy between two accounts, use an identity, or copy to a directory first"
}
