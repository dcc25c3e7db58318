package examine

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/examine/lookback"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// A check finds problems in the evidence. It reads nothing else, and changes nothing.
type check struct {
	role role
	find func(*evidence) []problem.Problem
}

// A role says whether a check also runs for a caller that waits for the verdict, or decides about an upgrade.
type role int

const (
	advises role = iota // it does not, so that a new check cannot hold up a script
	blocks
)

// checks returns all checks. Problems of one severity keep this order, so causes come before their effects.
func checks() []check {
	return []check{
		{advises, closedPeerPorts},
		{advises, resetDataDir},
		{blocks, nodeFaults},
		{blocks, answersElsewhere},
		{blocks, upgradeObstacles},
		{blocks, throttling},
		{advises, nodeDrift},
		{advises, droppedEdits},
		{advises, lostPackets},
		{advises, liveKeysFillQuota},
		{blocks, memberProblems},
		{advises, nodesYetToJoin}, // after the members, because an old cluster that still runs comes first
		{advises, wasteFillsQuota},
		{advises, lockedOut},
		{advises, differentKeys},
		{advises, lostData}, // after the members, whose problems may lead to one that still has the data
		{blocks, memoryLimit},
		{advises, pastTrouble},
		{blocks, riskySettings},
		{advises, failedBackups},
	}
}

// find runs the checks.
func find(e *evidence) []problem.Problem {
	problems := []problem.Problem{}
	for _, c := range checks() {
		if c.role == blocks || !e.IsDeciding {
			problems = append(problems, c.find(e)...)
		}
	}
	return problems
}

func nodeFaults(e *evidence) []problem.Problem {
	problems := e.ofOwnMember(slices.Concat(e.diagnosis.Findings, leftUndone(e)))
	for i, p := range problems {
		if preventsRestart := p.Code == problem.WrongPeerCertificate || p.Code == problem.OldCA; preventsRestart && e.UpgradeTo != "" {
			problems[i].Severity = problem.Critical // an upgrade restarts each member
		}
	}
	return problems
}

// answersElsewhere reports another node that runs as the member of this one. The members then look healthy, although the
// etcd of this node is down. Package verdict sees such a copy only if it has left its name in the member list.
func answersElsewhere(e *evidence) []problem.Problem {
	m := e.known.Member
	isAtOtherAddress := m.Reachable && !cluster.HasURL(m.ClientURLs, m.Endpoint)
	runsHere := slices.ContainsFunc(m.Peers, func(p cluster.Peer) bool { return p.Answers })
	if e.ownOutage == nil || !isAtOtherAddress || runsHere {
		return nil
	}
	node := etcd.HostOf(m.Endpoint)
	found := problem.New(problem.Critical, problem.CopiedData, "it answers as the member of this node, as with a copy of its data", "")
	found.Member = node
	return []problem.Problem{found.WithSteps(distro.CheckWhoseData(node))}
}

func nodeDrift(e *evidence) []problem.Problem { return e.ofOwnMember(thisnode.JudgeDrift(e.node)) }

func lockedOut(e *evidence) []problem.Problem { return e.ofOwnMember(thisnode.JudgeLockout(e.node)) }

func differentKeys(e *evidence) []problem.Problem {
	if e.keys.Evidence == "" {
		return nil
	}
	return e.ofOwnMember([]problem.Problem{problem.New(problem.Warning, problem.APIServerKeysDiffer, e.keys.Evidence, "").WithSteps(e.keys.Repair...)})
}

// ofOwnMember gives problems to the member of this node.
func (e *evidence) ofOwnMember(problems []problem.Problem) []problem.Problem {
	for i, p := range problems {
		if p.Code != problem.OldCA { // it names the members that have to restart, and this one may be done
			p.Member = e.own
		}
		restartsMember := p.Code == problem.CertificateFileExpires || p.Code == problem.ManifestNotApplied || p.Code == problem.APIServerOlderThanRestore
		stopsMember := (p.Code == problem.DiskNotMounted || p.Code == problem.DatabaseHidden) && e.known.State == thisnode.Answers
		if (restartsMember || stopsMember) && p.Severity == problem.Warning {
			p = e.members.DeferRestart(p)
		}
		problems[i] = p
	}
	return problems
}

// memberProblems returns what the answers of the members show, and what the files of this node say about the silence of its member.
func memberProblems(e *evidence) []problem.Problem {
	problems := slices.Clone(e.members.Problems)
	if e.diagnosis.Why == "" {
		return problems
	}
	i := slices.IndexFunc(problems, func(p problem.Problem) bool { return p.Group == problem.GroupReach && p.Member == e.own })
	if i < 0 {
		i, problems = len(problems), append(problems, problem.New(problem.Warning, problem.NoAnswer, "", ""))
	}
	problems[i].Member, problems[i].Evidence = e.own, strings.TrimPrefix(problems[i].Evidence+"; "+e.diagnosis.Why, "; ")
	return problems
}

func memoryLimit(e *evidence) []problem.Problem {
	return lookback.MemoryLimit(e.own, e.after, lookback.RaftLogOf(e.known.Member, e.known.Node.EtcdFlags))
}

func pastTrouble(e *evidence) []problem.Problem {
	return slices.Concat(e.recent.Problems(e.own, e.known.Now), lookback.Throttled(e.own, e.after), lookback.Counters(e.members))
}

func riskySettings(e *evidence) (notes []problem.Problem) {
	if e.own != "" {
		notes = lookback.NoFsync(e.own, e.known.Node.EtcdFlags)
	}
	if e.IsAnonymous {
		notes = append(notes, lookback.OpenAccess(e.members, e.own, e.known.Node.EtcdFlags)...)
	}
	return notes
}
