package backupjob

import "slices"

// Kind is what a job does. A job that has the name of a kind is of that kind.
type Kind string

// The kinds of jobs.
const (
	Backup Kind = "backup"
	Verify Kind = "verify"
	Age    Kind = "age"
	Health Kind = "health"
	Scan   Kind = "scan"
	Defrag Kind = "defrag"
)

// Main is the name of the job that snapshot init installs.
const Main = string(Backup)

// Kinds returns the names of all kinds.
func Kinds() []string { return []string{"backup", "verify", "age", "health", "scan", "defrag"} }

// IsKind reports whether a name is that of a kind.
func IsKind(name string) bool { return slices.Contains(Kinds(), name) }

// Command returns the command of etcdkit that the kind runs.
func (k Kind) Command() string {
	return map[Kind]string{
		Backup: "snapshot save", Verify: "snapshot verify", Age: "snapshot age",
		Health: "health", Scan: "secrets scan", Defrag: "defrag-all",
	}[k]
}

// UsesRepository reports whether the command takes a repository.
func (k Kind) UsesRepository() bool { return k == Backup || k == Verify || k == Age }

// UsesCluster reports whether the command needs a running cluster.
func (k Kind) UsesCluster() bool { return k != Verify && k != Age }
