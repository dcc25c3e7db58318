package encryption

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/node/internal/apiserver"
)

const (
	// With these types, no answer has the data of a Secret.
	onlyMetadata     = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
	onlyMetadataList = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"

	pageSize = "500"
	attempts = 4
	// mostFailures ends a rewrite that fails for many Secrets, and so probably for all.
	mostFailures = 10
)

type secretName struct{ Namespace, Name string }

// listSecrets reads all pages at once, because the next one expires with a compaction.
func (a api) listSecrets(ctx context.Context) (all []secretName, err error) {
	for next := ""; ; {
		var page struct {
			Metadata struct{ Continue string }
			Items    []struct{ Metadata secretName }
		}
		request := apiserver.Request{Method: http.MethodGet, Path: "/api/v1/secrets?limit=" + pageSize + "&continue=" + url.QueryEscape(next), Accept: onlyMetadataList}
		if err := a.Do(ctx, a.own, request, apiserver.Into(&page)); err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			all = append(all, item.Metadata)
		}
		next = page.Metadata.Continue
		if next == "" {
			return all, nil
		}
	}
}

// rewriteSecrets sends each Secret an empty patch. The API server then stores it anew unless it has the current key, also
// if it is immutable. Unlike a replacement, that cannot undo the write of another client.
func (a api) rewriteSecrets(ctx context.Context, pause time.Duration) (done int, err error) {
	var all []secretName
	err = retry(ctx, pause, func() (err error) {
		all, err = a.listSecrets(ctx)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("list the Secrets: %w", err)
	}
	var failed []string
	for _, secret := range all {
		path := "/api/v1/namespaces/" + url.PathEscape(secret.Namespace) + "/secrets/" + url.PathEscape(secret.Name)
		err := retry(ctx, pause, func() error {
			return a.Do(ctx, a.own, apiserver.Request{Method: http.MethodPatch, Path: path, Accept: onlyMetadata, Body: struct{}{}}, nil)
		})
		switch status := apiserver.StatusOf(err); {
		case err == nil:
			done++
		case isNoSpace(err): // only the known text, because an admission webhook can quote the Secret
			return done, fmt.Errorf("rewrite the Secrets: %w", rpctypes.ErrNoSpace)
		case status == 0:
			return done, fmt.Errorf("rewrite the Secrets: %w", err)
		case status != http.StatusNotFound || a.exists(ctx, path): // a missing namespace has that status, too
			// The reason is left out, because an admission webhook can quote the Secret.
			failed = append(failed, fmt.Sprintf("%s (%d %s)", output.Printable(secret.Namespace+"/"+secret.Name), status, http.StatusText(status)))
		}
		if len(failed) == mostFailures {
			failed = append(failed, "and perhaps more")
			break
		}
	}
	if failed != nil {
		return done, hint.With(fmt.Errorf("the API server does not rewrite these Secrets: %s", strings.Join(failed, ", ")),
			"an admission webhook may deny it; this shows the reason:\n%skubectl -n NAMESPACE patch secret NAME --type merge -p '{}'", hint.Indent)
	}
	return done, nil
}

func (a api) exists(ctx context.Context, path string) bool {
	err := a.Do(ctx, a.own, apiserver.Request{Method: http.MethodGet, Path: path, Accept: onlyMetadata}, nil)
	return apiserver.StatusOf(err) != http.StatusNotFound
}

// retry repeats a request after a failure that may pass.
func retry(ctx context.Context, pause time.Duration, request func() error) error {
	for attempt := 1; ; attempt++ {
		err := request()
		status := apiserver.StatusOf(err)
		mayPass := status == 0 || status == http.StatusConflict || status == http.StatusGone || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
		if err == nil || !mayPass || attempt == attempts {
			return err
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
}
