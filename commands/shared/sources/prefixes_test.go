package sources_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
)

type crowded struct {
	keyspace.Source
	found []string
}

func (c crowded) Kubernetes(context.Context) (prefixes []string, unjudged string, err error) {
	return c.found, "too many keys", nil
}

func TestAnUnfinishedSearchDoesNotRuleOutKubernetes(t *testing.T) {
	t.Parallel()
	_, err := sources.FindPrefixes(t.Context(), nil, &sources.Keyspace{Source: crowded{}})
	if err == nil || errors.Is(err, sources.ErrNotKubernetes) || !strings.Contains(hint.Of(err), "--etcd-prefix") ||
		!strings.Contains(hint.Of(err), "etcdkit secrets scan") {
		t.Errorf("got %v, want an error that leaves the question open", err)
	}
}

func TestAnUnfinishedSearchWarnsOnlyWithoutAUsualPrefix(t *testing.T) {
	t.Parallel()
	for prefix, warns := range map[string]bool{"/registry": false, "/tenants/one": true} {
		var stderr strings.Builder
		a := &app.App{Env: &cli.Env{Err: &stderr}}
		found, err := sources.FindPrefixes(t.Context(), a, &sources.Keyspace{Source: crowded{found: []string{prefix}}})
		if len(found) != 1 || err != nil || strings.Contains(stderr.String(), "may be missing") != warns {
			t.Errorf("%s: got %q, %v, %q", prefix, found, err, stderr.String())
		}
	}
}
