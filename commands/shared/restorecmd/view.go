package restorecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// restoredView is the result of a restore in JSON.
type restoredView struct {
	Source         string   `json:"source"`
	DataDir        string   `json:"dataDir"`
	WALDir         string   `json:"walDir"`
	MovedAside     []string `json:"movedAside"`
	Name           string   `json:"name"`
	MemberID       string   `json:"memberID"`
	ClusterID      string   `json:"clusterID"`
	Token          string   `json:"token"`
	SourceRevision int64    `json:"sourceRevision"` // before the bump
	Revision       int64    `json:"revision"`
	BumpedBy       uint64   `json:"bumpedBy"`
	MarkCompacted  bool     `json:"markCompacted"`
	Keys           int      `json:"keys"`
	Leases         int      `json:"leases"`
	AuthEnabled    bool     `json:"authEnabled"`
	Users          []string `json:"users"`
	Roles          []string `json:"roles"`
	Alarms         []string `json:"alarms"`
	OldMembers     []string `json:"oldMembers"`
	StorageVersion string   `json:"storageVersion"`
	SnapshotBytes  int64    `json:"snapshotBytes"`
	SnapshotSHA256 string   `json:"snapshotSHA256"`
	Kubernetes     string   `json:"kubernetesPrefix"`
	StaleKeys      []string `json:"staleKeys"`           // keep stopped API servers in the service kubernetes until they expire
	Unapplied      uint64   `json:"unappliedEntries"`    // always 0, because the whole log is applied
	Applied        uint64   `json:"appliedEntries"`      // entries of a data directory's WAL that its database lacked
	BeyondCommit   uint64   `json:"entriesBeyondCommit"` // those of them after the commit index that the member recorded
	Start          string   `json:"start"`
	Owner          string   `json:"owner"`          // UID:GID, "" if unknown
	BootsIn        []string `json:"bootsIn"`        // minor versions of etcd
	NewestRevision int64    `json:"newestRevision"` // that of the source, which --to-revision does not change

	UnknownLeases    int `json:"unknownLeases"` // whose time to live was guessed
	UnknownLeaseKeys int `json:"unknownLeaseKeys"`

	DataTime *dataTime `json:"dataTime"` // nil if unknown

	Files *snapshot.Extracted `json:"files,omitempty"`

	replayed      *restore.Replayed
	node          distro.Node // if the data directory is that of its etcd
	instead       hint.Steps  // restore the etcd of this node, which does not use the data directory
	pod           *distro.Pod // if the member runs in a StatefulSet
	start         etcd.Start
	connection    []string // see connectionTo
	addTLS        string
	members       int      // of the new cluster
	backup, check []string // see nextBackup and nextCheck
	now           time.Time
	alone         bool // see isAloneByDefault
	withLog       bool // changes after the backup were applied
}

func restoredViewOf(r *restore.Restored) restoredView {
	s := r.Report.State
	v := restoredView{
		Source: r.Source, DataDir: r.DataDir, WALDir: r.WALDir, MovedAside: list(r.MovedTo), Name: r.Name,
		MemberID: output.ID(r.MemberID), ClusterID: output.ID(r.ClusterID), Token: r.Token,
		SourceRevision: r.SourceRevision, Revision: r.Revision, BumpedBy: r.BumpedBy, MarkCompacted: r.Compacted,
		Keys: r.Report.LiveKeys, Leases: s.Leases, AuthEnabled: s.AuthEnabled, Users: list(s.Users), Roles: list(s.Roles),
		Alarms: []string{}, OldMembers: []string{}, StorageVersion: s.StorageVersion,
		SnapshotBytes: r.FileSize, SnapshotSHA256: fmt.Sprintf("%x", r.FileSHA256), Kubernetes: r.Kubernetes, StaleKeys: list(r.StaleKeys),
	}
	for _, a := range s.Alarms {
		v.Alarms = append(v.Alarms, a.Type+" of "+output.ID(a.MemberID))
	}
	for _, m := range s.Members {
		v.OldMembers = append(v.OldMembers, m.Name+" "+output.ID(m.ID))
	}
	if r.Owner != nil {
		v.Owner = fmt.Sprintf("%d:%d", r.Owner.UID, r.Owner.GID)
	}
	v.NewestRevision = r.SourceRevision
	if r.Rewound != nil {
		v.NewestRevision, v.UnknownLeases, v.UnknownLeaseKeys = r.Rewound.Newest, r.Rewound.UnknownLeases, r.Rewound.UnknownLeaseKeys
	}
	v.BootsIn = list(dbfile.BootsIn(s))
	v.replayed = r.Replayed
	if v.replayed != nil {
		v.Applied, v.BeyondCommit = r.Replayed.Entries, r.Replayed.BeyondCommit
	}
	return v
}

// list copies a list so that it is never null in JSON.
func list(all []string) []string { return append([]string{}, all...) }

// facts prints what was restored, and an empty line.
func (v restoredView) facts(w io.Writer) {
	row := func(name, format string, args ...any) {
		text, commands, _ := strings.Cut(fmt.Sprintf("%-9s "+format, append([]any{name}, args...)...), "\n")
		output.Lead(w, 10, output.Strong, name, text[len(name):])
		if commands != "" { // never broken, so that they can be copied
			output.Commands(w, commands)
		}
	}
	if output.IsScreen(w) {
		v.Source = repository.Label(v.Source)
	}
	if v.withLog {
		v.Source += " with its change log"
	}
	output.Lead(w, 2, output.Good, "Restored ", fmt.Sprintf("%s to %s", v.Source, v.start.DataDir))
	if v.DataTime != nil {
		row("data from", "%s", v.DataTime.withAge(v.now))
	}
	row("member", "%s, 1 of %d in cluster %s (the source had %s)", v.Name, v.members, v.ClusterID, output.Count(len(v.OldMembers), "member"))
	if v.BumpedBy > 0 {
		row("revision", "%d, bumped by %s from %d and compacted", v.Revision, humanize.Comma(int64(v.BumpedBy)), v.SourceRevision)
	} else {
		row("revision", "%d", v.Revision)
		row("caution", "without a revision bump, %s %s", missedWrites, bumpFlags(restore.UsualBump))
	}
	if v.NewestRevision > v.SourceRevision {
		row("left out", "all changes after revision %d; the newest revision of the source is %d", v.SourceRevision, v.NewestRevision)
	}
	auth := "auth " + map[bool]string{true: "on", false: "off"}[v.AuthEnabled]
	if len(v.Users)+len(v.Roles) > 0 {
		auth = output.Count(len(v.Users), "user") + ", " + output.Count(len(v.Roles), "role") + ", " + auth
	}
	row("contains", "%s, %s, %s", output.Count(v.Keys, "key"), output.Count(v.Leases, "lease"), auth)
	if len(v.Alarms) > 0 {
		row("alarms", "%s: still active; %s", strings.Join(v.Alarms, ", "), disarming(v.Alarms))
	}
	if v.replayed != nil {
		row("log", "%s", logLine(*v.replayed))
	}
	if v.Owner != "" {
		row("owner", "%s", ownerName(v.Owner))
	}
	if v.Files != nil {
		row("files", "%s below %s, each under its old path", output.Count(v.Files.Files, "file"), v.Files.Dir)
	}
	if len(v.MovedAside) > 0 {
		row("renamed", "%s", strings.Join(v.MovedAside, ", "))
	}
	if len(v.StaleKeys) > 0 {
		row("note", "for some minutes, the service \"kubernetes\" can point to stopped API servers: %s", strings.Join(v.StaleKeys, ", "))
	}
	fmt.Fprintln(w)
}

// nextSteps prints what to do after the restore, in order.
func (v restoredView) nextSteps(w io.Writer) {
	n := 0
	step := func(text string) {
		n++
		output.Lead(w, 3, output.Strong, fmt.Sprintf("%d. ", n), text)
	}
	if v.node.Advice.Restore != nil {
		step("Follow the steps of " + v.node.Name + " in the warning above, and do not start etcd by hand.")
		return
	}
	if v.instead != nil {
		output.Text(w, 0, "To restore the cluster of this node, use these steps in place of that directory:")
		printSteps(w, v.instead)
		return
	}
	if v.members > 1 {
		step("Restore the other members from the same snapshot.")
	}
	start := "Start etcd "
	if v.alone {
		start = "If one member is what you want, start etcd "
	}
	start = strings.TrimSpace(start + strings.Join(v.BootsIn, " or "))
	endpoints, tls := v.connection, v.addTLS
	switch {
	case v.node.Advice.Start != "": // the node has the flags of etcd, and discovery finds the connection
		step(start + ":")
		output.Script(w, hint.Indent+v.node.Advice.Start)
		endpoints, tls = nil, ""
	case v.pod != nil:
		step(start + ":")
		output.Script(w, hint.Indent+hint.ShellLine(v.pod.Kubectl("scale", "statefulset", v.pod.StatefulSet, fmt.Sprint("--replicas=", v.members))...))
	case output.IsScreen(w):
		step(start + v.start.Advice() + ":")
		output.Script(w, hint.Indent+v.start.Line())
	default:
		step(start + v.start.Advice() + ":")
		output.Commands(w, hint.Indent+strings.ReplaceAll(v.start.String(), "\n", "\n"+hint.Indent))
	}
	step("Check the cluster" + tls + ":")
	output.Script(w, hint.Indent+hint.ShellLine(append([]string{"etcdkit", "health"}, endpoints...)...))
	if v.backup != nil {
		step("Unless this is a rehearsal, take a backup, with the same connection flags:")
		output.Script(w, hint.Indent+hint.ShellLine(slices.Concat(v.backup, endpoints)...))
	}
	if v.check != nil {
		step("The restored cluster has a new ID, to which --continues has switched the backup jobs. Check its backups:")
		output.Script(w, hint.Indent+hint.ShellLine(v.check...))
	}
}

// disarming says how to disarm alarms after the start.
func disarming(alarms []string) string {
	if slices.ContainsFunc(alarms, func(a string) bool { return !strings.HasPrefix(a, "NOSPACE") }) {
		return "fix the cause, then disarm them:\n  etcdkit alarm disarm"
	}
	return "restore with --compact, or free space after the start:\n  etcdkit alarm recover"
}

// logLine describes what the write-ahead log added.
func logLine(r restore.Replayed) string {
	if r.Entries == 0 {
		return "all entries were already in the database"
	}
	line := fmt.Sprintf("applied %s missing from the database (%d to %d), %d of them after the recorded commit index",
		output.Count(int(r.Entries), "entry"), r.From, r.To, r.BeyondCommit)
	if r.Memberships > 0 {
		line += "; dropped the old membership changes"
	}
	return line
}
