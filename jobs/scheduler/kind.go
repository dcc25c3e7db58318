package scheduler

import (
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Kind is what a job does. A job that has the name of a kind is of that kind, unless it says otherwise.
type Kind string

// The kinds of jobs.
const (
	Backup Kind = "backup"
	Verify Kind = "verify"
	Age    Kind = "age"
	Health Kind = "health"
	Scan   Kind = "scan"
	Defrag Kind = "defrag"
	Prune  Kind = "prune"
)

// Main is the name of the job that snapshot init installs.
const Main = string(Backup)

// TestBackup is the flag with which a save marks its backup as that of a test run.
const TestBackup = "--label=" + timeline.TestLabel + "=true"

// Kinds returns the names of all kinds.
func Kinds() []string {
	return []string{"backup", "verify", "age", "health", "scan", "defrag", "prune"}
}

// IsKind reports whether a name is that of a kind.
func IsKind(name string) bool { return slices.Contains(Kinds(), name) }

// IsReserved reports whether only a job of that kind can have a name. Its units and metrics then have no prefix or label.
// Jobs of any kind may be called prune, because they are older than that kind.
func IsReserved(name string) bool { return IsKind(name) && Kind(name) != Prune }

// Traits are what the jobs of a kind do.
type Traits struct {
	Command string // of etcdkit
	// Defaults are settings by key or flag. They are those of the shipped units.
	Defaults map[string]string
	// Inherits are the settings that a repository without a key gets from @main. They are never retention rules.
	Inherits []string
	// TestFlags keep a test run from having a lasting effect.
	TestFlags []string

	UsesCluster      bool
	UsesRepository   bool
	WritesRepository bool
	HasMetrics       bool // the command has --metrics-file
	Retries          bool // a scheduled run tries again while etcd or the store is away
	ShowsWarnings    bool // also when it passes under cron, which mails them
	SkipsMissedRuns  bool // a run that was due while the machine was off is not made up
}

// Traits returns the row of a kind. It is the zero value for an unknown one.
func (k Kind) Traits() Traits {
	const on = "true"
	return map[Kind]Traits{
		Backup: {
			Command:     "snapshot save",
			Defaults:    map[string]string{"schedule": "hourly", "time-limit": "2h", "cluster": on, "require-quorum": on, "no-create": on},
			Inherits:    []string{"encrypt-to", "compress", "node-files", "include", "sign-with", "sign-password-file", "trust"},
			TestFlags:   []string{NoPrune, TestBackup, "--keep=false", "--legal-hold=false"},
			UsesCluster: true, UsesRepository: true, WritesRepository: true, HasMetrics: true, Retries: true,
			ShowsWarnings: true, // such as of a member that could not send its snapshot
		},
		Verify: {
			Command:        "snapshot verify",
			Defaults:       map[string]string{"schedule": "weekly", "time-limit": "4h", "drill": on},
			Inherits:       []string{"identity", "sign-with", "sign-password-file", "trust"},
			UsesRepository: true, WritesRepository: true, Retries: true,
		},
		Age: {
			Command:        "snapshot age",
			Defaults:       map[string]string{"schedule": "hourly", "time-limit": "10m", "max": "3h", "verified-max": "8d"},
			Inherits:       []string{"trust"},
			UsesRepository: true, HasMetrics: true,
		},
		Health: {
			Command:     "health",
			Defaults:    map[string]string{"schedule": "5m", "time-limit": "2m"},
			UsesCluster: true, HasMetrics: true,
		},
		Scan: {
			Command:     "secrets scan",
			Defaults:    map[string]string{"schedule": "daily", "time-limit": "2h"},
			UsesCluster: true, HasMetrics: true, Retries: true,
		},
		Defrag: {
			Command:         "defrag-all",
			Defaults:        map[string]string{"schedule": "weekly", "time-limit": "2h", "wait-for-lock": "30m"},
			TestFlags:       []string{"--dry-run"},
			UsesCluster:     true,
			SkipsMissedRuns: true, // it must not block a member right after a reboot, at any time of day
		},
		Prune: {
			Command:        "snapshot prune",
			Defaults:       map[string]string{"schedule": "daily", "time-limit": "2h"},
			Inherits:       []string{"sign-with", "sign-password-file", "trust"},
			TestFlags:      []string{"--dry-run"},
			UsesRepository: true, WritesRepository: true,
		},
	}[k]
}
