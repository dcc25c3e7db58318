package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
)

// pingTimeout bounds the ping of a monitoring service.
const pingTimeout = 10 * time.Second

// pingTarget resolves a ping URL, which is secret and must not appear in errors.
func pingTarget(env *cli.Env, reference string) (*url.URL, error) {
	if kind, rest, _ := strings.Cut(reference, ":"); (kind == "file" || kind == "env") && strings.Contains(rest, "://") {
		return nil, fmt.Errorf("a URL cannot follow %q: omit that prefix", kind+":")
	}
	target, err := config.Reference(reference, env)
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
func Ping(ctx context.Context, env *cli.Env, reference string, ok bool) error {
	u, err := pingTarget(env, reference)
	if err != nil {
		return err
	}
	if !ok {
		u = u.JoinPath("fail")
	}
	return deliver(ctx, u)
}

// ping reports the outcome of a job's run, if the job has a URL for it.
func (d Directory) ping(ctx context.Context, s settings, ok bool) (hasURL bool, err error) {
	if reference := s.values.First(jobfile.KeyFailURL); reference != "" && !ok {
		u, err := pingTarget(d.environmentOf(s), reference)
		if err != nil {
			return true, err
		}
		return true, deliver(ctx, u)
	}
	reference := s.values.First(jobfile.KeyPingURL)
	if reference == "" {
		return false, nil
	}
	return true, Ping(ctx, d.environmentOf(s), reference, ok)
}

// deliver calls a URL, and returns an error unless the service has accepted the call.
func deliver(ctx context.Context, u *url.URL) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pingTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), http.NoBody)
	if err != nil {
		return errors.New("invalid URL")
	}
	resp, err := http.DefaultClient.Do(req)
	if failed, isURL := errors.AsType[*url.Error](err); isURL {
		return failed.Err
	}
	if err != nil {
		return err
	}
	answer, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	err = resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the server answered %s", resp.Status)
	}
	if strings.TrimSpace(string(answer)) == "OK (not found)" { // healthchecks.io sends this with the status 200
		return errors.New("the service does not know this check; correct the URL")
	}
	return err
}
