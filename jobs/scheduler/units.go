package scheduler

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/packaging"
)

const (
	shippedUnit = "etcdkit-backup"
	dropIn      = ".d/snapshot-init.conf" // systemd applies it after sandbox.conf
	timesDropIn = ".d/00-etcdkit.conf"    // systemd applies it before those of the operator, which therefore win
	sandboxFile = "etcdkit-.service.d/sandbox.conf"
	unitFolder  = "/etc/systemd/system/"
)

// chooseUnit returns the name of the units that have the job, or else a free one. The first main job of a machine gets the
// shipped name, and each further one that of its folder.
func (t *timer) chooseUnit() string {
	if t.job.Name != Main {
		return unitPrefix + t.machine.ID(t.job)
	}
	word, sum := t.job.directoryWords()
	names := []string{shippedUnit, shippedUnit + "-" + word, shippedUnit + "-" + word + "-" + sum}
	for _, wanted := range []string{t.job.variables(), ""} {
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
	text := readText(service)
	if line := environmentFile().FindStringSubmatch(text); line != nil {
		return strings.ReplaceAll(line[1], "%%", "%")
	}
	if config := unitWordIn(text, `.* job run \S+ --config `); config != "" {
		return Job{Config: strings.ReplaceAll(config, "$$", "$")}.variables()
	}
	isShipped := t.machine.IsRoot && name == shippedUnit
	if isShipped && (exists(t.machine.systemVariables()) || t.isEnabled(name)) {
		return t.machine.systemVariables()
	}
	return ""
}

// environmentFile matches a line that makes systemd load a file of variables. Its group is the path.
func environmentFile() *regexp.Regexp { return regexp.MustCompile(`(?m)^EnvironmentFile=-?(.+)$`) }

// loadsVariables reports whether systemd reads the variables of the job. For root, sandbox.conf has it do so unless the drop-in objects.
func (t *timer) loadsVariables() bool {
	own := readText(t.folder + t.service() + dropIn)
	return !strings.Contains(own, "\nEnvironmentFile=\n") || environmentFile().MatchString(own)
}

// program returns the binary in the drop-in of the service. Without one, systemd searches for it.
func (t *timer) program() string { return unitWordIn(readText(t.folder+t.service()+dropIn), "") }

// unitWordIn returns the word that unitWord has written into ExecStart, after what a pattern matches, or "".
func unitWordIn(unit, before string) string {
	found := regexp.MustCompile(`(?m)^ExecStart=` + before + `("(?:[^"\\]|\\.)*")`).FindStringSubmatch(unit)
	if found == nil {
		return ""
	}
	word, _ := strconv.Unquote(found[1]) // "" if somebody has edited it
	return strings.ReplaceAll(word, "%%", "%")
}

// systemVariables returns the file that the shipped units read.
func (m Machine) systemVariables() string { return m.Root.Path(SystemFolder + "/" + VariablesFile) }

// isInstalled reports whether the machine has a unit or a drop-in.
func (t *timer) isInstalled(name string) bool {
	ofPackages := []string{"/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/"}
	hasIt := func(directory string) bool { return t.machine.has(directory + name) }
	return exists(t.folder+name) || (t.machine.IsRoot && slices.ContainsFunc(ofPackages, hasIt))
}

// missingUnits returns the units that the machine lacks. Only root gets the shipped ones, because their sandbox needs root.
func (t *timer) missingUnits() contents {
	units := map[string]string{t.service(): t.plainService(), t.Name(): t.plainTimer()}
	if t.machine.IsRoot {
		shipped := t.unit
		if t.job.Name == Main {
			shipped = shippedUnit
		}
		for _, name := range []string{t.service(), t.Name()} {
			units[name] = cmp.Or(packaging.Unit(shipped+filepath.Ext(name)), units[name])
		}
		for _, name := range []string{sandboxFile, "etcdkit-failed@.service"} {
			units[name] = packaging.Unit(name)
		}
	}
	files := contents{}
	for name, content := range units {
		if !t.isInstalled(name) {
			files[t.folder+name] = content
		}
	}
	return files
}

func (t *timer) unitSection() string {
	return "[Unit]\nDescription=Job " + t.job.Name + " of etcdkit\n"
}

// plainService returns the service of a job for which none is shipped.
func (t *timer) plainService() string {
	head := t.unitSection()
	if t.machine.IsRoot {
		head += "Wants=network-online.target\nAfter=network-online.target\nOnFailure=etcdkit-failed@%n.service\n"
	}
	return head + "\n[Service]\nType=oneshot\n" + t.managedSettings()
}

func (t *timer) plainTimer() string {
	return t.unitSection() + "\n[Timer]\nRandomizedDelaySec=10min\n" + timerLines(Hourly) + "Persistent=yes\n\n[Install]\nWantedBy=timers.target\n"
}

// settings returns the files that give the units their command and their times. It deletes the times of a direct job.
func (t *timer) settings(s Schedule) contents {
	times := t.unitSection() + "\n[Timer]\nOnCalendar=\nRandomizedDelaySec=10min\n" + timerLines(s)
	if t.job.Kind.Traits().SkipsMissedRuns {
		times += "Persistent=no\n"
	}
	timer := t.folder + t.Name()
	return contents{t.folder + t.service() + dropIn: t.serviceDropIn(), timer + timesDropIn: times, timer + dropIn: ""}
}

// timerLines returns the times of a timer. The usual random delay, which keeps the nodes of a cluster from running at once,
// is too long for a short interval and for a time of day. A cron expression gets no delay, as under cron.
func timerLines(s Schedule) string {
	lines := "OnCalendar=" + s.calendar() + "\n"
	switch {
	case s.IsCron():
		lines += "RandomizedDelaySec=0\nAccuracySec=1s\n"
	case s.hasTimes() || s.interval() < time.Hour:
		lines += "RandomizedDelaySec=1min\n"
	}
	return lines
}

// checkSandbox refuses paths in the temporary directories, of which a service of root has its own. A test run could
// succeed there, and its backup would be lost.
func (t *timer) checkSandbox() error {
	root := t.machine.Root
	for _, path := range append([]string{t.job.Program, t.job.variables()}, t.job.Writes...) {
		if t.machine.IsRoot && isBelow(resolveLinks(path), root.Path("/tmp"), root.Path("/var/tmp")) {
			return hint.With(fmt.Errorf("cannot schedule the job: the service cannot see %s", path), "move it out of the temporary directory")
		}
	}
	return nil
}

func (t *timer) serviceDropIn() string {
	return "[Service]\nEnvironmentFile=\nExecStart=\n" + t.managedSettings() + t.writablePaths()
}

// managedSettings returns the lines that call job run, which has a time limit of its own. It also reads its variables
// itself. systemd must not, because it would log each line that begins with "export", including its secret.
func (t *timer) managedSettings() string {
	j := t.job
	return fmt.Sprintf("ExecStart=%s %s --config %s\nTimeoutStartSec=infinity\n",
		unitWord(j.Program), j.runCommand(), unitWord(strings.ReplaceAll(j.Config, "$", "$$")))
}

// writablePaths returns the lines that open the sandbox for the directories of the job.
func (t *timer) writablePaths() (lines string) {
	for _, directory := range slices.Compact(slices.Sorted(slices.Values(t.job.Writes))) {
		if resolved := resolveLinks(directory); t.machine.IsRoot && !isBelow(resolved, t.machine.Root.Path("/var/backups"), t.machine.Root.Path("/var/cache/etcdkit")) {
			lines += "ReadWritePaths=" + unitWord("-"+resolved) + "\n"
		}
	}
	return lines
}

func withoutSpecifiers(text string) string { return strings.ReplaceAll(text, "%", "%%") }

func unitWord(text string) string { return strconv.Quote(withoutSpecifiers(text)) }
