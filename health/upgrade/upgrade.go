// Package upgrade judges whether a cluster is ready for the next minor version of etcd.
package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// maxBackupAge is the maximum age of the newest backup before an upgrade.
const maxBackupAge = 24 * time.Hour

// Targets returns the target versions that Judge supports.
func Targets() []string { return []string{"3.6", "3.7"} }

// requirements are the conditions for an upgrade by one minor version.
type requirements struct {
	from, patch string // the minor version before the upgrade, and its oldest safe patch
	why         string // the problem with older patches
}

// stepTo returns the requirements from etcd's upgrade guides.
func stepTo(to string) (requirements, bool) {
	step, ok := map[string]requirements{
		"3.6": {"3.5", "3.5.26", "after an upgrade from an older patch, removed members can come back and promoted members can lose their vote (etcd-io/etcd#19557, #20793)"},
		"3.7": {"3.6", "3.6.11", "an older patch may not work beside 3.7 during a rolling upgrade"},
	}[to]
	return step, ok
}

// Evidence is what Judge needs beyond the facts. In its zero value, neither the
// stored members nor the backups were checked.
type Evidence struct {
	Stored  *StoredMembers
	Backup  *BackupAge
	Skipped string // why the stored members were not checked
	V2      V2Keys
}

// V2Keys is whether the cluster has keys of the v2 API, with which etcd 3.6 refuses to start.
type V2Keys int

// The keys can be checked only while a member serves that API.
const (
	V2NotAsked V2Keys = iota
	V2Unknown
	V2Absent
	V2Present
)

// StoredMembers are the members in the database, read from a snapshot. etcd 3.6 uses them, while
// etcd 3.5 still uses the members in its older store.
type StoredMembers struct {
	Source  string
	Members []StoredMember
	Removed []uint64
}

// StoredMember is one member in a database.
type StoredMember struct {
	ID      uint64
	Name    string
	Learner bool
}

// BackupAge is the newest good backup.
type BackupAge struct {
	Where string
	Name  string // "" without a good backup
	Age   time.Duration
	Error string // why the newest backup is unknown
}

// Judge adds the reasons against an upgrade to the report, each with its next step. The
// target version must be one of Targets.
func Judge(report *verdict.Report, to string, evidence Evidence) error {
	step, ok := stepTo(to)
	if !ok {
		return fmt.Errorf("cannot judge an upgrade to %q; supported: %s", to, strings.Join(Targets(), ", "))
	}
	u := &judge{report: report, to: to, step: step}
	u.versions()
	u.members()
	u.stored(evidence)
	u.v2(evidence.V2)
	u.backup(evidence.Backup)
	problem.Sort(report.Problems)
	if u.blocked {
		report.Conclude()
	}

	ready := report.Verdict != verdict.Unhealthy && report.Verdict != verdict.Unknown
	report.Upgrade = &verdict.Upgrade{To: to, Ready: ready}
	if ready {
		return nil
	}
	if report.Verdict == verdict.Unknown {
		return fmt.Errorf("%w: cannot decide whether the cluster is ready for %s", verdict.ErrUnknown, to)
	}
	return fmt.Errorf("%w: not ready for %s", verdict.ErrUnhealthy, to)
}

type judge struct {
	report  *verdict.Report
	to      string
	step    requirements
	blocked bool
}

func (u *judge) block(code problem.Code, member, next, format string, args ...any) {
	u.blocked = true
	u.find(problem.Critical, code, member, next, format, args...)
}

func (u *judge) find(severity problem.Severity, code problem.Code, member, next, format string, args ...any) {
	found := problem.New(severity, code, fmt.Sprintf(format, args...), next)
	found.Member = member
	u.report.Problems = append(u.report.Problems, found)
}

// versions requires that every member runs a patch release from which the upgrade is safe.
func (u *judge) versions() {
	patch, target := semver.New(u.step.patch), semver.New(u.to+".0")
	for _, m := range u.report.Members {
		if !m.Listed {
			continue
		}
		if m.Status == nil {
			u.block(problem.UpgradeVersion, m.Label(), "start the member, then check again", "the member does not answer, so its version is unknown")
			continue
		}
		v, err := semver.NewVersion(m.Status.Version)
		if err != nil {
			u.block(problem.UpgradeVersion, m.Label(), "check the member:\n  etcdkit endpoint status --cluster", "the member reports the invalid version %q", m.Status.Version)
			continue
		}
		plain := semver.Version{Major: v.Major, Minor: v.Minor, Patch: v.Patch} // a pre-release of a patch is not that patch
		next := fmt.Sprintf("upgrade it to the newest patch of %s first, at least %s", u.step.from, u.step.patch)
		switch {
		case v.Major == target.Major && v.Minor == target.Minor:
			u.find(problem.Info, problem.UpgradeVersion, m.Label(), "upgrade the others", "already runs %s", v)
		case target.LessThan(plain):
			u.block(problem.UpgradeVersion, m.Label(), "choose a newer version to upgrade to", "it runs %s, which is newer", v)
		case v.Major != patch.Major || v.Minor != patch.Minor:
			u.block(problem.UpgradeVersion, m.Label(), next+": one minor version at a time", "it runs %s; an upgrade to %s must start from %s", v, u.to, u.step.from)
			continue // no upgrade to that version has begun, so none is incomplete
		case plain.LessThan(*patch) || v.PreRelease != "":
			u.block(problem.UpgradeVersion, m.Label(), next, "it runs %s: %s", v, u.step.why)
		}
		u.storage(m)
	}
}

// storage requires that the previous upgrade is complete. Since 3.6, the storage version shows
// this.
func (u *judge) storage(m cluster.Member) {
	if u.step.from == "3.5" || strings.HasPrefix(m.Status.StorageVersion, u.step.from+".") || strings.HasPrefix(m.Status.StorageVersion, u.to+".") {
		return
	}
	stored := m.Status.StorageVersion
	if stored == "" {
		stored = "not set"
	}
	u.block(problem.UpgradeChangeInProgress, m.Label(), "finish the upgrade to "+u.step.from+" on every member, wait a minute, then check again",
		"its storage version is %s, not %s: the last upgrade is not complete", stored, u.step.from)
}

// members requires that no promotion and no downgrade is in progress.
func (u *judge) members() {
	for _, m := range u.report.Members {
		if m.Listed && m.Learner {
			u.block(problem.UpgradeChangeInProgress, m.Label(), "give it a vote:"+hint.Command("etcdkit", "member", "promote", m.IDHex, "--wait")+"\nor remove it:"+hint.Command("etcdkit", "member", "remove", m.IDHex), "it is still a learner")
		}
		if m.Status != nil && m.Status.DowngradeTarget != "" {
			u.block(problem.UpgradeChangeInProgress, m.Label(), "cancel it:\n  etcdkit downgrade cancel", "a downgrade to %s is enabled", m.Status.DowngradeTarget)
		}
	}
}

// stored compares the member list with the members in the database, which etcd uses after the
// upgrade.
func (u *judge) stored(evidence Evidence) {
	s := evidence.Stored
	if s == nil {
		u.report.Gaps = append(u.report.Gaps, problem.Gap{Group: problem.GroupUpgrade, Reason: evidence.Skipped})
		return
	}
	listed := func(m StoredMember) bool {
		return slices.ContainsFunc(u.report.Members, func(l cluster.Member) bool { return l.Listed && l.ID == m.ID })
	}
	if !slices.ContainsFunc(s.Members, listed) {
		u.block(problem.UpgradeStoredMembers, "", "save a snapshot of this cluster:\n  etcdkit snapshot save now.db", "%s contains no member of this cluster", s.Source)
		return
	}
	var stored []uint64
	for _, m := range s.Members {
		stored = append(stored, m.ID)
		i := slices.IndexFunc(u.report.Members, func(l cluster.Member) bool { return l.Listed && l.ID == m.ID })
		switch {
		case i < 0:
			u.block(problem.UpgradeStoredMembers, m.Name, u.syncNext(), "%s contains member %s, which is not in the member list: it would come back after the upgrade to %s", s.Source, output.ID(m.ID), u.to)
		case m.Learner != u.report.Members[i].Learner:
			u.block(problem.UpgradeStoredMembers, u.report.Members[i].Label(), u.syncNext(), "%s contains the member with learner=%v, but the member list has learner=%v", s.Source, m.Learner, u.report.Members[i].Learner)
		case slices.Contains(s.Removed, m.ID):
			u.block(problem.UpgradeStoredMembers, u.report.Members[i].Label(), u.syncNext(), "%s contains the member both as a member and as removed", s.Source)
		}
	}
	for _, m := range u.report.Members {
		if m.Listed && !slices.Contains(stored, m.ID) {
			u.block(problem.UpgradeStoredMembers, m.Label(), u.syncNext(), "%s does not contain the member: it would be missing after the upgrade to %s", s.Source, u.to)
		}
	}
}

// v2 requires that no keys of the v2 API are left.
func (u *judge) v2(keys V2Keys) {
	switch keys {
	case V2Present:
		u.block(problem.UpgradeV2Keys, "", "move their clients to the v3 API, delete the keys, and restart the members without --enable-v2",
			"the cluster has keys of the v2 API: etcd 3.6 refuses to start with them")
	case V2Unknown:
		u.report.Gaps = append(u.report.Gaps, problem.Gap{
			Group:  problem.GroupUpgrade,
			Reason: "keys of the v2 API were not checked, because no member serves it; if the cluster ever did, run `etcdutl check v2store` of etcd 3.5 on a stopped member",
		})
	}
}

// syncNext returns the next step if the two stores have different members.
func (u *judge) syncNext() string {
	return fmt.Sprintf("upgrade every member to %s or newer, which synchronizes both stores when it starts; then save another snapshot and check again", u.step.patch)
}

// backup requires a recent good backup.
func (u *judge) backup(b *BackupAge) {
	if b == nil {
		u.report.Gaps = append(u.report.Gaps, problem.Gap{Group: problem.GroupUpgrade, Reason: "backups were not checked: pass a repository with --repository"})
		return
	}
	next := "save a backup:" + hint.Command("etcdkit", "snapshot", "save", b.Where)
	switch {
	case b.Error != "":
		u.block(problem.UpgradeBackup, "", "check the repository", "cannot find the newest backup in %s: %s", b.Where, b.Error)
	case b.Name == "":
		u.block(problem.UpgradeBackup, "", next, "there is no good backup in %s", b.Where)
	case b.Age > maxBackupAge:
		u.block(problem.UpgradeBackup, "", next, "the newest good backup in %s is %s old: %s", b.Where, output.Duration(b.Age), b.Name)
	}
}
