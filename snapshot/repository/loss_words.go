package repository

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// lossError is the Loss that findLoss has found. It has a rollback, wipes, or both.
type lossError struct {
	rollback *timeline.Rollback
	wipes    timeline.Wipes

	cluster     string // the ID that it has now
	before      *State
	accept      []string // the values of --supersede that end it
	isElsewhere bool     // before belongs to another cluster ID
	isEncrypted bool     // the newest backup is
}

func (e *lossError) Error() string { return ErrLoss.Error() + ": " + e.evidence() }

func (*lossError) Unwrap() error { return ErrLoss }

func (e *lossError) Before() *State { return e.before }

func (e *lossError) IsRollback() bool { return e.rollback != nil }

// evidence describes each loss.
func (e *lossError) evidence() string {
	var parts []string
	if e.rollback != nil {
		format := "its revision has gone back to %d, but an earlier history reached revision %d (last backup: %s)"
		if e.rollback.Revision >= e.rollback.Earlier.Archived {
			format = "at revision %d, it lacked the writes of an earlier history, which reached revision %d (last backup: %s)"
		}
		parts = append(parts, fmt.Sprintf(format, e.rollback.Revision, e.rollback.Earlier.Archived, output.Time(e.rollback.Earlier.Base.Created)))
	}
	for _, each := range e.wipes {
		if e.rollback == nil || each.Lineage == "" {
			parts = append(parts, DescribeWipe(each))
		}
	}
	return strings.Join(parts, "; ")
}

// DescribeWipe says after which backup keys have vanished.
func DescribeWipe(e *timeline.Wipe) string {
	text := "most keys have vanished after backup " + ShortID(e.After)
	if e.IsInherited() {
		text += " of its earlier ID " + e.Cluster
	}
	text += ", and " + DescribeKeysLeft(e)
	if e.BeforeFall != nil {
		text += fmt.Sprintf("; their number began to fall after backup %s, which has %d", ShortID(e.Fuller), e.KeysOfFuller)
	}
	return text
}

// DescribeKeysLeft compares the keys of an emptied cluster with those that it had.
func DescribeKeysLeft(e *timeline.Wipe) string {
	now := output.Count(int(e.KeysNow), "key")
	if 2*e.KeysNow >= e.KeysBefore {
		return fmt.Sprintf("it has %s, but most of the %d earlier ones are not among them", now, e.KeysBefore)
	}
	return fmt.Sprintf("it has %s instead of %d", now, e.KeysBefore)
}

// namedWipe returns the first loss if it is a wipe, and nil if it is the rollback.
func (e *lossError) namedWipe() *timeline.Wipe {
	if len(e.wipes) == 0 {
		return nil
	}
	first := e.wipes[0]
	if e.rollback == nil {
		return first
	}
	end := e.rollback.Earlier.Latest
	hasOtherCause := first.Last != nil && (first.Lineage == "" || first.Last.History() != end.History())
	if hasOtherCause && first.Last.Order.Before(end.Order) {
		return first
	}
	return nil
}

// clusterNow returns the last cluster of the succession, or "" if no keys were lost.
func (e *lossError) clusterNow() string {
	if len(e.wipes) == 0 {
		return ""
	}
	return e.wipes[0].ClusterNow
}

// acceptedBy returns the values of --supersede that end the loss of a history.
func (e *lossError) acceptedBy(h *timeline.History) []string {
	var lineages, backups []string
	if e.rollback != nil {
		lineages = e.rollback.Lineages
	}
	for _, each := range e.wipes {
		if !h.EndsWith(each, lineages) {
			backups = append(backups, ShortID(each.After))
		}
	}
	return slices.Concat(lineages, backups)
}

// affects reports whether a backup is from after the loss. A rollback is only reported after all backups were read.
func (e *lossError) affects(b *Backup) bool {
	if e.rollback != nil && slices.ContainsFunc(e.rollback.Own.Latest.History().Backups, func(own *timeline.Backup) bool { return own.Name == b.Name }) {
		return true
	}
	switch first := e.namedWipe(); {
	case first == nil:
		return false
	case first.Last == nil:
		return b.Name > first.After
	default:
		return b.Order().After(first.Last.Order)
	}
}

// WarnOfLoss words a loss and its advice as a warning.
func WarnOfLoss(loss Loss, location string) string {
	return loss.Error() + "; " + loss.Advice(store.WithSlash(location))
}

func (e *lossError) Advice(location string) string {
	repo := withoutCluster(location)
	target := repo
	if strings.HasPrefix(repo, "@") {
		target = strings.TrimSuffix(repo, "/")
	}
	onPurpose := "if you deleted the keys, or restored or reinstalled the cluster on purpose, "
	isOfKubernetes := slices.ContainsFunc(e.wipes, func(each *timeline.Wipe) bool { return each.Last != nil && each.Last.Keys.Kubernetes })
	if isOfKubernetes { // their UIDs cannot be read
		onPurpose += "or have put encrypted objects back, "
	}
	ids := strings.Join(e.accept, ",")
	accept := onPurpose + "run this on a machine that saves it:" + // whose default endpoints may lead to another cluster
		hint.Command("etcdkit", "snapshot", "save", target, "--expect-cluster-id", e.cluster, "--supersede", ids)
	if e.isEncrypted && !strings.HasPrefix(repo, "@") { // that command would lack the key
		accept = onPurpose + "add this flag to one snapshot save:\n" + hint.Indent + "--supersede " + ids
	}
	if e.rollback == nil && !isOfKubernetes {
		accept += "\nif the cluster is only a queue, save it once with --queue to disable this alert"
	}
	return e.restoreAdvice(location) + "\n" + accept
}

func (e *lossError) restoreAdvice(location string) string {
	before, repo := e.before, withoutCluster(location)
	if before == nil {
		return "the repository has no good backup that is known to have this data; look for another copy"
	}
	if repo != location || e.isElsewhere {
		repo += before.Cluster + "/"
	}
	args := []string{"etcdkit", "snapshot", "restore", repo + ShortID(before.Name), "--dry-run"}
	if before.Revision > 0 {
		args = append(args, "--to-revision", fmt.Sprint(before.Revision))
	}
	text := fmt.Sprintf("backup %s (%s) has the data, and stays; if the loss was an accident, restore it:%s", ShortID(before.Name), output.Time(before.Created), hint.Command(args...))
	if before.Fuller != "" {
		text += fmt.Sprintf("\nif the deletion began before that, restore backup %s, which stays, too:%s",
			ShortID(before.Fuller), hint.Command("etcdkit", "snapshot", "restore", repo+ShortID(before.Fuller), "--dry-run"))
	}
	if before.MayBeContinued {
		text += "\n" + AdviseBeforeDeletion(repo)
	}
	return text
}

// withoutCluster returns the repository of a location that may be the directory of one cluster. Both end with a slash.
func withoutCluster(location string) string {
	parent, last := path.Split(strings.TrimSuffix(location, "/"))
	if parent != "" && isHex(last, memberDigits) {
		return parent
	}
	return location
}

// AdviseBeforeDeletion says how to restore the state just before a deletion from the change log at a location.
func AdviseBeforeDeletion(location string) string {
	return "to keep the archived writes up to a deletion, find it in the change log; this prints the command that restores the state before it:" +
		hint.Command("etcdkit", "db", "history", location, "", "--prefix", "--deleted")
}
