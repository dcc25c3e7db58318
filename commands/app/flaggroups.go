package app

import (
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/internal/output"
)

// HelpWidth is the width of help pages in a pipe.
const HelpWidth = 80

// flagGroup is a part of the flags of a command with many of them.
type flagGroup struct {
	title string
	names string // of the flags, the most important one first
}

// flagGroups returns the groups of a command's flags, or nil if they are one list. path is
// the path of the command without the name of the program. Flags that no group names form
// the last one.
func flagGroups(path string) []flagGroup {
	switch path {
	case "health":
		return []flagGroup{
			{"What to check", "only-endpoints hash require strict watch"},
			{"Before an upgrade", "upgrade-to snapshot repository trust"},
			{"Limits for warnings", "max-latency max-fsync max-commit min-events max-lag max-fragmentation min-free quota-warning quota-critical cert-expiry"},
		}
	case "defrag-all":
		return []flagGroup{
			{"Which members", "all members skip-leader min-fragmentation min-free min-quota-used"},
			{"What to do", "dry-run compact keep continue-on-error pause gate-timeout stall-timeout"},
			{"Free disk space", "data-dir disk-free"},
		}
	case "get":
		return []flagGroup{
			{"Which keys", "prefix from-key limit rev min-mod-rev max-mod-rev min-create-rev max-create-rev"},
			{"What to print", "keys-only print-value-only raw null text count-only sort-by order exit-missing"},
		}
	case "kube get":
		return []flagGroup{
			{"Which objects", "namespace all-namespaces selector field-selector ignore-not-found from rev consistency etcd-prefix encryption-config"},
			{"Watching", "watch watch-only output-watch-events"},
			{"What to print", "sort-by no-headers show-labels label-columns show-kind show-managed-fields show-secrets"},
		}
	case "options":
		return []flagGroup{
			{"Cluster", "endpoints context all-contexts config discover discovery-srv discovery-srv-name insecure-discovery resolve expect-cluster-id"},
			{"Certificates", "cacert cert key insecure-transport insecure-skip-tls-verify"},
			{"User", "user password-file password auth-jwt-token"},
			{"Output", "output write-out quiet color hex debug"},
			{"Safety", "yes force no-journal"},
			{"Limits", "command-timeout dial-timeout keepalive-time keepalive-timeout max-request-bytes max-recv-bytes"},
		}
	}
	return backupFlagGroups(path)
}

// backupFlagGroups is flagGroups for the commands that work with repositories.
func backupFlagGroups(path string) []flagGroup {
	const rules = "keep-last keep-hourly keep-daily keep-weekly keep-monthly keep-yearly keep-within max-size keep-log keep-by-member"
	switch path {
	case "snapshot save":
		return []flagGroup{
			{"What to save", "cluster require-quorum no-create skip-unchanged compress label overwrite"},
			{"Which backups to keep", "keep " + rules},
			{"Encryption, signatures and locks", "encrypt-to sign-with sign-password-file trust lock-until legal-hold"},
			{"Monitoring", "metrics-file ping-url"},
			{"Speed and time limits", "stage limit-upload hold-stream parallel part-size max-duration stall-timeout"},
		}
	case "snapshot restore":
		return []flagGroup{
			{"New member", "data-dir name initial-cluster initial-advertise-peer-urls plan move-aside owner wal-dir"},
			{"What to restore", "to-revision to-time any-quorum older-ok source-wal-dir identity trust"},
			{"New history", "bump-revision mark-compacted initial-cluster-token unknown-lease-ttl"},
		}
	case "snapshot archive":
		return []flagGroup{
			{"What to store, and when", "cluster once interval max-size base-every compress"},
			{"Encryption, signatures and locks", "encrypt-to sign-with sign-password-file trust lock-until"},
			{"If the repository fails", "spool spool-size"},
		}
	case "config set-repository":
		return []flagGroup{
			{"Which backups to keep", rules},
			{"Encryption and signatures", "encrypt-to identity sign-with sign-password-file trust"},
		}
	case "snapshot prune":
		return []flagGroup{
			{"Which backups to keep", rules},
			{"Which backups to check", "cluster-id lineage trust"},
			{"Signed logs", "sign-with sign-password-file"},
		}
	}
	return nil
}

// FlagUsages describes the flags of a command that are not hidden, in groups if there are
// many of them.
func FlagUsages(path string, flags *pflag.FlagSet, width int) string {
	groups := flagGroups(path)
	if groups == nil {
		return flagList(flags, width)
	}
	ordered := pflag.NewFlagSet(path, pflag.ContinueOnError)
	ordered.SortFlags = false
	titles := map[string]string{} // by the first flag of a group
	add := func(title string, f *pflag.Flag) string {
		if f == nil || f.Hidden || ordered.Lookup(f.Name) != nil {
			return title
		}
		ordered.AddFlag(f)
		titles[f.Name] = title
		return ""
	}
	for _, g := range groups {
		title := g.title
		for name := range strings.FieldsSeq(g.names) {
			title = add(title, flags.Lookup(name))
		}
	}
	title := "Other"
	if !ordered.HasFlags() { // "options" has groups only for the global flags
		title = ""
	}
	flags.VisitAll(func(f *pflag.Flag) { title = add(title, f) })

	var text strings.Builder
	name := regexp.MustCompile(`^(?:      |  -\w, )--([\w-]+)`) // a flag, and not a line of its description
	for line := range strings.Lines(flagList(ordered, width)) { // one call, so that all groups have the same columns
		if found := name.FindStringSubmatch(line); found != nil && titles[found[1]] != "" {
			text.WriteString("  " + titles[found[1]] + "\n")
		}
		text.WriteString(line)
	}
	return text.String()
}

// flagList describes flags as pflag does, but leaves more room for the descriptions.
func flagList(flags *pflag.FlagSet, width int) string {
	var terms []output.Term
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		one := pflag.NewFlagSet(f.Name, pflag.ContinueOnError)
		one.AddFlag(f)
		line := one.FlagUsages()
		_, text, _ := strings.Cut(strings.TrimLeft(line, " "), "  ")
		terms = append(terms, output.Term{Name: strings.TrimSuffix(line, "  "+text), Text: text})
	})
	return output.Terms(terms, width)
}
