//go:build unix

package restoreplan

import (
	"reflect"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/owner"
)

func TestParseOwner(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]*owner.IDs{
		"root":               {},
		"0:123456":           {GID: 123456},
		"123456:654321":      {UID: 123456, GID: 654321},
		"123456":             nil, // its group is unknown
		"no-such-user:0":     nil,
		"root:no-such-group": nil,
	} {
		if got, err := ParseOwner(text); !reflect.DeepEqual(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}
}
