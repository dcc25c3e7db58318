package snapshot

import (
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// The clock of the writer can be a little ahead.
func TestAnAgeIsNeverShownAsNegative(t *testing.T) {
	t.Parallel()
	if _, rows := ageResult(&repository.Freshness{Newest: "backup", AgeSeconds: new(-21.0)}).Table(); rows[0][3] != "0 s" {
		t.Errorf("the age is %q, want 0 s", rows[0][3])
	}
}
