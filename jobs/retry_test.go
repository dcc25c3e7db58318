package jobs

import (
	"testing"
	"time"
)

func TestRetriesEndBeforeTheNextRunOfAnUnevenSchedule(t *testing.T) {
	t.Parallel()
	s := jobSettings{schedule: "0,6 3 * * *", retryFor: 10 * time.Minute, timeLimit: 2 * time.Hour}
	if got := s.retryWindow(); got != 3*time.Minute {
		t.Errorf("got %s, want half of the shortest gap", got)
	}
}
