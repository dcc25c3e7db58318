package archiver

import (
	"fmt"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
)

// describe words the reason for a base.
func (s *state) describe(why plan.Reason) string {
	switch {
	case why.Has(plan.EndsLog):
		return "a new change log must start from a full backup"
	case why.Has(plan.StrayBase | plan.StrayBackup):
		return fmt.Sprintf("the change log does not lead to backup %s, which may have another history", s.Stray)
	case why.Has(plan.Gap | plan.NoBase):
		return "the last part of the change log has no base"
	}
	return map[plan.Reason]string{
		plan.Incomparable:    "the last change in the change log cannot be compared with the cluster",
		plan.Postponed:       "the change log has continued without a base that it needed",
		plan.Unlocked:        "the last base is not locked for as long as new changes",
		plan.OtherRecipients: "the archive is not encrypted for all public keys of this run",
		plan.WrongTimes:      "earlier times in the change log are wrong",
		plan.WasCorrupt:      "the alarm CORRUPT was disarmed",
		plan.DamagedLog:      "the change log after the last base may be damaged",
		plan.OtherLineage:    "the latest backup is not proven to continue the change log",
		plan.Unsigned:        "the last base is not signed with the key of this run",
		plan.Overlap:         "two runs have archived the same revisions, and their segments cannot be compared",
		plan.Backlog:         fmt.Sprintf("the change log is %s behind", output.Count(int(s.reached-s.archived()), "revision")),
		plan.OldBase:         "the last base is older than " + output.Duration(s.BaseEvery),
		plan.LargeLog:        "the change log since the last base is larger than that base",
		plan.NewUsers:        "users or roles have changed",
	}[why]
}
