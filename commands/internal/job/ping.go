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
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<16))
	err = resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("the server answered %s", resp.Status)
	}
	return err
}
