package thisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// This file asks the kubelet and the container runtime why the pod of etcd does not run. ending.go asks systemd.

// podError is an error that a program has logged about etcd or its pod. Its text is "" if there is none.
type podError struct {
	program string
	time    time.Time
	text    string
}

func (e podError) String() string {
	return fmt.Sprintf("%s logged at %s UTC: %s", e.program, e.time.UTC().Format(time.DateTime), e.text)
}

// isBackOff reports whether the kubelet only waits, because etcd has started and ended repeatedly.
func (e podError) isBackOff() bool { return strings.Contains(e.text, "CrashLoopBackOff") }

// preventsStart reports whether etcd has not even been executed.
func (e podError) preventsStart() bool { return e.text != "" && !e.isBackOff() }

// isOutOfMemory knows the event of containerd, and the error of runc for a kill before the start of the program.
func (e podError) isOutOfMemory() bool { return containsAny(e.text, []string{"TaskOOM", "OOM-killed"}) }

// readEnding adds how the last run of a silent etcd has ended.
func (f *Facts) readEnding(ctx context.Context, root machine.Root, printed []etcdlog.Run) {
	n, booted := f.Node, machine.Booted(root)
	f.ending = endingOf(printed, podRestarts(root, f.Known))
	f.ending.memoryLimit = shown(n.MemoryLimit(root))
	if f.isStopped && !f.hasFailed() {
		f.ending.lastError = f.readLastError(ctx, root, printed)
	}
	if (n.Etcd.Manager != distro.Kubelet && n.KubeletLog == "") || len(n.SettingsFiles) == 0 || !f.isStopped {
		return
	}
	edited := changeOf(root.Path(n.Etcd.Manifest()), root.Path(n.SettingsFiles[0]))
	if f.hasFailed() && f.failure.time.After(edited) { // etcd has said why
		return
	}
	// An error is over if etcd has run since. The kubelet deletes the logs of a stopped pod, so the database counts, too.
	lastRan := latest(endOfLast(printed), changeOf(datadir.At(n.DataDir).Database()))
	if n.KubeletLog != "" { // RKE2 is stopped by killing its pods, so a run that breaks off means nothing
		if last := lastPodError(kubeletLog(root, n.KubeletLog, f.Now)); last.preventsStart() && last.time.After(latest(booted, edited, lastRan)) {
			f.ending.podError, f.failure = last, failure{}
		}
		return
	}
	brokenOff := brokenOffSince(printed, latest(booted, edited))
	last := lastPodError(journalOf(ctx, root, "kubelet", latest(booted, edited)))
	isBetweenRuns := last.isBackOff() && brokenOff > 0 && lastRan.Sub(last.time) < stopLoopInterval
	if last.time.After(lastRan) || isBetweenRuns {
		f.ending.podError = last
	}
	if f.ending.podError.preventsStart() {
		f.failure = failure{} // it was about an earlier manifest
		return
	}
	f.ending.breaksOff = isBetweenRuns || (brokenOff > 1 && f.ending.restarts >= manyRestarts)
	if brokenOff > 0 || last.isBackOff() {
		since := latest(booted, edited, lastRan.Add(-stopLoopInterval))
		if kill := lastOOMKill(root, journalOf(ctx, root, "containerd", since)); kill.text != "" {
			f.ending.podError = kill
		}
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// changeOf returns when the first of some files that exists was written, or the zero time.
func changeOf(files ...string) time.Time {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			return info.ModTime()
		}
	}
	return time.Time{}
}

func endOfLast(runs []etcdlog.Run) time.Time {
	if lines := slices.Concat(runs...); len(lines) > 0 {
		return lines[len(lines)-1].Time
	}
	return time.Time{}
}

// brokenOffSince returns how many of the last runs have ended after a time, with neither a signal nor a fatal message.
func brokenOffSince(runs []etcdlog.Run, since time.Time) (count int) {
	for i, run := range slices.Backward(runs) {
		signal, _ := signalOf(run)
		if signal != "" || lastFailure(runs[i:i+1]).text != "" || !endOfLast(runs[i:i+1]).After(since) {
			break
		}
		count++
	}
	return count
}

// journalOf returns the last messages of a service since a time, the oldest first.
func journalOf(ctx context.Context, root machine.Root, program string, since time.Time) etcdlog.Run {
	runs := kubernetesRuns(ctx, root, distro.Service{Manager: distro.Systemd, Program: program}, since)
	return slices.DeleteFunc(slices.Concat(runs...), func(l etcdlog.Record) bool { return l.Time.Before(since) })
}

// kubeletLog returns the last messages in a file of klog, whose lines begin with the local time without a year.
func kubeletLog(root fs.FS, file string, now time.Time) (messages etcdlog.Run) {
	const layout = "0102 15:04:05.000000"
	text, _ := readEnd(root, file) // only root can read it
	for line := range strings.Lines(string(text)) {
		at, err := time.ParseInLocation(layout, line[1:min(len(line), 1+len(layout))], now.Location())
		if err != nil {
			continue
		}
		at = at.AddDate(now.Year(), 0, 0)
		if at.Sub(now) > 24*time.Hour {
			at = at.AddDate(-1, 0, 0)
		}
		messages = append(messages, etcdlog.Record{Time: at, Text: strings.TrimSpace(line)})
	}
	return messages
}

// lastPodError returns why the kubelet could not run the pod of etcd, or read its manifest. Only the ID of a static pod
// has no dashes. Source: pkg/kubelet/pod_workers.go and pkg/kubelet/config/file.go in Kubernetes.
func lastPodError(kubelet etcdlog.Run) podError {
	for _, l := range slices.Backward(kubelet) {
		if !strings.Contains(l.Text, "etcd") {
			continue
		}
		pod := submatch(`"Error syncing pod, skipping" .* pod="kube-system/(etcd-[^"]+)" podUID="?[0-9a-f]+"?$`, l.Text)
		isOwnPod := pod != "" && !strings.HasPrefix(pod, "etcd-events")
		isOwnFile := strings.Contains(l.Text, `"Could not process manifest file"`) && strings.HasSuffix(l.Text, `/etcd.yaml"`)
		if !isOwnPod && !isOwnFile {
			continue
		}
		if text, err := strconv.Unquote(submatch(` err=("(?:[^"\\]|\\.)*")`, l.Text)); err == nil {
			return podError{"the kubelet", l.Time, shownPodError(text)}
		}
	}
	return podError{}
}

// shownPodError drops the values of the manifest, the name of the pod, and the quotes of the nested errors.
func shownPodError(text string) string {
	text = strings.TrimPrefix(text, `failed to "StartContainer" for "etcd" with `)
	text, _, _ = strings.Cut(text, " pod=etcd-")
	// The programs around runc would fill the line, and push its cause out.
	text = regexp.MustCompile(`failed to (?:create|start) (?:containerd|shim) task[^:]*: |OCI runtime \w+ failed: |unable to start container process: |error during container init: `).ReplaceAllString(text, "")
	text = regexp.MustCompile(`value: "(?:[^"\\]|\\.)*"`).ReplaceAllString(text, "value") // shown would also drop the reason behind it
	return strings.NewReplacer(`\`, "", `"`, "").Replace(shown(text))
}

// lastOOMKill returns the message of containerd that the kernel has killed a container of etcd's pod.
//
// Only the last container keeps the link to its log, and containerd can miss an event. So the others in its sandbox count, too.
func lastOOMKill(root fs.FS, containerd etcdlog.Run) podError {
	sandboxOf := map[string]string{}
	created := regexp.MustCompile(`CreateContainer within sandbox \W*(\w{64}).* returns container id \W*(\w{64})`)
	for _, l := range containerd {
		if ids := created.FindStringSubmatch(l.Text); ids != nil {
			sandboxOf[ids[2]] = ids[1]
		}
	}
	podOf := func(container string) string { return cmp.Or(sandboxOf[container], container) }
	links, _ := fs.Glob(root, "var/log/containers/etcd-*_kube-system_etcd-*.log") // the pattern is valid
	for _, l := range slices.Backward(containerd) {
		if !strings.Contains(l.Text, "TaskOOM event") {
			continue
		}
		killed := podOf(submatch(`\b(\w{64})\b`, l.Text))
		if killed != "" && slices.ContainsFunc(links, func(link string) bool { return podOf(submatch(`(\w{64})\.log$`, link)) == killed }) {
			return podError{"containerd", l.Time, "TaskOOM event"}
		}
	}
	return podError{}
}

// adviseOnPodError returns what to repair before the kubelet can run etcd.
func (f Facts) adviseOnPodError() hint.Steps {
	lacksImage, log := containsAny(f.ending.podError.text, []string{"ErrImage", "ImagePull", "InvalidImageName"}), f.Node.KubeletLog
	read := "journalctl -u kubelet -n 500 | grep etcd"
	switch {
	case lacksImage && log != "":
		return hint.Steps{{Why: "let this node pull that image, or put the image archives of this release into " + path.Join(log, "../../images")}}
	case lacksImage:
		return hint.Steps{{Why: "correct the image" + inSettings(f.Node) + ", or let this node reach its registry"}}
	case log != "":
		read = hint.ShellLine("grep", "etcd", log)
	}
	return hint.Steps{{Why: "repair that cause; read the messages of the kubelet", Command: read + " | tail"}}
}

// StartError returns what systemd, the kubelet or the container runtime has said since a time about an etcd that does not
// run, with the next step. It returns nil if they have no complaint, or if etcd has a fatal message: see FailureSince.
func StartError(ctx context.Context, root machine.Root, n distro.Node, since time.Time) error {
	if n.Etcd.Manager == distro.Kubelet { // the start has moved it since the discovery
		n.SettingsFiles = []string{n.Etcd.Manifest()}
	}
	f := Facts{Node: n, State: Silent, Now: time.Now(), isStopped: true}
	printed := readRuns(ctx, root, f.Known)
	f.failure = lastFailure(printed)
	f.readEnding(ctx, root, printed)
	if f.hasFailed() || latest(f.ending.podError.time, f.ending.failed).Before(since) {
		return nil
	}
	return hint.With(errors.New(f.describeEnding()), "%s", f.adviseOnEnding())
}
