// Package notify tells a monitoring service or a chat how a run has ended. Their URLs are secrets, so no error has one.
package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

const (
	patience   = 30 * time.Second // for all tries of a call
	tryTimeout = 10 * time.Second
	// The pause between two tries doubles from the first to the longest.
	firstPause   = time.Second
	longestPause = 8 * time.Second
)

// Ping calls the URL of a monitoring service, and returns an error unless the service has accepted the call.
func Ping(ctx context.Context, u *url.URL) error {
	answer, err := call{client: http.DefaultClient, method: http.MethodGet, url: u}.deliver(ctx)
	if err == nil && strings.TrimSpace(answer) == "OK (not found)" { // healthchecks.io sends this with the status 200
		return errors.New("the service does not know this check; correct the URL")
	}
	return err
}

// call is a request that can be repeated.
type call struct {
	client *http.Client
	method string
	url    *url.URL
	json   []byte // the body, or nil
}

// transientError is a failure that another try may not have.
type transientError struct {
	error
	retryAfter time.Duration // as the server asks; 0 if it does not
}

// deliver repeats a call after transient failures, and returns the answer. After ctx is done, it still tries once.
func (c call) deliver(ctx context.Context) (answer string, err error) {
	deadline := time.Now().Add(patience)
	limited, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		answer, err = c.try(limited)
		failure, isTransient := errors.AsType[transientError](err)
		wait := max(pause, failure.retryAfter)
		if !isTransient || ctx.Err() != nil || wait >= time.Until(deadline) {
			return answer, err
		}
		_ = sleep.For(ctx, wait) // a signal makes the next try the last one
	}
}

func (c call) try(ctx context.Context) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, c.method, c.url.String(), bytes.NewReader(c.json))
	if err != nil || c.url.Host == "" {
		return "", errors.New("invalid URL")
	}
	if c.json != nil {
		req.Header.Set("Content-Type", "application/json; charset=UTF-8")
	}
	resp, err := c.client.Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); isUntrusted {
		return "", err
	}
	if err != nil {
		return "", transientError{error: err}
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		return "", refusal(resp)
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16)) // the status has said that the call has arrived
	return string(body), nil
}

// refusedError is an answer that another try will not change.
type refusedError struct{ error }

// refusal returns the error for an answer. It quotes no body, because that can repeat the URL.
func refusal(resp *http.Response) error {
	err := fmt.Errorf("the server answered %s", resp.Status)
	if resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode < http.StatusInternalServerError {
		return refusedError{err}
	}
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16) // a date counts as no wish
	return transientError{error: err, retryAfter: time.Duration(seconds) * time.Second}
}
