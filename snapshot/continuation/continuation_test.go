package continuation

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
)

func FuzzDecode(f *testing.F) {
	const own, other = `{"clusterID":"0000000000000001","since":"2026-01-01T00:00:00Z"}`, `{"clusterID":"0000000000000002","since":"2026-01-01T00:00:00Z"}`
	for _, seed := range []string{"", "null", "[{}]", "[" + own + "]", "[" + other + "," + other + "]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		claims, _ := decode(1, value)
		seen := map[string]bool{output.ID(1): true}
		for _, c := range claims {
			if seen[c.ClusterID] || c.Since.IsZero() {
				t.Errorf("accepted %+v", claims)
			}
			seen[c.ClusterID] = true
		}
	})
}
