package thisnode

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Cause is a reason for which etcd ends.
type Cause struct {
	Messages   []string // etcd's last message contains one of them
	What, Next string

	steps func(f Facts, next string) hint.Steps // adds the commands of a node to Next
}

// The causes that the files show, too.
func fullDisk() Cause {
	return Cause{
		[]string{"no space left on device", "disk quota exceeded"},
		"the disk is full", "free space on that disk, but delete nothing in the data directory", Facts.freeSpace,
	}
}

func noAccess() Cause {
	return Cause{[]string{"permission denied"}, "etcd's user cannot open a file", "give the file to etcd's user", Facts.changeOwner}
}

func newerData() Cause {
	return Cause{
		[]string{"invalid downgrade", `.0" is not supported`, "cluster cannot be downgraded"},
		"a newer etcd has written the data", "run the newer version of etcd again; only a running cluster can be downgraded", Facts.thenStart,
	}
}

const replaceMember = "replace the member while the others have quorum"

// The causes after which a member needs the data of its cluster.
func lostData() []Cause {
	return []Cause{
		{[]string{etcdlog.MemberRemoved}, "the member was removed from its cluster", "if it should be a member, add it again without its old data", Facts.replace},
		{[]string{"has already been bootstrapped"}, "the member has lost its data", "check that its disk is mounted; otherwise, " + replaceMember, Facts.replace},
		{[]string{"Was the raft log corrupted, truncated, or lost?"}, "the member has lost entries that it had confirmed", replaceMember, Facts.replace},
	}
}

func divergedData() Cause {
	return Cause{
		[]string{"found data inconsistency with peers"},
		"the member's data differs from that of another member",
		"compare the other members with health --hash; only if their data matches, " + replaceMember, Facts.compareAndReplace,
	}
}

func failedJoin() []Cause {
	return []Cause{
		{
			[]string{"error validating peerURLs"},
			"--initial-cluster differs from the members of the cluster", "add this member to the cluster, and list exactly its members", Facts.join,
		},
		{
			[]string{"cannot fetch cluster info from peer urls"},
			"the new member reaches no other member", "check that the others run; then check the firewall, the peer certificates and --initial-cluster", Facts.reachPeers,
		},
	}
}

func (c Cause) isAmong(others ...Cause) bool {
	return slices.ContainsFunc(others, func(other Cause) bool { return other.What == c.What })
}

// Causes returns the known causes. The first one that matches a message applies.
func Causes() []Cause {
	return slices.Concat([]Cause{
		fullDisk(),
		{[]string{"read-only file system"}, "the disk is read-only", "look for disk errors with dmesg, and mount the disk for writing", Facts.thenStart},
		noAccess(),
		{[]string{"address already in use"}, "another program uses etcd's port", "find that program, and stop it", Facts.findListener},
		{
			[]string{"cannot assign requested address"},
			"this node does not have the address in etcd's settings", "add the address to the node, or correct the certificates and the URLs", Facts.edit,
		},
		{[]string{etcdlog.UnknownFlag}, "this version of etcd does not know a flag", "correct or remove the flag", Facts.dropFlag},
		{[]string{"conflicting environment variable"}, "a setting is both a flag and a variable", "remove one of the two", Facts.edit},
		newerData(),
	}, lostData(), []Cause{
		divergedData(),
		{
			[]string{"unmarshal should never fail"},
			"etcd cannot decode a WAL entry, for example when 3.7.0 to 3.7.3 read an entry that 3.5 wrote",
			"if you have just upgraded to 3.7, install 3.7.4 or newer; for an older 3.7, first run 3.6 with --snapshot-count=1 until it has made a raft snapshot; " +
				"if you have not upgraded, " + replaceMember, Facts.thenStart,
		},
		{
			[]string{"disallowed custom content", "disallowed v2 WAL", "unexpected non-metadata legacy v2 request"},
			"the member has keys of the v2 API", "run etcd 3.5 with --enable-v2 and --snapshot-count=1, delete those keys, and upgrade again", Facts.thenStart,
		},
		{
			[]string{"membership: too many learner members"},
			"the data lists more learners than this etcd allows", "raise --max-learners, and promote or remove the learners when the member runs", Facts.thenStart,
		},
		{
			[]string{"to match --initial-cluster"},
			"etcd cannot match its peer URLs with --initial-cluster", "check that their host names resolve on this node, and list each URL once", Facts.edit,
		},
	}, failedJoin(), []Cause{
		{
			[]string{"couldn't find local name", "but missing from --initial-", "--initial-cluster has", "--initial-cluster must include"},
			"--initial-cluster does not fit the name or the peer URLs of this member",
			"make --name and --initial-advertise-peer-urls agree with --initial-cluster, in which no two members may share a name", Facts.edit,
		},
		{
			[]string{"crc mismatch", "max entry size", "wal: file not found", "freepages", "invalid database", "failed to find database snapshot file", "[SNAPSHOT-INDEX].snap.db"},
			"the WAL or the database is damaged", checkDirectory, Facts.inspect,
		},
		{[]string{"tls: "}, "a certificate or its key is invalid", "put a certificate and the key that belongs to it in place", Facts.thenStart},
		{[]string{"no such file or directory"}, "a file is missing", "put the file back, or correct its path", Facts.edit},
		{[]string{etcdlog.InvalidFlags, "invalid value", "invalid boolean value"}, "a setting is invalid", "correct the setting", Facts.edit},
	})
}

func causeOf(message string) (Cause, bool) {
	for _, c := range slices.Concat(unitCauses(), Causes()) {
		if containsAny(message, c.Messages) {
			return c, true
		}
	}
	return kindOf(message)
}

func (c Cause) nextOn(f Facts) hint.Steps { return c.steps(f, c.Next) }

// start returns the steps that follow a repair.
func (f Facts) start(lead string) hint.Steps {
	if !f.Holding.IsOwn() {
		return hint.Steps{checkAgain()}
	}
	return f.startAsItIs(lead)
}

// startAsItIs returns the steps that start etcd. The kubelet waits for minutes after a crash, and beside an API server without etcd.
func (f Facts) startAsItIs(lead string) hint.Steps {
	switch {
	case f.Node.LacksManifest():
		missing := hint.Step{Why: lead + "put the manifest back: " + f.Node.Obstacle.Why}
		return slices.Concat(hint.Steps{missing}, f.Node.Obstacle.Next, hint.Steps{{Why: "then start etcd", Command: f.Node.Advice.Start}})
	case f.manifest == "" && f.isKubeletStopped:
		return hint.Steps{{Why: lead + "start the kubelet, which does not run", Command: "systemctl start kubelet"}, {Why: "then start etcd", Command: f.Node.Advice.Start}}
	case f.manifest == "":
		return hint.Steps{{Why: lead + "start etcd", Command: f.Node.Advice.Start}}
	case !f.Node.Operable() || f.Data.IsEmpty: // "node start" needs data
		return hint.Steps{{Why: lead + "make the kubelet start etcd", Command: "systemctl restart kubelet"}}
	case f.isKubeletStopped:
		return hint.Steps{
			{Why: lead + "start the kubelet, which does not run", Command: "systemctl start kubelet"},
			{Why: "then restart etcd and the API server", Command: f.restartAfterRepair()},
		}
	}
	return hint.Steps{{Why: lead + "restart etcd and the API server", Command: f.restartAfterRepair()}}
}

// restartAfterRepair returns the restart of a member that is down. Its etcd can start by itself after the repair, and
// then completes a quorum that needs it.
func (f Facts) restartAfterRepair() string {
	if f.HasPeers && !f.HasQuorum {
		return distro.ForcedRestartCommand
	}
	return distro.RestartCommand
}

// startWithoutData overrides the guard against a second cluster, so it must never be printed without its condition.
func (f Facts) startWithoutData() hint.Steps {
	lead := "only for a new member or cluster, "
	if f.Node.EtcdFlags[distro.FlagClusterState] == "existing" {
		lead = "only for a new member, or for a new cluster after you have set --" + distro.FlagClusterState + "=new, "
	}
	if f.manifest == "" && f.Node.Operable() {
		return hint.Steps{{Why: lead + "start etcd without data", Command: f.Node.Advice.Start + " --force"}}
	}
	return f.start(lead)
}

// repair returns a step, and then the start of an etcd that needs it.
func (f Facts) repair(why, command string) hint.Steps {
	steps := hint.Steps{{Why: why, Command: command}}
	if f.isDown() {
		steps = append(steps, f.start("then ")...)
	}
	return steps
}

func (f Facts) thenStart(next string) hint.Steps { return f.repair(next, "") }

func (f Facts) edit(next string) hint.Steps { return f.repair(next+inSettings(f.Node), "") }

func inSettings(n distro.Node) string {
	if len(n.SettingsFiles) == 0 || n.Advice.OwnsMembers { // the distribution writes them anew
		return ""
	}
	return " in " + strings.Join(n.SettingsFiles, " or ")
}

func (f Facts) findListener(next string) hint.Steps {
	if port := submatch(`:(\d+): bind`, f.failure.text); port != "" {
		return f.repair(next, "ss -ltnp sport = :"+port)
	}
	return f.repair(next, "ss -ltnp")
}

func (f Facts) freeSpace(next string) hint.Steps {
	if len(f.disks) == 0 {
		return f.thenStart(next)
	}
	steps := f.deleteOldData()
	if steps != nil {
		next = "free further space on that disk, but delete nothing else in the data directory"
	}
	repair := f.repair(next+"; list what is largest", `du -xah "$(`+hint.ShellLine("stat", "-c", "%m", f.fullest().path)+`)" | sort -h | tail -n 20`)
	repair[0].Chore = distro.DeleteFiles
	return append(steps, repair...)
}

func (f Facts) changeOwner(next string) hint.Steps {
	if len(f.denied) == 0 {
		return f.thenStart(next + "; also check the directories above it, and SELinux")
	}
	return f.repair("make "+f.Node.Etcd.User+" the owner", hint.ShellLine(append([]string{"chown", "-R", f.Node.Etcd.User + ":"}, f.denied...)...))
}

// dropFlag has a command only for a flag that etcd has given up. Another one may be misspelled, and needed.
func (f Facts) dropFlag(next string) hint.Steps {
	name := submatch(etcdlog.UnknownFlag+`: -+([\w-]+)`, f.failure.text)
	if old, ok := removedFlags()[name]; ok {
		return f.dropRemoved(name, old)
	}
	return f.edit(next)
}

func (f Facts) dropRemoved(name string, old removedFlag) hint.Steps {
	advice := old.advice(name, f.Node.EtcdFlags)
	if old.successor == "" && strings.Contains(f.manifest, " - --"+name+"=") {
		return f.repair(advice, hint.ShellLine("sed", "-i", "/ - --"+name+"=/d", f.Node.Etcd.Manifest()))
	}
	return f.edit(advice)
}

func (f Facts) replace(next string) hint.Steps { return append(hint.Steps{{Why: next}}, f.toJoin()...) }

func (f Facts) compareAndReplace(next string) hint.Steps {
	return append(hint.Steps{toCompare(next)}, f.toJoin()...)
}

func toCompare(why string) hint.Step {
	return hint.Step{Why: why + "; compare them on another node that runs", Command: "etcdkit check consistency"}
}

func (f Facts) join(next string) hint.Steps {
	if f.Node.ReplacesMembers() {
		return f.toJoin()
	}
	return f.edit(next)
}

// reachPeers also offers a rejoin, which corrects --initial-cluster.
//
// kubeadm lists only the members that existed when this node joined. All of these can be down while the cluster runs.
func (f Facts) reachPeers(next string) hint.Steps {
	if !f.Node.Operable() {
		return f.edit(next)
	}
	return f.edit(next).If(distro.InitialPeerRuns).Or(f.toJoin().If(distro.ClusterRunsElsewhere)...)
}

func (f Facts) inspect(next string) hint.Steps {
	return hint.Steps{{Why: next, Command: hint.ShellLine("etcdkit", "db", "info", cmp.Or(f.Node.DataDir, "DATADIR"))}}
}
