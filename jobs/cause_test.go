package jobs

import "testing"

func TestOnlyOtherWordsAreAnotherCause(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		first, second string
		isSame        bool
	}{
		{"the newest backup is 59 min old", "the newest backup is 3 h 5 min old", true},
		{"1 key is left of 900 (999.0 KiB)", "12 keys are left of 900 (1.2 MiB)", true},
		{"backup 20270104T205110Z-r5-abcdefab of 2027-01-04 20:51 UTC is damaged", "backup fedcbafe of 2027-01-05 09:00 UTC is damaged", true},
		{"m1: connection refused; m2: timed out", "m2: timed out; m1: connection refused", true},
		{"m1: connection refused", "m1: connection refused; m2: connection refused", false},
		{"the store answered 403 Forbidden", "the store answered 503 Service Unavailable", false},
		{"the cluster has lost its data", "write /var/backups/etcd/1.db: no space left on device", false},
	} {
		if got := (record{Error: tc.first}).causeID() == (record{Error: tc.second}).causeID(); got != tc.isSame {
			t.Errorf("%q and %q: same cause is %t, want %t", tc.first, tc.second, got, tc.isSame)
		}
	}
}
