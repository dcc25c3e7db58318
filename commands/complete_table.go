package commands

import (
	"context"
	"strings"

	"github.com/etcdkit/etcdkit/completions"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/secrets"
)

// argumentCompleter returns the completer for the arguments of a command, or nil.
func argumentCompleter(command string) completer {
	switch command {
	case "config":
		return offerInOrder(offerWords("get-contexts\tSame as contexts"))
	case "config use-context", "config set-context", "config delete-context", "config rename-context":
		return offerInOrder(offerContexts)
	case "config set-repository":
		return offerInOrder(offerNothing, offerFolders)
	case "config validate", "hashkv", "kube decode", "snapshot status":
		return offerInOrder(offerFiles)
	case "playground":
		return offerFiles
	case "lock":
		return offerAfter(1, offerNothing, offerFiles)
	case "disk check":
		return offerInOrder(offerFolders)
	case "db rank":
		return offerFolders
	case "db info", "db du", "db keys", "secrets scan", "snapshot restore":
		return offerInOrder(offerSources)
	case "db get", "db history":
		return offerInOrder(offerSources, offerSourceKeys)
	case "db diff", "kube diff":
		return offerInOrder(offerSourcesOrLive, offerSourcesOrLive)
	case "kube get", "kube describe", "kube history":
		return offerObjects(0)
	case "kube extract":
		return offerAfter(1, offerFolders, offerObjects(1))
	case "snapshot age", "snapshot archive", "snapshot check-store", "snapshot list", "snapshot prune":
		return offerInOrder(offerRepositories)
	case "snapshot save":
		return offerInOrder(offerTargets)
	case "snapshot show", "snapshot verify":
		return offerInOrder(offerBackupPaths, offerBackups)
	case "snapshot copy":
		return offerAfter(2, offerRepositories, offerBackups)
	}
	return liveArgumentCompleter(command)
}

// liveArgumentCompleter is argumentCompleter for arguments that name something in the cluster.
func liveArgumentCompleter(command string) completer {
	users, roles := offerLive(completions.Users), offerLive(completions.Roles)
	switch command {
	case "get", "del", "watch":
		return offerInOrder(offerKeys, offerKeys)
	case "put":
		return offerInOrder(offerKeys)
	case "member promote":
		return offerInOrder(offerLive(completions.Learners))
	case "member remove", "member replace", "member update", "move-leader":
		return offerInOrder(offerLive(completions.Members))
	case "lease keep-alive", "lease revoke", "lease timetolive":
		return offerInOrder(offerLive(completions.Leases))
	case "user delete", "user get", "user passwd":
		return offerInOrder(users)
	case "user grant-role":
		return offerInOrder(users, roles)
	case "user revoke-role":
		return offerInOrder(users, offerRolesOfUser)
	case "role delete", "role get":
		return offerInOrder(roles)
	case "role grant-permission":
		return offerInOrder(roles, offerWords("read", "write", "readwrite"), offerKeys, offerKeys)
	case "role revoke-permission":
		return offerInOrder(roles, offerKeys, offerKeys)
	case "downgrade enable", "downgrade validate":
		return offerInOrder(offerWords("3.5", "3.6"))
	}
	return nil
}

// flagCompleter returns the completer for the value of a flag, or nil.
func flagCompleter(command, flag string) completer {
	if command == "config set-repository" && flag == "unset" {
		return offerList(offerWords(config.RepositorySettings()...))
	}
	switch command + " --" + flag {
	case "alarm recover --data-dir", "defrag-all --data-dir":
		return offerMemberValue(offerFolderNames)
	case "disk check --require":
		return offerList(offerWords(affixed("", disk.MetricNames(), "=")...))
	case "kube get --namespace", "kube describe --namespace", "kube extract --namespace":
		return offerList(offerNamespaces)
	case "db diff --prefix", "db du --prefix", "db keys --prefix", "make-mirror --prefix":
		return offerSourceKeys
	case "playground --members":
		return offerWords("1", "2", "3", "4", "5")
	case "secrets scan --encryption-config":
		return offerFiles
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
		return "auto none " + strings.Join(etcd.Layouts(), " ")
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
	case "target-version":
		return "3.5 3.6 3.7"
	}
	return ""
}

// pathCompleter is flagCompleter for flags that name files, folders and backups.
func pathCompleter(flag string) completer {
	switch flag {
	case "cacert", "cert", "key", "dest-cacert", "dest-cert", "dest-key", "checkpoint", "compare", "report", "sign-with", "snapshot":
		return offerFiles
	case "identity", "encrypt-to", "trust":
		return offerFileList
	case "data-dir", "wal-dir", "source-wal-dir", "scratch", "spool", "stage":
		return offerFolders
	case "config":
		return offerFilesOr(config.NoFile)
	case "encryption-config":
		return offerFilesOr("auto")
	case "from":
		return offerSources
	case "repository":
		return offerRepositories
	case "cluster-id":
		return offerClusterIDs
	case "lineage":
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
