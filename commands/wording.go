package commands

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// reword replaces upstream's descriptions of commands and flags in the etcdkit tree,
// so that all help pages have one style. Under upstream's names they do not change.
func reword(root *cobra.Command) {
	words := wording()
	eachCommand(root, func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "etcdkit ")
		if short, ok := words[path]; ok {
			cmd.Short = short
		}
		if cmd.HasSubCommands() {
			cmd.Use = cmd.Name()
		}
		cmd.Use = strings.Replace(cmd.Use, " [options]", "", 1) // cobra appends [flags]
		describe := func(f *pflag.Flag) {
			if usage, ok := words[path+" --"+f.Name]; ok {
				f.Usage = usage
			}
			if _, done := f.Value.(shortDuration); !done && f.Value.Type() == "duration" {
				f.Value = shortDuration{f.Value}
				f.DefValue = f.Value.String()
			}
		}
		cmd.Flags().VisitAll(describe)
		cmd.PersistentFlags().VisitAll(describe)
	})
}

// shortDuration is the value of a flag that is shown as 2m instead of 2m0s.
type shortDuration struct{ pflag.Value }

func (d shortDuration) String() string {
	text := d.Value.String()
	if text == "0s" {
		return "0" // help does not show it as a default
	}
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// wording returns etcdkit's descriptions, by the path of a command and the name of its
// flag. A command begins with an imperative.
func wording() map[string]string {
	const (
		lockWait = "time to wait for a file locked by a running etcd; 0 to wait forever"
		keysFrom = "all keys from <key> on, in byte order"
		keysWith = "all keys that begin with <key>"
		workload = "number of keys and clients: s, m, l or xl"
		compact  = "compact the history at the end"
		defrag   = "defragment the members at the end"
		password = "ask for the password on the terminal; with =false, read it from standard input"
	)
	return map[string]string{
		"etcdkit --auth-jwt-token":           "token to authenticate with, instead of --user and --password",
		"etcdkit --cacert":                   "CA certificate file to verify the server's certificate (default the CAs of the system)",
		"etcdkit --cert":                     "client certificate file",
		"etcdkit --command-timeout":          "time limit of a short command, without the time to connect",
		"etcdkit --debug":                    "enable debug logging of the client",
		"etcdkit --dial-timeout":             "time limit for opening a connection",
		"etcdkit --discovery-srv":            "domain whose SRV records list the endpoints",
		"etcdkit --discovery-srv-name":       "service name in the SRV records of --discovery-srv",
		"etcdkit --endpoints":                "endpoints of the cluster",
		"etcdkit --hex":                      "print keys and values in hexadecimal",
		"etcdkit --insecure-discovery":       "accept endpoints without TLS from SRV records",
		"etcdkit --insecure-skip-tls-verify": "do not verify the server's certificate; for tests only",
		"etcdkit --insecure-transport":       "connect without TLS, unless a certificate or an https endpoint is given",
		"etcdkit --keepalive-time":           "interval between keepalive pings",
		"etcdkit --keepalive-timeout":        "time to wait for the answer to a keepalive ping",
		"etcdkit --key":                      "key file of the client certificate",
		"etcdkit --max-recv-bytes":           "maximum size of a response in bytes; 0 for 2 GiB",
		"etcdkit --max-request-bytes":        "maximum size of a request in bytes; 0 for 2 MiB",
		"etcdkit --password":                 "password of --user; prefer --password-file",
		"etcdkit --user":                     "user to authenticate as, as NAME or NAME:PASSWORD; a missing password is asked for on the terminal",
		"etcdkit --write-out":                "same as --output",

		"alarm":        "List and disarm alarms, and recover from NOSPACE",
		"alarm disarm": "Disarm all alarms",
		"alarm list":   "List the armed alarms",

		"auth":         "Enable or disable authentication",
		"auth disable": "Disable authentication",
		"auth enable":  "Enable authentication",
		"auth status":  "Show whether authentication is enabled",

		"check":                          "Compare the members' data, and test the cluster's performance",
		"check datascale":                "Measure how much memory a server needs for a number of keys",
		"check datascale --auto-compact": compact,
		"check datascale --auto-defrag":  defrag,
		"check datascale --load":         workload,
		"check datascale --prefix":       "prefix of the keys that the check writes",
		"check perf":                     "Test how fast the cluster writes",
		"check perf --auto-compact":      compact,
		"check perf --auto-defrag":       defrag,
		"check perf --load":              workload,
		"check perf --prefix":            "prefix of the keys that the check writes",

		"compaction":            "Delete old revisions of all keys",
		"compaction --physical": "wait until the old revisions are removed from the database file",

		"completion": "Print a shell completion script",

		"defrag":           "Defragment the members at the given endpoints",
		"defrag --cluster": "defragment all members, not only the given endpoints",
		"defrag --timeout": "with --data-dir: " + lockWait,

		"del":            "Delete a key or a range of keys",
		"del --from-key": "delete " + keysFrom,
		"del --prefix":   "delete " + keysWith,
		"del --prev-kv":  "also print the deleted keys and values",
		"del --range":    "no effect; accepted for compatibility with etcdctl",

		"downgrade":          "Check, allow or cancel a downgrade of the cluster",
		"downgrade cancel":   "Cancel a downgrade",
		"downgrade enable":   "Allow a downgrade to the previous minor version",
		"downgrade validate": "Check whether a downgrade is possible",

		"elect":          "Take part in a leader election, or observe it",
		"elect --listen": "only print the current leader and each later one",

		"endpoint":              "Show the status, health and data hash of endpoints",
		"endpoint --cluster":    "query all members, not only the given endpoints",
		"endpoint hashkv":       "Print a hash of the keys and their history",
		"endpoint hashkv --rev": "maximum revision to hash (default the latest revision)",
		"endpoint health":       "Check the health of endpoints",
		"endpoint status":       "Show the status of endpoints",

		"get":                    "Print a key or a range of keys",
		"get --consistency":      "l for linearizable reads; s for serializable reads, which need no quorum and may be outdated",
		"get --count-only":       "print only the number of keys",
		"get --from-key":         "get " + keysFrom,
		"get --keys-only":        "print only the keys",
		"get --limit":            "maximum number of keys; 0 for all",
		"get --max-create-rev":   "only keys created at this revision or before",
		"get --max-mod-rev":      "only keys last changed at this revision or before",
		"get --min-create-rev":   "only keys created at this revision or later",
		"get --min-mod-rev":      "only keys last changed at this revision or later",
		"get --order":            "sort order: ASCEND or DESCEND (default ASCEND)",
		"get --prefix":           "get " + keysWith,
		"get --print-value-only": "print only the values, with -o simple",
		"get --rev":              "read the keys as they were at this revision (default the latest revision)",
		"get --sort-by":          "sort by CREATE, KEY, MODIFY, VALUE or VERSION",
		"get --stream":           "always use the RangeStream RPC, and fail if the server does not support it",

		"hashkv":           "Print a hash of the keys and their history in a file",
		"hashkv --rev":     "maximum revision to hash (default the latest revision)",
		"hashkv --timeout": lockWait,

		"lease":                   "Create, renew, list and revoke leases",
		"lease grant":             "Create a lease",
		"lease keep-alive":        "Renew a lease until a signal arrives",
		"lease list":              "List all leases",
		"lease revoke":            "Revoke a lease and delete its keys",
		"lease timetolive":        "Show the remaining time of a lease",
		"lease timetolive --keys": "also print the keys attached to the lease",

		"lock":       "Hold a named lock while a command runs",
		"lock --ttl": "seconds until the lock expires if the connection to the cluster is lost",

		"make-mirror":                           "Copy keys to another cluster, then each change",
		"make-mirror --dest-cacert":             "CA certificate file to verify the destination's certificate",
		"make-mirror --dest-cert":               "client certificate file for the destination",
		"make-mirror --dest-insecure-transport": "connect to the destination without TLS, unless a certificate or an https endpoint is given",
		"make-mirror --dest-key":                "key file of the client certificate for the destination",
		"make-mirror --dest-password":           "password of --dest-user",
		"make-mirror --dest-prefix":             "prefix that replaces --prefix at the destination (default the same prefix)",
		"make-mirror --dest-user":               "user at the destination, as NAME or NAME:PASSWORD; a missing password is asked for on the terminal",
		"make-mirror --max-txn-ops":             "maximum number of changes in one transaction at the destination",
		"make-mirror --no-dest-prefix":          "remove --prefix from the keys at the destination",
		"make-mirror --prefix":                  "copy only keys that begin with this prefix",
		"make-mirror --rev":                     "copy only changes from this revision on, not the existing keys; 0 to copy all",

		"member":                    "List, add, promote, replace and remove members",
		"member add":                "Add a member",
		"member add --learner":      "add the member as a learner, which has no vote",
		"member add --peer-urls":    "peer URLs of the new member, separated by commas",
		"member list":               "List the members",
		"member list --consistency": "l for a linearizable read; s for a serializable read, which needs no quorum and may be outdated",
		"member promote":            "Give a learner a vote",
		"member remove":             "Remove a member",
		"member update":             "Change the peer URLs of a member",
		"member update --peer-urls": "new peer URLs of the member, separated by commas",

		"migrate":                  "Change the storage version of a data directory",
		"migrate --data-dir":       "data directory to migrate",
		"migrate --target-version": "version of etcd that the data directory is for, as X.Y, at least 3.5",
		"migrate --timeout":        lockWait,

		"move-leader": "Move leadership to another member",

		"options": "Show the global flags",

		"put":                "Write a value to a key",
		"put --ignore-lease": "keep the lease of the key",
		"put --ignore-value": "keep the value of the key",
		"put --lease":        "ID of the lease to attach to the key, in hexadecimal",
		"put --prev-kv":      "also print the previous key and value",

		"role":                              "Manage roles and their permissions",
		"role add":                          "Add a role",
		"role delete":                       "Delete a role",
		"role get":                          "Show the permissions of a role",
		"role grant-permission":             "Permit a role to read or write keys",
		"role grant-permission --from-key":  "permit " + keysFrom,
		"role grant-permission --prefix":    "permit " + keysWith,
		"role list":                         "List all roles",
		"role revoke-permission":            "Revoke a permission from a role",
		"role revoke-permission --from-key": "revoke the permission for " + keysFrom,
		"role revoke-permission --prefix":   "revoke the permission for " + keysWith,

		"snapshot restore":                           "Restore a snapshot to a data directory",
		"snapshot restore --data-dir":                "data directory to create (default NAME.etcd in the current folder)",
		"snapshot restore --initial-memory-map-size": "initial size of the database's memory map in bytes; 0 for the default",
		"snapshot restore --mark-compacted":          "mark older revisions as compacted; required if --bump-revision is a number",
		"snapshot restore --name":                    "name of this member",
		"snapshot restore --skip-hash-check":         "do not check the SHA-256; required for a database file copied from a data directory",
		"snapshot restore --timeout":                 lockWait,
		"snapshot restore --wal-dir":                 "WAL directory of the new member (default inside --data-dir)",
		"snapshot status":                            "Check a snapshot file or the database of a data directory",
		"snapshot status --timeout":                  lockWait,

		"txn":               "Run requests in one transaction, depending on conditions",
		"txn --interactive": "ask for each part of the transaction",

		"user":                         "Manage users and their roles",
		"user add":                     "Add a user",
		"user add --interactive":       password,
		"user add --new-user-password": "password of the new user; prefer --new-user-password-file",
		"user add --no-password":       "add the user without a password, for authentication by the CN of a client certificate",
		"user delete":                  "Delete a user",
		"user get":                     "Show the roles of a user",
		"user get --detail":            "also show the permissions of the roles",
		"user grant-role":              "Grant a role to a user",
		"user list":                    "List all users",
		"user passwd":                  "Change the password of a user",
		"user passwd --interactive":    password,
		"user revoke-role":             "Revoke a role from a user",

		"version": "Print the version of etcdkit",

		"watch":                   "Print each change of keys",
		"watch --interactive":     "read the watches to start from standard input",
		"watch --prefix":          "watch " + keysWith,
		"watch --prev-kv":         "also print the previous key and value of each change",
		"watch --progress-notify": "ask the server for regular progress notifications",
		"watch --rev":             "first revision whose changes are printed (default the next one)",
	}
}
