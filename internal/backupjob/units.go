package backupjob

import (
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/owner"
	"github.com/etcdkit/etcdkit/packaging"
)

const (
	shippedUnit = "etcdkit-backup"
	dropIn      = ".d/snapshot-init.conf" // systemd applies it after sandbox.conf
	unitFolder  = "/etc/systemd/system/"
)

// chooseUnit returns the name of the units that have the job, or else a free one. The first job of a machine gets the
// shipped name, and each further one that of its folder.
func (t *timer) chooseUnit() string {
	folder := filepath.Dir(t.job.Variables)
	word := regexp.MustCompile(`[^A-Za-z0-9_]+`).ReplaceAllString(strings.TrimPrefix(filepath.Base(folder), "etcdkit-"), "_")
	names := []string{shippedUnit, shippedUnit + "-" + word, fmt.Sprintf("%s-%s-%08x", shippedUnit, word, crc32.ChecksumIEEE([]byte(folder)))}
	for _, wanted := range []string{t.job.Variables, ""} {
		if i := slices.IndexFunc(names, func(name string) bool { return t.variablesOf(name) == wanted }); i >= 0 {
			return names[i]
		}
	}
	return names[len(names)-1]
}

// variablesOf returns the file of variables of the job that has the units of a name, or "" if the name is free.
func (t *timer) variablesOf(name string) string {
	service := t.folder + name + ".service"
	if t.machine.IsRoot {
		service += dropIn
	}
	if line := regexp.MustCompile(`(?m)^EnvironmentFile=(.+)$`).FindStringSubmatch(readText(service)); line != nil {
		return strings.ReplaceAll(line[1], "%%", "%")
	}
	isShipped := t.machine.IsRoot && name == shippedUnit
	if isShipped && (exists(t.machine.systemVariables()) || t.isEnabled(name)) {
		return t.machine.systemVariables()
	}
	return ""
}

// systemVariables returns the file that the shipped units read.
func (m Machine) systemVariables() string { return filepath.Join(m.Root+SystemFolder, VariablesFile) }

// systemUnits returns the shipped units that the machine lacks, and drop-ins with what differs from them.
func (t *timer) systemUnits(s Schedule) (contents, error) {
	if err := t.checkSandbox(); err != nil {
		return nil, err
	}
	files := contents{t.folder + t.Name() + dropIn: "", t.folder + t.service() + dropIn: t.serviceDropIn()}
	if s != Hourly {
		files[t.folder+t.Name()+dropIn] = fmt.Sprintf("[Unit]\nDescription=Back up etcd %s\n\n[Timer]\nOnCalendar=\n%s", s.Phrase(), timerLines(s))
	}
	units, err := packaging.BackupUnits()
	if err != nil {
		return nil, err
	}
	folders := []string{unitFolder, "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/"}
	return files, fs.WalkDir(units, ".", func(shipped string, entry fs.DirEntry, err error) error {
		name := strings.Replace(shipped, shippedUnit, t.unit, 1)
		isInstalled := slices.ContainsFunc(folders, func(folder string) bool { return t.machine.has(folder + name) })
		if err != nil || entry.IsDir() || isInstalled {
			return err
		}
		content, err := fs.ReadFile(units, shipped)
		files[t.folder+name] = string(content)
		return err
	})
}

// timerLines returns the times of a timer. The usual random delay, which keeps the nodes of a cluster from saving at once,
// is too long for a short interval.
func timerLines(s Schedule) string {
	lines := "OnCalendar=" + s.calendar() + "\n"
	if s < Hourly {
		lines += "RandomizedDelaySec=1min\n"
	}
	return lines
}

// checkSandbox returns an error for known reasons why a job works in a shell of root, but not as a service. The test
// run would find them too, but only after the settings are stored.
func (t *timer) checkSandbox() error {
	j, root := t.job, t.machine.Root
	for _, path := range []string{j.Program, j.Variables, j.Folder} {
		if path != "" && isBelow(resolveLinks(path), root+"/tmp", root+"/var/tmp") {
			return hint.With(fmt.Errorf("cannot schedule backups: the service cannot see %s", path), "move it out of the temporary folder")
		}
	}
	if ids := owner.Of(j.Folder); j.Folder != "" && ids != nil && ids.UID != os.Geteuid() {
		return hint.With(fmt.Errorf("cannot schedule backups: %s belongs to another user", j.Folder), "choose a folder of root, or run the command as that user")
	}
	return nil
}

func (t *timer) serviceDropIn() (lines string) {
	j, root := t.job, t.machine.Root
	hasOwnUnits := t.unit != shippedUnit
	if hasOwnUnits || j.Variables != t.machine.systemVariables() {
		lines += "EnvironmentFile=\nEnvironmentFile=" + withoutSpecifiers(j.Variables) + "\n"
	}
	if folder := resolveLinks(j.Folder); j.Folder != "" && !isBelow(folder, root+"/var/backups") {
		lines += "ReadWritePaths=" + unitWord("-"+folder) + "\n"
	}
	isUsualProgram := j.Program == root+"/usr/local/bin/etcdkit" || j.Program == root+"/usr/bin/etcdkit"
	if hasOwnUnits || !isUsualProgram {
		lines += fmt.Sprintf("ExecStart=\nExecStart=%s %s $%s --metrics-file /var/lib/etcdkit/%s.prom\n",
			unitWord(j.Program), saveCluster, FlagsVariable, strings.TrimPrefix(t.unit, "etcdkit-"))
	}
	if lines == "" {
		return ""
	}
	return "[Service]\n" + lines
}

// userUnits returns units of their own, because the sandbox of the shipped ones needs root. A service that exists
// stays, because its flags are the user's to edit.
func (t *timer) userUnits(s Schedule) contents {
	const head = "[Unit]\nDescription=Back up etcd\n\n"
	files := contents{t.folder + t.Name(): head + "[Timer]\nRandomizedDelaySec=10min\n" + timerLines(s) + "Persistent=yes\n\n[Install]\nWantedBy=timers.target\n"}
	if !exists(t.folder + t.service()) {
		files[t.folder+t.service()] = fmt.Sprintf(head+"[Service]\nType=oneshot\nEnvironmentFile=%s\nExecStart=%s %s\nTimeoutStartSec=2h\n",
			withoutSpecifiers(t.job.Variables), unitWord(t.job.Program), saveLine)
	}
	return files
}

func withoutSpecifiers(text string) string { return strings.ReplaceAll(text, "%", "%%") }

func unitWord(text string) string { return strconv.Quote(withoutSpecifiers(text)) }
