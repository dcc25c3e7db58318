package sources

import (
	"context"

	"github.com/etcdkit/etcdkit/commands/shared/app"
)

// HasV2Keys reports whether the live cluster has keys of the v2 API. That is known only if one of the endpoints serves this API.
func HasV2Keys(ctx context.Context, a *app.App, endpoints ...string) (has, isKnown bool) {
	for _, endpoint := range endpoints {
		var top struct {
			Action string
			Node   struct{ Nodes []struct{} }
		}
		if a.GetJSON(ctx, endpoint, "/v2/keys", &top) == nil && top.Action == "get" {
			return len(top.Node.Nodes) > 0, true
		}
	}
	return false, false
}
