package commands

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/completions"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/secrets"
)

// argumentCompleter returns the completer for the arguments of a command, or nil.
func argumentCompleter(cmd *cobra.Command) completer {
	var each []completer
	for place, kind := range app.ArgKinds(cmd) {
		if kind == app.ArgMore {
			if place == 1 {
				return each[0]
			}
			return offerAfter(place-1, offerInOrder(each...), each[place-1])
		}
		each = append(each, kindCompleter(kind, place))
	}
	if each == nil {
		return nil
	}
	return offerInOrder(each...)
}

// kindCompleter returns the completer for a kind of argument at this place.
func kindCompleter(kind app.ArgKind, place int) completer {
	return map[app.ArgKind]completer{
		app.ArgBackup:             offerBackups,
		app.ArgBackupPath:         offerBackupPaths,
		app.ArgContext:            offerContexts,
		app.ArgDiskLimits:         offerList(offerWords(affixed("", disk.MetricNames(), "=")...)),
		app.ArgFile:               offerFiles,
		app.ArgFolder:             offerFolders,
		app.ArgJob:                offerJobs,
		app.ArgKey:                offerKeys,
		app.ArgLearner:            offerLive(completions.Learners),
		app.ArgLease:              offerLive(completions.Leases),
		app.ArgMember:             offerMembers,
		app.ArgMemberCount:        offerWords("1", "2", "3", "4", "5"),
		app.ArgMemberFolder:       offerMemberValue(offerFolderNames),
		app.ArgNamespaces:         offerList(offerNamespaces),
		app.ArgObject:             offerObjects(place, false),
		app.ArgOneObject:          offerObjects(place, true),
		app.ArgOlderVersion:       offerWords("3.5", "3.6"),
		app.ArgPermission:         offerWords("read", "write", "readwrite"),
		app.ArgRepository:         offerRepositories,
		app.ArgRepositoryName:     func(_ context.Context, p *prompt) []string { return p.repositoryNames() },
		app.ArgRepositorySettings: offerList(offerWords(settings.RepositorySettings()...)),
		app.ArgRole:               offerLive(completions.Roles),
		app.ArgRoleOfUser:         offerRolesOfUser,
		app.ArgSource:             offerSources,
		app.ArgSourceKey:          offerSourceKeys,
		app.ArgSourceOrLive:       offerSourcesOrLive,
		app.ArgTarget:             offerTargets,
		app.ArgText:               offerNothing,
		app.ArgUser:               offerLive(completions.Users),
	}[kind]
}

// flagCompleter returns the completer for the value of a flag, or nil.
func flagCompleter(cmd *cobra.Command, flag string) completer {
	if f := cmd.Flag(flag); f != nil && app.DeclaredValues(f) != nil {
		return offerWords(app.DeclaredValues(f)...)
	}
	if kind, declared := app.FlagKind(cmd, flag); declared {
		return kindCompleter(kind, 0)
	}
	flag = strings.Replace(flag, "to-s3-", "s3-", 1)
	if words := valuesOf(flag); words != "" {
		return offerWords(strings.Fields(words)...)
	}
	if c := pathCompleter(flag); c != nil {
		return c
	}
	return nameCompleter(flag)
}

// valuesOf returns the values of a flag that accepts only a few, or "".
func valuesOf(flag string) string {
	switch flag {
	case "bump-revision":
		return "auto none"
	case "by":
		return "resource namespace manager object"
	case "color":
		return "auto always never"
	case "compress":
		return "none zstd"
	case "consistency":
		return "l s"
	case "discover":
		return "auto none " + strings.Join(distro.Names(), " ")
	case "level":
		return "stored decoded restored"
	case "load":
		return "small medium large xLarge"
	case "s3-addressing":
		return "auto path dns"
	case "s3-checksum":
		return "auto crc32c sha256 md5 none"
	case "s3-sse":
		return "s3 kms: c:"
	case "types":
		return "Normal Warning"
	case "target-version":
		return "3.5 3.6 3.7"
	}
	return ""
}

// pathCompleter is flagCompleter for flags that name files, folders and backups.
func pathCompleter(flag string) completer {
	switch flag {
	case "cacert", "cert", "key", "dest-cacert", "dest-cert", "dest-key", "checkpoint", "compare", "report", "sign-with", "snapshot", "include":
		return offerFiles
	case "identity", "encrypt-to", "trust":
		return offerFileList
	case "data-dir", "wal-dir", "source-wal-dir", "scratch", "spool", "stage", "files-to":
		return offerFolders
	case "config":
		return offerFilesOr(settings.NoFile)
	case "encryption-config":
		return offerFilesOr("auto")
	case "from":
		return offerSources
	case "repository":
		return offerRepositories
	case "cluster-id", "continues":
		return offerClusterIDs
	case "lineage", "supersede":
		return offerLineages
	case "to-revision":
		return offerRevisions
	case "to-time":
		return offerTimes
	}
	if strings.HasSuffix(flag, "-file") {
		return offerFiles
	}
	return nil
}

// nameCompleter is flagCompleter for the other flags.
func nameCompleter(flag string) completer {
	switch flag {
	case "write-out", "output":
		return offerFormats
	case "context":
		return offerContextList
	case "unset":
		return offerList(offerSettings)
	case "endpoints":
		return offerEndpoints
	case "members":
		return offerList(offerLive(completions.Members))
	case "abort":
		return offerLive(completions.MemberIDs)
	case "disk-free":
		return offerMemberValue(offerNothing)
	case "lease":
		return offerLive(completions.Leases)
	case "namespace":
		return offerNamespaces
	case "resource":
		return offerList(offerResourceOrPair)
	case "etcd-prefix":
		return offerList(offerEtcdPrefixes)
	case "field-selector":
		return offerList(offerFieldConditions)
	case "selector":
		return offerList(offerLabelConditions)
	case "label-columns":
		return offerList(offerLabels)
	case "sort-by":
		return offerColumns
	case "pattern":
		return offerWords(disk.Patterns()...)
	case "require":
		return offerList(offerWords("certs", "hash", "members", "metrics", "reads", "version"))
	case "place":
		return offerList(offerWords(secrets.Places()...))
	case "fail-on":
		return offerList(offerConditions)
	}
	return nil
}

func offerNothing(context.Context, *prompt) []string { return nil }

// offerConditions completes STATE or STATE@PLACE.
func offerConditions(ctx context.Context, p *prompt) []string {
	if state, _, ok := strings.Cut(p.typed, "@"); ok {
		return affixed(state+"@", offerWords(secrets.Places()...)(ctx, p), "")
	}
	return offerWords(secrets.Conditions()...)(ctx, p)
}

// offerJobs offers the jobs in jobs.yaml. job set also gets the kinds, which are the usual names of new jobs.
func offerJobs(_ context.Context, p *prompt) (names []string) {
	if directory, err := jobdir.Selected(p.App); err == nil {
		names = directory.Names()
	}
	if p.cmd.Name() == "set" {
		names = append(slices.DeleteFunc(names, scheduler.IsKind), scheduler.Kinds()...)
	}
	return names
}
