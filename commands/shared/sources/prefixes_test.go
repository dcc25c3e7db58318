package sources_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

type crowded struct {
	keyspace.Source
	found []string
}

func (c crowded) Kubernetes(context.Context) (prefixes []string, incomplete string, err error) {
	return c.found, "keys are too deep", nil
}

func TestAnUnfinishedSearchDoesNotRuleOutKubernetes(t *testing.T) {
	t.Parallel()
	_, err := sources.FindPrefixes(t.Context(), nil, &sources.Keyspace{Source: crowded{}})
	if err == nil || errors.Is(err, sources.ErrNotKubernetes) || !strings.Contains(hint.Of(err), "--etcd-prefix") {
		t.Errorf("got %v, want an error that leaves the question open", err)
	}
}

func TestAnUnfinishedSearchWarns(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"/registry", "/tenants/one"} {
		var stderr strings.Builder
		a := &app.App{Env: &cli.Env{Err: &stderr}}
		found, err := sources.FindPrefixes(t.Context(), a, &sources.Keyspace{Source: crowded{found: []string{prefix}}})
		if len(found) != 1 || err != nil || !strings.Contains(stderr.String(), "may have more prefixes") {
			t.Errorf("%s: got %q, %v, %q", prefix, found, err, stderr.String())
		}
	}
}

func TestThePrefixOfThisNodeReplacesTheSearch(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	etcdtest.PutEach(t, client, 2, "k8s\x00pod", func(i int) string { return fmt.Sprintf("/%d/pods/a/b", i) })
	for named, want := range map[string][]string{"/1": {"/1"}, "/of-another-cluster": {"/0", "/1"}} {
		var stderr strings.Builder
		live := &keyspace.Cluster{Client: client, Likely: []string{named}}
		found, err := sources.FindPrefixes(t.Context(), &app.App{Env: &cli.Env{Err: &stderr}}, &sources.Keyspace{Source: live, Live: live})
		if err != nil || !slices.Equal(found, want) || strings.Contains(stderr.String(), "--etcd-prefix") != (len(want) == 1) {
			t.Errorf("%s: got %q, %v, %q; want %q", named, found, err, stderr.String(), want)
		}
	}
}
