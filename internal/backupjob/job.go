// Package backupjob describes the scheduled job that takes backups: its variables, and its timer or cron line.
package backupjob

import (
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// The names that the shipped units and the guides use.
const (
	SystemFolder  = "/etc/etcdkit"
	VariablesFile = "backup.env"
	KeyFile       = "backup.key"
	Repository    = "main"
	// MaxAgeVariable is the limit of etcdkit-age.service.
	MaxAgeVariable = "BACKUP_MAX_AGE"
	// FlagsVariable has more flags for etcdkit-backup.service.
	FlagsVariable = "BACKUP_FLAGS"
	// NoCreate makes a job fail if the repository is gone, as with an unmounted disk.
	NoCreate = "--no-create"
)

// Schedule says how often the job runs. The values are also those of OnCalendar in systemd.
type Schedule string

// The schedules.
const (
	Hourly Schedule = "hourly"
	Daily  Schedule = "daily"
)

// MaxAge returns the age of the newest backup at which the check fails: the interval, and two hours for a save.
func (s Schedule) MaxAge() string {
	if s == Daily {
		return "26h"
	}
	return "3h"
}

// Job takes the backups on one machine.
type Job struct {
	Schedule  Schedule
	Host      string // selects the minute, so that the nodes of a cluster seldom save at once
	Program   string // its absolute path
	Variables string // the path of the VariablesFile
	Folder    string // of the repository; "" for a remote one
}

const (
	saveCommand = "snapshot save @" + Repository
	saveCluster = saveCommand + " --cluster --require-quorum"
	saveLine    = saveCluster + " " + NoCreate
	cronPath    = "PATH=/usr/local/bin:/usr/bin:/bin"
)

// cronLine returns a line for /etc/cron.d, or for a crontab if user is "".
func cronLine(when, user, variables, program, args string) string {
	line := fmt.Sprintf("%s set -a; . %s; %s %s --quiet", strings.TrimSpace(when+" "+user), hint.ShellLine(variables), hint.ShellLine(program), args)
	return strings.ReplaceAll(line, "%", `\%`)
}

func (j Job) cronLine(user string) string {
	hour := "*"
	if j.Schedule == Daily {
		hour = "0"
	}
	when := fmt.Sprintf("%d %s * * *", crc32.ChecksumIEEE([]byte(j.Host))%60, hour)
	return cronLine(when, user, j.Variables, j.Program, saveLine) + "\n"
}

// CheckLines returns the lines of /etc/cron.d for the machine that checks the backups.
func CheckLines(variables, maxAge string) []string {
	return []string{
		cronPath,
		cronLine("23 3 * * 0", "root", variables, "etcdkit", "snapshot verify @"+Repository+" --drill"),
		cronLine("47 * * * *", "root", variables, "etcdkit", "snapshot age @"+Repository+" --max "+maxAge+" --verified-max 8d"),
	}
}

// isBelow reports whether path is one of the folders, or inside one.
func isBelow(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(filepath.Clean(path)+"/", folder+"/") })
}
