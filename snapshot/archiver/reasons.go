package archiver

import (
	"fmt"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/internal/archiving"
)

// describe words the reason for a base.
func (s *state) describe(why archiving.Reason) string {
	switch {
	case why.Has(archiving.EndsLog):
		return "a new change log must start from a full backup"
	case why.Has(archiving.StrayBase | archiving.StrayBackup):
		return fmt.Sprintf("the change log does not lead to backup %s, which may have another history", s.Stray)
	case why.Has(archiving.Gap | archiving.NoBase):
		return "the last part of the change log has no base"
	}
	return map[archiving.Reason]string{
		archiving.Incomparable:    "the last change in the change log cannot be compared with the cluster",
		archiving.Postponed:       "the change log has continued without a base that it needed",
		archiving.Unlocked:        "the last base is not locked for as long as new changes",
		archiving.OtherRecipients: "the archive is not encrypted to all recipients of this run",
		archiving.WrongTimes:      "earlier times in the change log are wrong",
		archiving.WasCorrupt:      "the alarm CORRUPT was disarmed",
		archiving.DamagedLog:      "the change log after the last base may be damaged",
		archiving.OtherLineage:    "the latest backup is not proven to continue the change log",
		archiving.Unsigned:        "the last base is not signed with the key of this run",
		archiving.Overlap:         "two runs have archived the same revisions, and their segments cannot be compared",
		archiving.Backlog:         fmt.Sprintf("the change log is %s behind", output.Count(int(s.reached-s.archived()), "revision")),
		archiving.OldBase:         "the last base is older than " + output.Duration(s.BaseEvery),
		archiving.LargeLog:        "the change log since the last base is larger than that base",
		archiving.NewUsers:        "users or roles have changed",
	}[why]
}
