package distro

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// LogFile returns the file that --log-outputs of the node's etcd names, or "".
func (n Node) LogFile() string {
	for target := range strings.SplitSeq(n.EtcdFlags["log-outputs"], ",") {
		target = strings.TrimSpace(target)
		if path.IsAbs(target) && !strings.HasPrefix(target, "/dev/") {
			return target
		}
	}
	return ""
}

// PodLog is a file in which the kubelet keeps messages of etcd's static pod.
type PodLog struct {
	Name     string // below the root, without a leading slash
	Changed  time.Time
	Restarts int    // of the pod, before the run that wrote this file
	Rotated  string // when the kubelet rotated the file, as 20060102-150405; "" for the last file of a run
}

// PodLogs returns the files of etcd's static pod, the oldest first. Rotated files can be compressed with gzip.
func PodLogs(root fs.FS) []PodLog {
	// Only the ID of a static pod has no dashes.
	static := regexp.MustCompile(`/(?:kube-system|openshift-etcd)_etcd-[^_/]+_[0-9a-f]+/etcd/(\d+)\.log(?:\.(\d+-\d+)(?:\.gz)?)?$`)
	names, _ := fs.Glob(root, "var/log/pods/*_etcd-*/etcd/*.log*") // the pattern is valid
	var logs []PodLog
	podChanged := map[string]time.Time{} // a changed manifest gives the pod a new folder
	for _, name := range names {
		parts := static.FindStringSubmatch(name)
		if parts == nil || strings.Contains(name, "_etcd-events") {
			continue
		}
		info, err := fs.Stat(root, name)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		restarts, _ := strconv.Atoi(parts[1]) // these are digits
		logs = append(logs, PodLog{Name: name, Changed: info.ModTime(), Restarts: restarts, Rotated: parts[2]})
		if pod := path.Dir(name); info.ModTime().After(podChanged[pod]) {
			podChanged[pod] = info.ModTime()
		}
	}
	// The names give the order within a pod, because compression changes the time of a file.
	const afterDigits = "~"
	slices.SortStableFunc(logs, func(a, b PodLog) int {
		return cmp.Or(
			podChanged[path.Dir(a.Name)].Compare(podChanged[path.Dir(b.Name)]),
			cmp.Compare(a.Restarts, b.Restarts),
			cmp.Compare(cmp.Or(a.Rotated, afterDigits), cmp.Or(b.Rotated, afterDigits)))
	})
	return logs
}
