package examination

import (
	"testing"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
)

func TestAComparisonDuringAnElectionIsListedAsNotChecked(t *testing.T) {
	t.Parallel()
	pending := &pendingComparison{done: make(chan struct{}), result: comparison{latest: diagnosis.Backup{Revision: 900}, hasNoLeader: true}}
	close(pending.done)
	e := &evidence{}
	e.known.HasQuorum, e.known.Member.Status = true, &health.Status{LeaderID: 1, Revision: 5}
	e.finishEarly(t.Context(), &earlyEvidence{backup: pending})
	if len(e.gaps) != 1 || e.gaps[0].Check != health.KindHistory {
		t.Errorf("the gaps are %v", e.gaps)
	}
}
