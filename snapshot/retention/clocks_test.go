package retention_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// The revisions give the true order of these backups, and the ages are what their clocks say. It is 12:30.
func TestAWrongClockDisplacesNoBackup(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]policyCase{
		"a period counts once": {
			retention.Policy{Daily: 3}, "60h#1 36h#2 36h32m#3 35h#4 12h#5 12h32m#6 11h#7", "60h#1 36h32m#3 35h#4 12h32m#6 11h#7",
		},
		"a clock that is days behind takes no period": {
			retention.Policy{Daily: 2}, "200h#1 100h#2 1h#3 50h#4", "100h#2 1h#3 50h#4",
		},
		"nor the place of the newest backup of a period": {
			retention.Policy{Daily: 2}, "30h#1 2h#2 29h#3 1h#4", "30h#1 29h#3 1h#4",
		},
		"a backup is as young as the one before it": {
			retention.Policy{Within: 24 * time.Hour}, "30h#1 240h#2 3h#3 218h#4 1h#5", "3h#3 218h#4 1h#5",
		},
		"a backup from next year makes no other one suspect": {
			retention.Policy{Daily: 2, Within: time.Minute}, "72h#1 -9000h#2 48h#3 24h#4 1h#5", "-9000h#2 24h#4 1h#5",
		},
	} {
		t.Run(name, tc.check)
	}
}

func TestAReasonNamesSuspectClocks(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 3, 15, 12, 30, 0, 0, time.UTC)
	all := repositorytest.Backups(t, now, "30h 2h 29h 1h")
	all[2].Ordered = all[1].CreatedAt // without revisions, only the word of its writer shows the clock
	got := retention.Policy{Daily: 2}.Split(all, now)[0].Reasons
	if want := "daily 2 of 2 (without suspect clocks)"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
