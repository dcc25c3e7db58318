package thisnode

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Result is the judgement of a node.
type Result struct {
	Silence
	// Findings are the other problems. The caller sets their Member.
	Findings []problem.Problem
	// RenewCA is the next step for every certificate, if a CA has expired.
	RenewCA hint.Steps
}

// Silence is why the member of the node does not answer. In the zero value, the files of the node do not explain it.
type Silence struct {
	Why    string
	Advice hint.Alternatives
	// NeedsData means that no repair on this node lets the member serve with the data that it has. BeforeJoin comes before
	// it gives that data up.
	NeedsData  bool
	BeforeJoin hint.Steps
}

// Judge returns what the facts mean.
func Judge(f Facts) (r Result) {
	obstacles := slices.Concat(f.damage(), f.noSpace(), f.newAddress(), f.access(), f.version(), f.oldFlags(), f.sharedName())
	if f.isBlockedByDrift() {
		obstacles = append(obstacles, f.driftOfEtcd()...)
	}
	if f.lacksStorage() { // these are not the files that count
		obstacles = nil
	}
	switch {
	case f.isDown():
		r.Silence = f.explain(obstacles)
		obstacles = obstacles[min(1, len(obstacles)):]
	case f.State == Silent && !f.Holding.IsOwn(): // it waits for peers that will not come
		r.Silence = Silence{Why: f.Holding.Evidence, Advice: hint.Only(f.toJoin()...), NeedsData: true}
	case f.hasStartedMeanwhile():
		r.Silence = Silence{Why: "etcd has started during this check", Advice: hint.Only(checkAgain())}
	}
	if alternatives, isNeeded := f.toStorage(); isNeeded {
		r.Silence = Silence{Why: r.Why, Advice: alternatives}
	}
	r.Findings, r.RenewCA = f.expiry()
	r.Findings = slices.Concat(f.noVolume(), f.missingDisk(), f.hiddenDatabase(), f.copiedData(), f.earlyCertificates(), r.Findings,
		f.oldCA(), f.foreignCertificates(), f.unusablePeerCertificate(), f.unfinishedRenewal(), obstacles, f.peerConnections(), f.membership(), f.apiServer(), f.apiAccess(), f.littleSpace(), f.restart())
	r.Findings = append(r.Findings, f.cannotRestart(r.Findings)...)
	return r
}

func (f Facts) hasFailed() bool {
	return f.State == Silent && f.failure.text != "" && !f.failure.isPast
}

// isDown reports whether etcd has ended. A silent one may also hang, or wait for its peers.
func (f Facts) isDown() bool { return f.isStopped || f.hasFailed() || f.Data.Damage != "" }

// hasStartedMeanwhile reports whether etcd was stopped when it was asked, and has begun another run since. It may end again at once.
func (f Facts) hasStartedMeanwhile() bool {
	return f.State == Silent && f.failure.isPast && strings.Contains(f.Member.Error, etcd.ErrConnectionRefused.Error())
}

// explain returns why etcd has ended.
func (f Facts) explain(obstacles []problem.Problem) Silence {
	s := f.findCause(obstacles)
	if f.hasFailed() {
		s.Why = strings.TrimPrefix(s.Why+"; "+f.failure.String(), "; ")
	} else if f.lacksRoot {
		s.Advice = s.Advice.After(hint.Step{Why: "only root can read the messages and the data of etcd: run the command with sudo"})
	}
	if ending := f.describeEnding(); ending != "" {
		s.Why += "; " + ending
	}
	return s
}

// findCause prefers the files to the last message, whose cause may have been repaired since.
func (f Facts) findCause(obstacles []problem.Problem) Silence {
	const stopped = "etcd is stopped"
	cause, isKnown := causeOf(f.failure.text)
	isExplainedRemoval := f.hasFailed() && strings.Contains(f.failure.text, etcdlog.MemberRemoved) && f.Holding.IsOnlyRemoved()
	switch {
	case f.lacksStorage():
		return Silence{Why: stopped}
	case len(obstacles) > 0:
		return Silence{Why: obstacles[0].Evidence, Advice: obstacles[0].Advice}
	case f.wasEmptiedSince, f.Data.IsEmpty && !f.hasFailed():
		return Silence{Why: stopped + ", and has stored nothing in " + f.Node.DataDir, Advice: hint.Only(f.toJoin().If(distro.OthersHaveData)...), NeedsData: true}
	case !f.Holding.IsOwn() && !isExplainedRemoval:
		return Silence{Why: stopped + "; " + f.Holding.Evidence, Advice: hint.Only(f.toJoin()...), NeedsData: true}
	case f.hasFailed() && containsAny(f.failure.text, fullDisk().Messages) && len(f.disks) > 0: // without room, there would be an obstacle
		again := hint.Step{If: "it ends again", Why: "free more space, and check the disk's quota and inodes", Command: hint.ShellLine("df", "-i", f.fullest().path)}
		return Silence{Why: "the disk was full, and now has " + output.Bytes(f.fullest().free) + " free", Advice: hint.Only(again).After(f.start("")...)}
	case f.hasFailed() && isKnown:
		return f.endedBy(cause)
	case f.hasFailed():
		return Silence{Advice: hint.Only(f.start("when the cause is repaired, ")...).After(readMessages(f.Node))}
	}
	if repair := f.adviseOnEnding(); repair != nil {
		return Silence{Why: stopped, Advice: hint.Only(f.start("then ")...).After(repair...)}
	}
	if f.isAboutToStart() {
		wait := checkAgain()
		wait.Why = "wait a minute for the kubelet to start it, and check again"
		return Silence{Why: stopped + ", and this machine has just booted", Advice: hint.Only(wait)}
	}
	why := stopped
	if f.WasStopped {
		why += ` on purpose, by "node stop"`
	}
	return Silence{Why: why, Advice: hint.Only(f.start("on this node, ")...)}
}

// endedBy returns what follows from the cause of etcd's last message.
func (f Facts) endedBy(cause Cause) Silence {
	s := Silence{Why: cause.What, Advice: hint.Only(cause.nextOn(f)...)}
	switch {
	case cause.isAmong(divergedData()):
		s.NeedsData, s.BeforeJoin = true, hint.Steps{toCompare(cause.Next)}
	case cause.isAmong(lostData()...):
		s.NeedsData = true
	case cause.isAmong(failedJoin()...): // a rejoin corrects the settings, too
		s.NeedsData = f.Node.Operable()
	}
	return s
}

func (f failure) String() string {
	return fmt.Sprintf("etcd ended at %s UTC with: %s", f.time.UTC().Format(time.DateTime), f.text)
}

func find(s problem.Severity, code problem.Code, next, evidence string, args ...any) []problem.Problem {
	return []problem.Problem{problem.New(s, code, fmt.Sprintf(evidence, args...), next)}
}

// advise is find for a problem with steps.
func advise(s problem.Severity, code problem.Code, steps hint.Steps, evidence string, args ...any) []problem.Problem {
	return []problem.Problem{find(s, code, "", evidence, args...)[0].WithSteps(steps...)}
}

func (f Facts) damage() []problem.Problem {
	if f.Data.Damage == "" {
		return nil
	}
	return find(problem.Warning, problem.DataDamaged, f.Data.Repair, "its data directory is damaged: %s", f.Data.Damage)
}

// segmentBytes is the size of a file of the WAL. etcd ends if it cannot reserve the next one.
const segmentBytes = 64_000_000

func (f Facts) noSpace() []problem.Problem {
	if len(f.disks) == 0 || f.fullest().free >= segmentBytes {
		return f.noInodes()
	}
	return advise(problem.Critical, problem.DiskFull, fullDisk().nextOn(f), "the disk of %s is full: %s free, but the next WAL file needs %s",
		f.fullest().path, output.Bytes(f.fullest().free), output.Bytes(segmentBytes))
}

func (f Facts) littleSpace() []problem.Problem {
	need := f.InUseBytes + segmentBytes
	for _, d := range f.disks {
		if d.path == f.Node.DataDir && segmentBytes <= d.free && d.free < need {
			return advise(problem.Warning, problem.DiskNearlyFull, fullDisk().nextOn(f), "the disk of %s has %s free, but a defragmentation needs %s", d.path, output.Bytes(d.free), output.Bytes(need))
		}
	}
	return nil
}

func (f Facts) access() []problem.Problem {
	if len(f.denied) == 0 {
		return nil
	}
	return advise(problem.Warning, problem.FilesDenied, noAccess().nextOn(f), "etcd runs as %s, and cannot open files of another user: %s", f.Node.Etcd.User, strings.Join(f.denied, ", "))
}

func (f Facts) version() []problem.Problem {
	image := imageVersion(f.manifest)
	if !IsOlder(image, f.Data.Version) {
		return nil
	}
	return advise(problem.Warning, problem.DataIsNewer, newerData().nextOn(f), "its data needs etcd %s, but %s has the image of %s", f.Data.Version, f.Node.Etcd.Manifest(), image)
}

// oldFlags needs no message: after a change of the manifest, the kubelet can take minutes to try it.
func (f Facts) oldFlags() (all []problem.Problem) {
	image, gone := imageVersion(f.manifest), removedFlags()
	for _, name := range slices.Sorted(maps.Keys(gone)) {
		if image != "" && !IsOlder(image, gone[name].in) && f.Node.EtcdFlags.IsFlag(name) {
			all = append(all, advise(problem.Warning, problem.RemovedFlag, f.dropRemoved(name, gone[name]), "etcd %s does not start with --%s", image, name)...)
		}
	}
	return all
}

// IsOlder reports whether both minor versions are known, and a is before b.
func IsOlder(a, b string) bool {
	first, err := semver.NewVersion(a + ".0")
	second, otherErr := semver.NewVersion(b + ".0")
	return err == nil && otherErr == nil && first.LessThan(*second)
}

// restart reports an etcd that runs between two failures, or has just been repaired.
func (f Facts) restart() []problem.Problem {
	if !f.failure.isPast || f.Now.Sub(f.failure.time) > recently {
		return nil
	}
	next := hint.Steps{readMessages(f.Node)}.String()
	if cause, ok := causeOf(f.failure.text); ok {
		next = cause.Next
	}
	return find(problem.Info, problem.RecentFailure, "if it ends again: "+next, "before its last start, %s", f.failure)
}

func (f Facts) apiServer() (all []problem.Problem) {
	if f.isAPIAstray {
		all = find(problem.Critical, problem.APIServerAstray, "set --etcd-servers of the API server to "+f.Node.LocalURL,
			"the API server looks for etcd at %s, where nothing listens", shown(f.Node.APIFlags["etcd-servers"]))
	}
	if f.apiFault != "" {
		all = append(all, advise(problem.Critical, problem.WrongClientCertificate, f.replaceAPICertificate(), "the API server cannot log in to etcd: %s", f.apiFault)...)
	}
	return all
}

// toJoin returns the steps for a member that gives up its data.
func (f Facts) toJoin() hint.Steps { return f.Node.ToReplace("this node") }

// copiedData is critical, because it explains whatever else is wrong with the members.
func (f Facts) copiedData() []problem.Problem {
	if f.Holding.Owner == nil {
		return nil
	}
	stop := hint.Step{Where: hint.On(hint.ThisNode), Why: "stop etcd, which runs as that member", Command: f.Node.Advice.Stop}
	return advise(problem.Critical, problem.CopiedData, hint.Steps{stop, checkAgain()}, "%s", f.Holding.Evidence)
}

func checkAgain() hint.Step {
	return hint.Step{Where: hint.On(hint.ThisNode), Why: "check again", Command: "etcdkit health"}
}
