package jobs

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/notify"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// urlKeys returns the settings of a job that are secret URLs.
func urlKeys() []string { return []string{jobfile.KeyPingURL, jobfile.KeyFailURL, jobfile.KeyChatURL} }

// SecretReader returns the secret for env:NAME or file:PATH, and any other value as it is.
type SecretReader func(reference string) (string, error)

// secretsOf reads secrets with the variables of a job.
func (d Directory) secretsOf(s jobSettings) SecretReader {
	return func(reference string) (string, error) {
		return d.Parser.ReadSecret(reference, scheduler.Environ(d.variablesOf(s)))
	}
}

// secretURL resolves a ping URL or a chat URL, which must not appear in errors.
func secretURL(read SecretReader, reference string) (*url.URL, error) {
	if kind, rest, _ := strings.Cut(reference, ":"); (kind == "file" || kind == "env") && strings.Contains(rest, "://") {
		return nil, fmt.Errorf("a URL cannot follow %q: omit that prefix", kind+":")
	}
	target, err := read(reference)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(strings.TrimSpace(target))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("invalid URL")
	}
	return u, nil
}

// Ping reports the outcome of a run to a ping URL. It works even after ctx is done.
func Ping(ctx context.Context, read SecretReader, reference string, ok bool) error {
	u, err := secretURL(read, reference)
	if err != nil {
		return err
	}
	if !ok {
		u = u.JoinPath("fail")
	}
	return notify.Ping(ctx, u)
}

// ping reports the outcome of a job's run, if the job has a URL for it.
func (d Directory) ping(ctx context.Context, s jobSettings, ok bool) (hasURL bool, err error) {
	if reference := s.values.First(jobfile.KeyFailURL); reference != "" && !ok {
		u, err := secretURL(d.secretsOf(s), reference)
		if err != nil {
			return true, err
		}
		return true, notify.Ping(ctx, u)
	}
	reference := s.values.First(jobfile.KeyPingURL)
	if reference == "" {
		return false, nil
	}
	return true, Ping(ctx, d.secretsOf(s), reference, ok)
}
