package backupjob

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/owner"
	"github.com/etcdkit/etcdkit/packaging"
)

const (
	timer      = "etcdkit-backup.timer"
	service    = "etcdkit-backup.service"
	dropIn     = ".d/snapshot-init.conf" // systemd applies it after sandbox.conf
	unitFolder = "/etc/systemd/system/"
	cronFile   = "/etc/cron.d/etcdkit"
)

// ErrOtherJob means that the machine already has a job with other settings.
var ErrOtherJob = errors.New("refusing to change the backup job that exists")

// Machine is where a job is installed, and for whom.
type Machine struct {
	Root       string // stands for the root folder; "" means that of this machine
	IsRoot     bool
	User       string
	ConfigHome string // of a user who is not root
}

// Installation is what it takes to schedule a job.
type Installation struct {
	Name  string            // of the timer, or of the place with the cron line
	Files map[string]string // to write, by path

	commands [][]string
	input    string // of the commands
}

// Plan returns how to schedule a job, and changes nothing.
func (m Machine) Plan(ctx context.Context, j Job) (*Installation, error) {
	hasSystemd := m.has("/run/systemd/system")
	_, noCrontab := exec.LookPath("crontab")
	switch {
	case m.IsRoot && hasSystemd && savingLine(readText(m.Root+cronFile)) == "":
		return m.systemTimer(j)
	case m.IsRoot && m.has("/etc/cron.d") && (m.has("/usr/sbin/cron") || m.has("/usr/sbin/crond")):
		return m.systemCron(j)
	case !m.IsRoot && hasSystemd && m.User != "" && m.has("/var/lib/systemd/linger/"+m.User):
		return m.userTimer(j)
	case noCrontab == nil:
		return crontab(ctx, j)
	case hasSystemd && !m.IsRoot:
		return nil, hint.With(errors.New("cannot schedule backups: there is no cron, and your timers stop when you log out"),
			"keep them running:%s", hint.Command("loginctl", "enable-linger"))
	}
	return nil, hint.With(errors.New("cannot schedule backups: found neither systemd nor cron"), "install cron, or omit --schedule")
}

func (m Machine) has(path string) bool {
	_, err := os.Lstat(m.Root + path)
	return err == nil
}

// readText returns "" for a file that cannot be read.
func readText(path string) string {
	raw, _ := regular.ReadFile(path, maxFileSize)
	return string(raw)
}

// systemTimer enables the shipped timer. Drop-ins have what differs from it.
func (m Machine) systemTimer(j Job) (*Installation, error) {
	if err := m.checkSandbox(j); err != nil {
		return nil, err
	}
	in, dir := newTimer("systemctl"), m.Root+unitFolder
	calendar := ""
	if j.Schedule != Hourly {
		calendar = fmt.Sprintf("[Unit]\nDescription=Back up etcd %s\n\n[Timer]\nOnCalendar=\nOnCalendar=%[1]s\n", j.Schedule)
	}
	if err := errors.Join(in.add(dir+timer+dropIn, calendar), in.add(dir+service+dropIn, m.serviceDropIn(j))); err != nil {
		return nil, err
	}
	if len(in.Files) > 0 && m.has(unitFolder+"timers.target.wants/"+timer) {
		return nil, hint.With(fmt.Errorf("%w: %s is enabled with other settings", ErrOtherJob, timer),
			"omit --schedule, or disable it first:%s", hint.Command("systemctl", "disable", "--now", timer))
	}
	units, err := packaging.BackupUnits()
	if err != nil {
		return nil, err
	}
	folders := []string{unitFolder, "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/"}
	return in, fs.WalkDir(units, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || slices.ContainsFunc(folders, func(folder string) bool { return m.has(folder + name) }) {
			return err
		}
		content, err := fs.ReadFile(units, name)
		in.Files[dir+name] = string(content)
		return err
	})
}

// checkSandbox returns an error if the job works in a shell of root, but would fail as a service.
func (m Machine) checkSandbox(j Job) error {
	for _, path := range []string{j.Program, j.Variables, j.Folder} {
		if isBelow(path, m.Root+"/tmp", m.Root+"/var/tmp") {
			return hint.With(fmt.Errorf("cannot schedule backups: the service cannot see %s", path), "move it out of the temporary folder")
		}
	}
	if ids := owner.Of(j.Folder); j.Folder != "" && ids != nil && ids.UID != os.Geteuid() {
		return hint.With(fmt.Errorf("cannot schedule backups: %s belongs to another user", j.Folder), "choose a folder of root, or run the command as that user")
	}
	return nil
}

func (m Machine) serviceDropIn(j Job) (lines string) {
	if j.Variables != filepath.Join(m.Root+SystemFolder, VariablesFile) {
		lines += "EnvironmentFile=\nEnvironmentFile=" + withoutSpecifiers(j.Variables) + "\n"
	}
	if j.Folder != "" && !isBelow(j.Folder, m.Root+"/var/backups") {
		lines += "ReadWritePaths=" + unitWord("-"+j.Folder) + "\n"
	}
	if j.Program != m.Root+"/usr/local/bin/etcdkit" && j.Program != m.Root+"/usr/bin/etcdkit" {
		lines += "ExecStart=\nExecStart=" + unitWord(j.Program) + " " + saveCluster + " $" + FlagsVariable + " --metrics-file /var/lib/etcdkit/backup.prom\n"
	}
	if lines == "" {
		return ""
	}
	return "[Service]\n" + lines
}

func withoutSpecifiers(text string) string { return strings.ReplaceAll(text, "%", "%%") }

func unitWord(text string) string { return strconv.Quote(withoutSpecifiers(text)) }

// userTimer has units of its own, because the sandbox of the shipped ones needs root.
func (m Machine) userTimer(j Job) (*Installation, error) {
	const head = "[Unit]\nDescription=Back up etcd\n\n"
	in, dir := newTimer("systemctl", "--user"), m.ConfigHome+"/systemd/user/"
	return in, errors.Join(
		in.add(dir+service, fmt.Sprintf(head+"[Service]\nType=oneshot\nEnvironmentFile=%s\nExecStart=%s %s\nTimeoutStartSec=2h\n",
			withoutSpecifiers(j.Variables), unitWord(j.Program), saveLine)),
		in.add(dir+timer, fmt.Sprintf(head+"[Timer]\nOnCalendar=%s\nRandomizedDelaySec=10min\nPersistent=yes\n\n[Install]\nWantedBy=timers.target\n", j.Schedule)))
}

func newTimer(systemctl ...string) *Installation {
	return &Installation{Name: timer, Files: map[string]string{}, commands: [][]string{
		slices.Concat(systemctl, []string{"daemon-reload"}), slices.Concat(systemctl, []string{"enable", "--now", timer}),
	}}
}

// add plans a file, unless it exists. Without content, there must be no such file.
func (in *Installation) add(path, content string) error {
	switch readText(path) {
	case content:
	case "":
		in.Files[path] = content
	default:
		return hint.With(fmt.Errorf("%w: %s has other settings", ErrOtherJob, path), "omit --schedule, or delete that file first")
	}
	return nil
}

func (m Machine) systemCron(j Job) (*Installation, error) {
	in := &Installation{Name: m.Root + cronFile}
	before, err := regular.ReadFile(in.Name, maxFileSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	after, err := j.addTo(string(before), "root", in.Name)
	if after != string(before) {
		in.Files = map[string]string{in.Name: after}
	}
	return in, err
}

func crontab(ctx context.Context, j Job) (*Installation, error) {
	in, list := &Installation{Name: "your crontab"}, exec.CommandContext(ctx, "crontab", "-l")
	var complaint strings.Builder
	list.Env, list.Stderr = append(list.Environ(), "LC_ALL=C"), &complaint
	before, err := list.Output()
	if err != nil && !regexp.MustCompile(`no crontab|No such file`).MatchString(complaint.String()) { // an unread table must not be replaced
		return nil, fmt.Errorf("crontab -l: %w: %s", err, strings.TrimSpace(complaint.String()))
	}
	in.input, err = j.addTo(string(before), "", in.Name)
	if in.input != string(before) {
		in.commands = [][]string{{"crontab", "-"}}
	}
	return in, err
}

// savingLine returns the line of a table of cron that saves to the repository, or "".
func savingLine(table string) string {
	return regexp.MustCompile(`(?m)^[^#\n]*` + saveCommand + `( .*)?$`).FindString(table)
}

// addTo returns a table of cron that has the job. A line with another time of day or other flags counts as the job.
func (j Job) addTo(table, user, name string) (string, error) {
	line := savingLine(table)
	if line == "" {
		return strings.TrimPrefix(strings.TrimSuffix(table, "\n")+"\n", "\n") + j.cronLine(user), nil
	}
	when := map[Schedule]string{Hourly: `^\d+ \* \* \* \* `, Daily: `^\d+ \d+ \* \* \* `}[j.Schedule]
	if !regexp.MustCompile(when).MatchString(line) || !strings.Contains(line, j.Variables) {
		return table, hint.With(fmt.Errorf("%w: %s has a line with other settings", ErrOtherJob, name), "omit --schedule, or delete that line first")
	}
	return table, nil
}

// Apply schedules the job.
func (in *Installation) Apply(ctx context.Context) error {
	for _, path := range slices.Sorted(maps.Keys(in.Files)) {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if info, err := os.Stat(path); err == nil { // other lines for cron can contain secrets
			mode = info.Mode().Perm()
		}
		if err := wholefile.Write(path, []byte(in.Files[path]), mode); err != nil {
			return err
		}
	}
	for _, args := range in.commands {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Stdin = strings.NewReader(in.input)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", hint.ShellLine(args...), err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}
