package commands

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/etcdkit/etcdkit/commands/playground"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// commandOfOthers returns etcdkit's command for one that another tool has, or "".
func commandOfOthers(parent, name string) string {
	switch parent + " " + name {
	case "etcdkit ls":
		return "etcdkit db du --prefix PREFIX --depth 2\nor, to list every key instead of the first two levels:\n  etcdkit get --prefix --keys-only PREFIX"
	case "etcdkit set":
		return "etcdkit put KEY VALUE"
	case "etcdkit rm", "etcdkit delete":
		return "etcdkit del KEY"
	case "etcdkit status", "etcdkit doctor", "etcdkit leader", "etcdkit node status":
		return "etcdkit health"
	case "etcdkit backup", "etcdkit snapshot backup", "etcdkit snapshot create":
		return "etcdkit snapshot save TARGET"
	case "etcdkit restore":
		return "etcdkit node restore SOURCE\nor, to write only a data directory, without stopping and starting etcd:\n  etcdkit snapshot restore SOURCE --data-dir DIR"
	case "etcdkit snapshots", "etcdkit snapshot ls", "etcdkit snapshot snapshots":
		return "etcdkit snapshot list REPO"
	case "etcdkit forget", "etcdkit snapshot forget", "etcdkit snapshot rm", "etcdkit snapshot remove":
		return "etcdkit snapshot delete REPO ID\nor, to delete by --keep-* rules:\n  etcdkit snapshot prune REPO"
	case "etcdkit init":
		return "etcdkit snapshot init REPO"
	case "etcdkit job status", "etcdkit job ls", "etcdkit job show", "etcdkit job logs", "etcdkit jobs", "etcdkit schedule", "etcdkit cron":
		return "etcdkit job list"
	case "etcdkit job add", "etcdkit job create", "etcdkit job edit", "etcdkit job enable":
		return "etcdkit job set NAME --schedule SCHEDULE"
	case "etcdkit job disable":
		return "etcdkit job set NAME --schedule off"
	case "etcdkit job rm", "etcdkit job delete":
		return "etcdkit job remove NAME"
	case "etcdkit defragment", "etcdkit defrag all":
		return "etcdkit defrag-all"
	case "etcdkit member rm", "etcdkit member del", "etcdkit member delete":
		return "etcdkit member remove MEMBER"
	case "etcdkit alarm clear", "etcdkit alarm reset":
		return "etcdkit alarm disarm\nor, to free space before NOSPACE is disarmed:\n  etcdkit alarm recover"
	case "etcdkit alarm ls", "etcdkit alarms":
		return "etcdkit alarm list"
	case "etcdkit check secrets", "etcdkit secrets check":
		return "etcdkit secrets scan"
	case "etcdkit export", "etcdkit dump":
		return "etcdkit get --prefix PREFIX -o json\nor, to back up the whole cluster:\n  etcdkit snapshot save TARGET"
	case "etcdkit import":
		return "etcdkit db put-back SOURCE --prefix PREFIX\nSOURCE is a backup, or a file with the output of get -o json"
	case "etcdkit check disk":
		return "etcdkit disk check DIR"
	case "etcdkit report", "etcdkit support-bundle":
		return "etcdkit health -o json"
	case "etcdkit snapshot diff":
		return "etcdkit db diff A B"
	case "etcdkit db compare":
		return "etcdkit db diff A B\nor, to find the best data directory to recover a cluster from:\n  etcdkit db rank DIR..."
	case "etcdkit snapshot stats":
		return "etcdkit db du SOURCE"
	case "etcdkit snapshot dump":
		return "etcdkit db get SOURCE KEY"
	case "etcdkit drill", "etcdkit snapshot drill":
		return "etcdkit snapshot verify REPO --latest --drill"
	case "etcdkit upgrade":
		return "etcdkit health --upgrade-to VERSION"
	case "etcdkit member ls", "etcdkit members":
		return "etcdkit member list"
	case "etcdkit describe":
		return "etcdkit kube describe RESOURCE NAME"
	case "etcdkit kube list", "etcdkit kube ls":
		return "etcdkit kube get RESOURCE"
	case "etcdkit context", "etcdkit contexts", "etcdkit config list", "etcdkit config ls", "etcdkit config get-clusters":
		return "etcdkit config get-contexts"
	case "etcdkit config unset":
		return "etcdkit config set-context NAME --unset SETTING"
	case "etcdkit config add", "etcdkit config add-context", "etcdkit config set-cluster", "etcdkit config set-credentials":
		return "etcdkit config set-context NAME --endpoints HOST:PORT"
	}
	return ""
}

// flagOfOthers returns what to use in place of a flag that similar commands have, or "".
func flagOfOthers(line string) string {
	switch line {
	case "get --from":
		return "get reads the live cluster; for all keys from KEY on, use --from-key\n" +
			"to read a key in a backup, such as @main/latest, or @main/@1d for a day ago:\n  etcdkit db get SOURCE KEY"
	case "db get --prefix":
		return "list the keys with a prefix:\n  etcdkit db keys SOURCE --prefix PREFIX"
	case "kube describe --watch", "kube history --watch":
		return app.WatchHint
	case "playground --detach", "playground --daemon", "playground --background":
		return playground.BackgroundHint
	case "playground --version", "playground --etcd-version", "playground --image":
		return "the playground runs only the built-in etcd " + etcdversion.Version + ": omit this flag"
	case "snapshot restore --target":
		return "--data-dir names the directory to restore to"
	case "snapshot age --max-age", "snapshot age --older-than":
		return "did you mean --max?"
	case "snapshot restore --at", "snapshot restore --time", "snapshot restore --timestamp", "snapshot restore --target-time":
		return "use --to-time, with a time such as 2026-01-31T12:00:00Z, or 5m for 5 minutes ago"
	case "snapshot restore --rev", "snapshot restore --revision":
		return "did you mean --to-revision?"
	case "snapshot verify --read-data":
		return "verify always reads the whole backup; --all verifies every backup"
	case "snapshot save --tag":
		return "use --label KEY=VALUE"
	case "defrag --all":
		return "to defragment all members, one at a time, use:\n  etcdkit defrag-all --all"
	case "defrag --dry-run":
		return "to see which members need a defragmentation:\n  etcdkit defrag-all --dry-run"
	case "defrag-all --cluster":
		return "omit --cluster: defrag-all always finds all members"
	case "compaction --keep":
		return "to keep the last 1000 revisions and free the space of older ones:\n  etcdkit defrag-all --compact --keep 1000"
	case "snapshot save --dry-run":
		return "to test the repository without saving a backup:\n  etcdkit snapshot check-store REPO\n" +
			"to see what the --keep-* rules would delete:\n  etcdkit snapshot prune REPO --dry-run"
	case "snapshot init --cron", "job set --cron":
		return "set the times with --schedule '0 2 * * *'; etcdkit installs a timer, or a cron line on a host without systemd\n" + scheduler.OwnCronHint
	case "secrets scan --data-dir":
		return "the data directory is the argument:\n  etcdkit secrets scan DIR"
	case "disk check --data-dir":
		return "the directory is the argument:\n  etcdkit disk check DIR"
	case "secrets scan --n", "secrets scan --namespace", "secrets scan --A", "secrets scan --all-namespaces":
		return "the scan always covers all namespaces; " + scanNamesHint
	case "disk check --quick", "disk check --fast":
		return "for a shorter test, measure only one round:\n  etcdkit disk check DIR --rounds 1"
	case "put --ttl":
		return "a key expires with its lease; create one, and pass its ID to put:\n  etcdkit lease grant SECONDS\n  etcdkit put KEY VALUE --lease ID"
	case "health --report":
		return "to save the report, redirect it to a file:\n  etcdkit health -o json"
	}
	return ""
}

// synonymOf returns the flag that people mean by a name from another command or tool, or "".
func synonymOf(name string) string {
	switch name {
	case "n", "plan":
		return "dry-run"
	case "endpoint-url":
		return "s3-endpoint"
	case "encrypt", "recipient":
		return "encrypt-to"
	case "to-revision", "revision":
		return "rev"
	}
	return ""
}

// scanNamesHint says how to get the names of the objects that secrets scan finds.
const scanNamesHint = "to list the namespace and name of each finding:\n" +
	`  etcdkit secrets scan -o jsonpath='{range .findings[*]}{.namespace}/{.name}{"\n"}{end}'`

// refuseGuessedArguments explains arguments and values that people often try. The command would refuse them, too.
func refuseGuessedArguments(cmd *cobra.Command, args []string) error {
	var guess error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		guess = cmp.Or(guess, valueOfOthers(cmd, f), unquotedCron(f, args))
		for _, arg := range args {
			guess = cmp.Or(guess, valueOfSwitch(cmd, f.Name, arg))
		}
	})
	switch path := app.PathOf(cmd); {
	case path == "member promote" && len(args) < 2: // the name of a member can look like a duration
		return nil
	case path == "defrag" && slices.Equal(args, []string{"all"}):
		return onlySubcommands(cmd, args)
	case path == "snapshot status" && len(args) == 0:
		return hint.Append(app.MissingArgument(cmd, args), "to see the status of the scheduled backups:"+hint.Command("etcdkit", "job", "list"))
	case path == "txn" && len(args) == 1:
		return hint.Replace(app.TooManyArguments(cmd, 0, len(args)), "txn reads the transaction from standard input:\n  etcdkit txn < FILE")
	}
	return guess
}

// valueOfSwitch explains a value for a flag that has none here, although it has one in another command. Otherwise it returns nil.
func valueOfSwitch(cmd *cobra.Command, flag, value string) error {
	mistake := fmt.Errorf("--%s takes no value in %s", flag, app.PathOf(cmd))
	switch app.PathOf(cmd) + " --" + flag {
	case "snapshot save --keep":
		if n, err := strconv.Atoi(value); err == nil {
			return hint.With(mistake, "to keep only the newest backups, use --keep-last %d; --keep exempts this backup from pruning", n)
		}
	case "member promote --wait":
		if _, err := duration.Parse(value); err == nil {
			return hint.With(mistake, "to limit the wait, use --wait --deadline %s", value)
		}
	}
	return nil
}

// valueOfOthers explains a value that a flag accepts only in other tools. Otherwise it returns nil.
func valueOfOthers(cmd *cobra.Command, flag *pflag.Flag) error {
	if flag.Name == "output" && app.PathOf(cmd) == "secrets scan" && cmd.Flag("write-out").Value.String() == string(output.Name) {
		return hint.With(errors.New(`invalid output format "name" for secrets scan`), "%s", scanNamesHint)
	}
	return nil
}

// unquotedCron explains a cron expression that the shell has split into arguments. Otherwise it returns nil.
func unquotedCron(flag *pflag.Flag, args []string) error {
	const otherFields = 4
	if flag.Name != "schedule" || len(args) < otherFields || !regexp.MustCompile(`^[\d*/,-]+$`).MatchString(flag.Value.String()) {
		return nil
	}
	return hint.With(fmt.Errorf("invalid --schedule %q: the shell has split the cron expression", flag.Value), "put it in quotes, as in --schedule '0 */6 * * *'")
}
