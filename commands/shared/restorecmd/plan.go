package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/restoreplan"
)

// showPlan prints the commands that restore all members, with the same token and
// revision.
func showPlan(ctx context.Context, a *app.App, o restoreOptions, opts restore.Options, src *source) error {
	opts.PlanState = true
	var facts restore.Facts
	err := src.withChecks(ctx, a, func(accept func(restore.Copied) error) (err error) {
		opts.Accept = accept
		facts, err = restore.Plan(ctx, src.Source, opts)
		return err
	})
	unread := src.opened.WithoutIdentity && errors.Is(err, codec.ErrNoIdentity)
	if unread {
		facts, err = restore.PlanUnread(src.Source, src.opened.Manifest.Outline(), opts)
	}
	if err != nil {
		return err
	}
	source := src.location()
	remote := strings.Contains(source, "://")
	if !remote {
		source = repository.Absolute(source)
	}
	access := src.from.Repo.EffectiveFlags(a, o.flags, source, func(flag string) bool { return sources.IsAccess(flag) && flag != "config" })
	files := append(filesOnNodes(o, src), sources.FilesIn(access)...)
	if m := src.opened.Manifest; m != nil && m.Encrypted() && !unread {
		files = append(files, sources.UnnamedKey(a, access)...)
	}
	warnAll(a, o.point.warnings(opts.ToRevision, facts.UnknownTTLs, facts.OldUsers))
	if warning := facts.Leased.Warning("the snapshot"); warning != "" {
		a.Warn("%s", warning)
	}
	if src.inRepository() {
		src.warnSmallBump(a, src.restoredRevision(opts), facts.Bump.By)
	}
	if opts.Bump.Auto && facts.Bump.By > restore.UsualBump {
		a.Note("the old data has reached revision %d, so this plan uses %s", opts.Served, bumpFlags(facts.Bump.By))
	}
	opts.InitialCluster = plannedCluster(a, o, facts.State, unread)
	o.planOnNode(a, &opts)
	plan := planSteps(o, opts, facts, source, access)
	from := src.dataTime(src.opened.Manifest != nil && opts.ToRevision > 0 && opts.ToRevision < src.opened.Manifest.LatestRevision())
	fields := map[string]any{"plan": plan, "files": files, "dataTime": from, "unknownLeases": facts.UnknownLeases, "unknownLeaseKeys": facts.UnknownLeaseKeys}
	if unread {
		fields["unknownLeases"], fields["unknownLeaseKeys"] = nil, nil
		a.Warn("without --identity, the plan cannot check the encrypted data or count keys with an unknown time to live")
		a.Note("each member derives the default token itself; all members get the same one")
	}
	return a.Print(output.Result{
		JSON: fields,
		Simple: func(w io.Writer) {
			var script strings.Builder
			if from != nil {
				fmt.Fprintf(&script, "# data from %s\n", from)
			}
			if unread {
				script.WriteString("# the data is encrypted: add --identity FILE to each restore command\n")
			}
			if node := o.nodeWithSteps(a); node.Name != "" {
				output.Script(w, script.String()+node.ToRestore(o.sourceArgs(src)...).Script())
				return
			}
			for _, step := range plan {
				step.restore[0] = src.shown(output.IsScreen(w), step.restore[0])
			}
			if output.IsScreen(w) && src.inRepository() && !remote { // a pattern with the ID is shorter than the name
				files[0] = strings.Replace(files[0], src.Name, "*"+repository.ShortID(src.Name), 1)
			}
			if remote && len(plan) > 1 {
				script.WriteString("# each node needs the credentials of the store\n")
				if a.Global.OtherJobFile() != "" {
					script.WriteString("# on a node without this backup job, omit --config\n")
				}
			}
			if facts.Bump.By == 0 {
				fmt.Fprintf(&script, "# without a revision bump, %s\n#   %s\n", strings.Replace(missedWrites, ": ", ":\n# ", 1), bumpFlags(restore.UsualBump))
			}
			printPlan(&script, a, plan, setAside(o, src, a.Now()), files, opts.DataDir, output.IsScreen(w))
			output.Script(w, strings.TrimSuffix(script.String(), "\n"))
		},
	})
}

func planSteps(o restoreOptions, opts restore.Options, facts restore.Facts, source string, access []string) (plan []PlanStep) {
	for _, m := range restore.Members(opts) {
		start, line := restoreplan.StartOf(m, opts, facts.State), restoreLine(o, opts, facts, m, source, access)
		plan = append(plan, PlanStep{Member: m.Name, Restore: strings.Join(line, " "), Start: start.Line(), start: start, restore: line})
	}
	return plan
}

// PlanOfFile returns the plan that restores all voters of a snapshot file, and a function that prints it.
// dataDir and walDir may be "".
func PlanOfFile(ctx context.Context, a *app.App, path, dataDir, walDir string) (plan []PlanStep, script func(io.Writer), err error) {
	o := restoreOptions{from: &Flags{}, member: restoreplan.Identity{Name: restoreplan.DefaultName}, dataDir: dataDir, walDir: walDir, bumpText: "auto", plan: true, noMembers: true}
	o.point.bind(new(pflag.FlagSet)) // no flag selects a moment
	opts, err := o.options(a)
	if err != nil {
		return nil, nil, err
	}
	f, err := dbfile.Open(ctx, path, time.Second)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	opts.PlanState = true
	facts, err := restore.Plan(ctx, restore.FromFile(f), opts)
	if err != nil {
		return nil, nil, err
	}
	opts.InitialCluster = plannedCluster(a, o, facts.State, false)
	o.planOnNode(a, &opts)
	plan = planSteps(o, opts, facts, repository.Absolute(path), nil)
	node := o.nodeWithSteps(a)
	return plan, func(w io.Writer) {
		if node.Name != "" {
			printSteps(w, node.ToRestore(repository.Absolute(path)))
			return
		}
		var text strings.Builder
		printPlan(&text, a, plan, nil, []string{repository.Absolute(path)}, opts.DataDir, output.IsScreen(w))
		output.Script(w, strings.TrimSuffix(text.String(), "\n"))
	}, nil
}

// shown replaces the name of the backup in a text by its ID on a screen, where the name does not fit a line.
func (s *source) shown(screen bool, text string) string {
	if screen && s.inRepository() {
		return strings.Replace(text, s.Name, repository.ShortID(s.Name), 1)
	}
	return text
}

// printPlan prints a plan as commands for a shell, with comments. On a screen, a plan for several members is brief: it
// omits the commands that start etcd, and the peer URLs, which a restore takes from --initial-cluster.
func printPlan(w io.Writer, a *app.App, plan []PlanStep, aside, files []string, dataDir string, isScreen bool) {
	brief := isScreen && len(plan) > 1
	own := a.Global.NodeAt(dataDir).Advice
	check := hint.ShellLine(append([]string{"etcdkit", "health"}, sources.JobFlags(a)...)...)
	stop := ""
	if own.Stop != "" {
		stop = "#   " + own.Stop + "\n"
	}
	if len(plan) == 1 {
		fmt.Fprintf(w, "# first stop etcd; the restore keeps its old data as member.old-TIME\n%s\n", stop)
	} else {
		fmt.Fprintf(w, "# first stop etcd on all nodes; each restore keeps old data as member.old-TIME\n%s\n", stop)
		if len(aside) > 0 {
			fmt.Fprintf(w, "# then, on each OTHER node, rename its data, which may have later writes:\n#   %s\n\n", strings.Join(aside, "\n#   "))
		}
		if len(files) > 0 {
			fmt.Fprintf(w, "# then copy to the same path on each node:\n#   %s\n\n", strings.Join(files, "\n#   "))
		}
	}
	for _, s := range plan {
		if s.start.DataDir == repository.Absolute(dataDir)+"-"+s.Member {
			fmt.Fprint(w, "# members that share a host cannot share --data-dir, so their names are appended\n\n")
			break
		}
	}
	var endpoints []string
	for _, s := range plan {
		endpoints = append(endpoints, s.start.Endpoints()...)
		if brief {
			s.restore = slices.DeleteFunc(slices.Clone(s.restore), func(part string) bool { return strings.HasPrefix(part, "--initial-advertise-peer-urls ") })
		}
		fmt.Fprintf(w, "# on %s\n%s\n", s.Member, strings.Join(s.restore, " \\\n  "))
		if !brief && own.Start == "" {
			fmt.Fprintf(w, "# then start etcd%s\n%s\n", s.start.Advice(), s.start)
		}
		fmt.Fprintln(w)
	}
	if own.Start != "" {
		fmt.Fprintf(w, "# then start etcd on all nodes\n%s\n\n# finally, check the cluster\n%s\n", own.Start, check)
		return
	}
	if brief {
		fmt.Fprint(w, "# then start etcd on all nodes; each restore prints the command for its member\n\n")
	}
	connection, addTLS := connectionTo(a, endpoints)
	fmt.Fprintf(w, "# finally, check the cluster%s\n%s %s\n", addTLS, check, hint.ShellLine(connection...))
}

// setAside returns the commands that keep the copy of a data directory from overwriting that of another node, or nil for
// another source.
func setAside(o restoreOptions, src *source, now time.Time) (commands []string) {
	if src.from.Kind != sources.DataDir {
		return nil
	}
	dir, _ := datadir.Find(src.from.Path) // the plan has read it
	for _, path := range []string{dir.Member, o.from.SourceWALDir} {
		if path != "" {
			path = repository.Absolute(path)
			commands = append(commands, hint.ShellLine("mv", path, path+datadir.AsideInfix+now.UTC().Format(datadir.AsideLayout)))
		}
	}
	return commands
}

// filesOnNodes returns the local files and folders of the source, with absolute paths.
func filesOnNodes(o restoreOptions, src *source) []string {
	files := []string{}
	if stored := src.location(); !strings.Contains(stored, "://") {
		path := repository.Absolute(stored)
		switch {
		case src.Changes != nil: // the folder of the cluster, with the backup and the log
			path = filepath.Dir(path) + string(filepath.Separator)
		case src.inRepository(): // the manifest, the data, and what was verified
			path += ".*"
		case src.opened.Manifest != nil:
			path += "*"
		}
		files = append(files, path)
	}
	if o.from.SourceWALDir != "" {
		files = append(files, repository.Absolute(o.from.SourceWALDir))
	}
	return files
}

// PlanStep holds the commands for one member.
type PlanStep struct {
	Member  string `json:"member"`
	Restore string `json:"restore"`
	Start   string `json:"start"`

	start   etcd.Start
	restore []string // the lines of Restore
}

// restoreLine returns the command that restores a member, in the parts that have a line of their own.
func restoreLine(o restoreOptions, opts restore.Options, f restore.Facts, m restore.Member, source string, access []string) []string {
	lines := []string{
		hint.ShellLine("etcdkit", "snapshot", "restore", source),
		hint.ShellLine("--data-dir", restoreplan.DirOf(opts.DataDir, opts, m), "--name", m.Name),
		hint.ShellLine("--initial-cluster", opts.InitialCluster),
		hint.ShellLine("--initial-advertise-peer-urls", strings.Join(m.PeerURLs, ",")),
	}
	var args []string
	if f.Token != "" {
		lines = append(lines, hint.ShellLine("--initial-cluster-token", f.Token))
	}
	if f.Bump.By > 0 {
		args = append(args, "--bump-revision", strconv.FormatUint(f.Bump.By, 10), "--mark-compacted")
	} else {
		args = append(args, "--bump-revision", "none")
	}
	lines = append(lines, hint.ShellLine(args...))
	if point := o.point.args(); len(point) > 0 {
		lines = append(lines, hint.ShellLine(point...))
	}
	if o.walDir != "" {
		lines = append(lines, hint.ShellLine("--wal-dir", restoreplan.DirOf(o.walDir, opts, m)))
	}
	if o.from.SourceWALDir != "" {
		lines = append(lines, hint.ShellLine("--source-wal-dir", repository.Absolute(o.from.SourceWALDir)))
	}
	args = []string{"--move-aside"}
	if o.owner != "" {
		args = append(args, "--owner", o.owner)
	}
	if o.from.SkipHashCheck {
		args = append(args, "--skip-hash-check")
	}
	if o.from.accepted.isForced {
		args = append(args, "--force")
	}
	if o.compact {
		args = append(args, "--compact")
	}
	if o.disableAuth {
		args = append(args, "--disable-auth")
	}
	lines = append(lines, hint.ShellLine(args...))
	for _, flag := range access {
		lines = append(lines, hint.ShellLine(flag))
	}
	return lines
}
