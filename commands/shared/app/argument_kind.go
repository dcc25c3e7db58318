package app

import "github.com/spf13/cobra"

// An ArgKind is what an argument or the value of a flag names. It decides what a shell offers.
type ArgKind byte

// The kinds of arguments. A plural means a list with commas.
const (
	ArgMore ArgKind = iota + 1 // any number of the previous kind
	ArgText                    // the user invents the value
	ArgBackup
	ArgBackupPath
	ArgContext
	ArgDiskLimits
	ArgFile
	ArgFolder
	ArgKey
	ArgLearner
	ArgLease
	ArgMember
	ArgMemberCount
	ArgMemberFolder
	ArgNamespaces
	ArgObject
	ArgOlderVersion
	ArgOneObject
	ArgPermission
	ArgRepository
	ArgRepositoryName
	ArgRepositorySettings
	ArgRole
	ArgRoleOfUser
	ArgSource
	ArgSourceKey
	ArgSourceOrLive
	ArgTarget
	ArgUser
	ArgJob
)

// Each byte of these annotations is an ArgKind.
const (
	argumentsMark  = "etcdkit_arguments"
	flagMarkPrefix = "etcdkit_flag_"
)

// Takes declares the kind of each argument. A test fails for a command with undeclared arguments.
func (m Marks) Takes(kinds ...ArgKind) Marks {
	m[argumentsMark] = string(kinds)
	return m
}

// FlagTakes declares the kind of a flag whose name means something else in other commands.
func (m Marks) FlagTakes(flag string, kind ArgKind) Marks {
	m[flagMarkPrefix+flag] = string([]ArgKind{kind})
	return m
}

// ArgKinds returns the kinds that cmd has declared with Takes.
func ArgKinds(cmd *cobra.Command) []ArgKind { return []ArgKind(cmd.Annotations[argumentsMark]) }

// FlagKind returns the kind that cmd has declared with FlagTakes.
func FlagKind(cmd *cobra.Command, flag string) (kind ArgKind, declared bool) {
	mark, declared := cmd.Annotations[flagMarkPrefix+flag]
	if !declared {
		return 0, false
	}
	return ArgKind(mark[0]), true
}

// Annotations that narrow what a SOURCE or a backup may be.
const (
	storedBytesMark    = "etcdkit_stored_bytes"
	inRepositoriesMark = "etcdkit_in_repositories"
	onNodeMark         = "etcdkit_on_node"
)

// ActsOnNode declares that the command changes the etcd of this node, whatever cluster a context or its SOURCE has.
func (m Marks) ActsOnNode() Marks {
	m[onNodeMark] = "true"
	return m
}

// ReadsStoredBytes declares that the command examines a SOURCE as it is stored, so it accepts no moment.
func (m Marks) ReadsStoredBytes() Marks {
	m[storedBytesMark] = "true"
	return m
}

// AcceptsMoments reports whether a SOURCE of cmd may be a moment of a change log.
func AcceptsMoments(cmd *cobra.Command) bool { return cmd.Annotations[storedBytesMark] == "" }

// OnlyInRepositories declares that the backups of the command cannot be single files.
func (m Marks) OnlyInRepositories() Marks {
	m[inRepositoriesMark] = "true"
	return m
}

// AcceptsFiles reports whether a backup of cmd may be a single file.
func AcceptsFiles(cmd *cobra.Command) bool { return cmd.Annotations[inRepositoriesMark] == "" }
