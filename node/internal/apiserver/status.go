package apiserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

// maxAnswerBytes limits what is read of the answer to a failed request.
const maxAnswerBytes = 64 << 10

// statusError is the answer to a request that has failed.
type statusError struct {
	Code   int
	Reason string // can be ""
	// retryAfter is how long the client must wait before it repeats the request, or 0.
	retryAfter time.Duration
}

func (e *statusError) Error() string {
	status := fmt.Sprint(e.Code, " ", http.StatusText(e.Code))
	if e.Reason == "" {
		return status
	}
	return status + ": " + output.Printable(e.Reason)
}

// StatusOf returns the HTTP status of a failed request, or 0 if it has none.
func StatusOf(err error) int {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.Code
	}
	return 0
}

// ReasonOf returns the message of the answer to a failed request, or "". It can quote the object of the request.
func ReasonOf(err error) string {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.Reason
	}
	return ""
}

// RetryAfter returns the pause for which the answer to a failed request asks, or 0.
func RetryAfter(err error) time.Duration {
	if status, ok := errors.AsType[*statusError](err); ok {
		return status.retryAfter
	}
	return 0
}

// failureIn returns a *statusError, unless the response is a success.
func failureIn(response *http.Response) error {
	if response.StatusCode < http.StatusMultipleChoices {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))        // the code says enough
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16) // an API server never sends a date
	return &statusError{Code: response.StatusCode, Reason: reasonIn(text), retryAfter: time.Duration(seconds) * time.Second}
}

// reasonIn returns the message of a Status object, or the checks that /readyz lists as failed.
func reasonIn(answer []byte) string {
	var status struct{ Message string }
	if json.Unmarshal(answer, &status) == nil {
		return status.Message
	}
	var failed []string
	for _, found := range regexp.MustCompile(`(?m)^\[-\](\S+) failed`).FindAllSubmatch(answer, -1) {
		failed = append(failed, string(found[1]))
	}
	if failed == nil {
		return ""
	}
	return "it waits for " + strings.Join(failed, ", ")
}
