package sources_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
)

type crowded struct{ keyspace.Source }

func (crowded) Kubernetes(context.Context) (prefixes []string, unjudged string, err error) {
	return nil, "too many keys", nil
}

func TestAnUnfinishedSearchDoesNotRuleOutKubernetes(t *testing.T) {
	t.Parallel()
	_, err := sources.FindPrefixes(t.Context(), nil, &sources.Keyspace{Source: crowded{}})
	if err == nil || errors.Is(err, sources.ErrNotKubernetes) || !strings.Contains(hint.Of(err), "--etcd-prefix") {
		t.Errorf("got %v, want an error that leaves the question open", err)
	}
}
