package scheduler

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// NamePattern matches the name of a job. viper folds the case of keys and splits them at dots, so a name has neither.
const NamePattern = `[a-z][a-z0-9-]*`

const unitPrefix = "etcdkit-"

// isUsual reports whether a job is in the default directory of this user. It ignores XDG_CONFIG_HOME, which cron does not set.
func (m Machine) isUsual(j Job) bool {
	if m.IsRoot {
		return j.directory() == filepath.Clean(m.Root.Path(SystemFolder))
	}
	return j.directory() == filepath.Join(m.Home, ".config", "etcdkit")
}

// directoryWords returns a short name of the job's directory, and a checksum that tells equal names apart.
func (j Job) directoryWords() (word, sum string) {
	word = regexp.MustCompile(`[^A-Za-z0-9_]+`).ReplaceAllString(strings.TrimPrefix(filepath.Base(j.directory()), unitPrefix), "_")
	return word, fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(j.directory())))
}

// ID returns a name that no other job of this user has, in any directory. The units and files of the job are named after it.
// It equals the job's name for the first job of each kind.
func (m Machine) ID(j Job) string {
	if j.Name == Main { // earlier releases have chosen the names of its units
		if t := m.timer(j); m.isUsual(j) || (m.IsRoot && t.isOwn()) {
			return strings.TrimPrefix(t.unit, unitPrefix)
		}
	}
	switch word, sum := j.directoryWords(); {
	case !m.isUsual(j):
		return "job-" + j.Name + "_" + word + "-" + sum
	case IsReserved(j.Name):
		return j.Name
	}
	return "job-" + j.Name
}

// Label returns the name of a job in its metrics.
func (m Machine) Label(j Job) string {
	if m.isUsual(j) {
		return j.Name
	}
	return j.Name + "@" + j.directory()
}

// StateDirectory returns where jobs keep their results. No variable changes it, so a shell and a scheduler agree.
func (m Machine) StateDirectory() string {
	if m.IsRoot {
		return m.Root.Path("/var/lib/etcdkit")
	}
	return filepath.Join(m.Home, ".local", "state", "etcdkit")
}

// MetricsFile returns the file with the metrics of a job.
func (m Machine) MetricsFile(j Job) string {
	id := m.ID(j)
	if id == string(Scan) { // as in the shipped unit
		id = "secrets"
	}
	return filepath.Join(m.StateDirectory(), id+".prom")
}

// ScratchDirectory returns a directory on a disk for the drills of a job, because /tmp is often in memory.
func (m Machine) ScratchDirectory(j Job) string {
	if m.IsRoot {
		return m.Root.Path("/var/cache/etcdkit/") + m.ID(j)
	}
	return filepath.Join(m.Home, ".cache", "etcdkit", m.ID(j))
}

// PossibleNames returns the names of all jobs that may be installed, for any directory. Their schedulers know which are.
func (m Machine) PossibleNames(ctx context.Context) []string {
	// Machine.Scheduler reports a table that cannot be read.
	ofSystem, _ := m.systemTable(ctx, Job{})
	ofUser, _ := m.userTable(ctx, Job{})
	texts := slices.Concat(ofSystem.lines, ofUser.lines)
	units, _ := os.ReadDir(m.unitDirectory())
	for _, unit := range units {
		texts = append(texts, unit.Name())
	}
	names := Kinds()
	pattern := regexp.MustCompile(`(?: job run |^` + unitPrefix + `job-)(` + NamePattern + `)`)
	for _, text := range texts {
		if found := pattern.FindStringSubmatch(text); found != nil {
			names = append(names, found[1])
		}
	}
	return names
}
