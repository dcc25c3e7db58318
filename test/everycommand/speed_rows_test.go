package everycommand_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/commandstest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// shape names a kind of input of BenchmarkCommands.
type shape string

// The shapes. Their generators set the variables in the command lines of their rows.
const (
	startShape       shape = "start"
	keysShape        shape = "keys"
	kubernetesShape  shape = "kubernetes"
	smallLargeShape  shape = "small-large"
	largeSmallShape  shape = "large-small"
	crdsShape        shape = "crds"
	planesShape      shape = "planes"
	deletionsShape   shape = "deletions"
	usersShape       shape = "users"
	segmentsShape    shape = "segments"
	directoriesShape shape = "directories"
	tenantsShape     shape = "tenants"
	longNamesShape   shape = "long-names"
	tinyLargeShape   shape = "tiny-large"
	flatShape        shape = "flat"
	revisionsShape   shape = "revisions"
	leasesShape      shape = "leases"
	changesShape     shape = "changes"
	mirrorShape      shape = "mirror"
	backupsShape     shape = "backups"
	copiesShape      shape = "copies"
	releasesShape    shape = "releases"
	logShape         shape = "log"
	zerosShape       shape = "zeros"
)

// onOldEtcd ends the name of a shape whose server is etcd 3.6. That version has no stream for ranges, so they are read in pages.
const onOldEtcd shape = "-3.6"

// span is a range of keys. The zero value has no keys.
type span struct {
	prefix   string
	keysOnly bool
}

// ending says when a command has done its work.
type ending int

const (
	exits          ending = iota
	printsLastKey         // it is then killed
	mirrorsLastKey        // likewise
)

// row is a command line that BenchmarkCommands measures. $OUT is an empty directory.
type row struct {
	line     string
	program  string            // the name under which the binary is called; "" means etcdkit
	upstream reference.Program // runs the same line for comparison
	prepare  string            // a shell command before each run, which is not measured
	input    string
	ending   ending
	codes    []int         // the expected exit codes; nil means 0
	prints   string        // a part of the expected output, for a command that can give up with exit code 0
	listsAll bool          // the output must have each name that the generator has noted
	fewKeys  bool          // the requests must not grow with the input
	reads    span          // all that the command needs from etcd; such a row also runs on etcd 3.6
	changes  bool          // the command changes its input, or locks it
	givesUp  time.Duration // after which the command must end, because its store keeps failing
}

// Parts of the rows.
const (
	inStore           = " --s3-endpoint=$STORE"
	deleteLast        = `"$CTL" del ` + lastKey
	restoreDB         = `"$UTL" snapshot restore "$DB" --data-dir "$OUT/data"`
	copyLog           = `cp -a "$BASE" "$OUT/repo"`
	copyBackups       = "snapshot copy $REPO $TARGET" + inStore + " --to-s3-endpoint=$STORE"
	definitionsPrefix = "/registry/apiextensions.k8s.io/customresourcedefinitions/"
	// lastKey is the key that each cluster has written last.
	lastKey = "/config/color"
)

// speedRows returns the rows of each shape, also of those on etcd 3.6.
func speedRows() map[shape][]row {
	all := listedRows()
	for name, rows := range maps.Clone(all) {
		for _, r := range rows {
			if r.reads != (span{}) {
				all[name+onOldEtcd] = append(all[name+onOldEtcd], r)
			}
		}
	}
	return all
}

// manyPuts returns the input of a transaction that writes the settings of an application.
func manyPuts() string {
	script := []byte("\n")
	for i := range 120 {
		script = fmt.Appendf(script, "put /app/prod/config/setting-%d value\n", i)
	}
	return string(script) + "\n\n"
}

func listedRows() map[shape][]row {
	const ctl, utl = reference.Etcdctl, reference.Etcdutl
	all, names := span{prefix: "/"}, span{prefix: "/", keysOnly: true}
	pods, definitions := span{prefix: "/registry/pods/"}, span{prefix: definitionsPrefix}
	putBack := row{line: "db put-back $DB --prefix /config/ --yes", prepare: deleteLast, fewKeys: true, changes: true}
	// These commands search for the prefixes of Kubernetes, or read all keys.
	walks := []row{
		{line: "get --prefix / --keys-only", upstream: ctl, reads: names},
		{line: "db du", reads: all},
		{line: "db du $DB"},
		{line: "db diff $DB $DB"},
		{line: "db diff $DB live --prefix /config/", fewKeys: true},
		{line: "secrets scan", codes: []int{3}, reads: all},
		{line: "secrets scan $DB", codes: []int{3}},
		{line: "kube get deployment web -n shop", fewKeys: true},
		{line: "kube writers --for 100ms", fewKeys: true},
		{line: "__complete get /app/users/1", prints: "/app/users/1", fewKeys: true},
		putBack,
	}
	// These reads have goals for their pages.
	pages := []row{
		{line: "get --prefix /", upstream: ctl, reads: all},
		{line: "get --prefix / --keys-only", upstream: ctl, reads: names},
		{line: "get --prefix / --limit 500", upstream: ctl, reads: all, fewKeys: true},
	}
	mixed := []row{
		{line: "get --prefix /", upstream: ctl, reads: all},
		{line: "db du", reads: all},
		{line: "kube du", reads: all},
		{line: "db diff $DB live", reads: all},
	}
	return map[shape][]row{
		startShape: {
			{line: "version", upstream: ctl},
			{line: "version", upstream: ctl, program: "etcdctl"},
			{line: "version", upstream: utl, program: "etcdutl"},
		},
		keysShape: {
			{line: "get --prefix /", upstream: ctl, reads: all},
			{line: "get --prefix / -w json", upstream: ctl, reads: all},
			{line: "get --prefix / --keys-only", upstream: ctl, reads: names},
			{line: "get --prefix / -o table"},
			{line: "get " + lastKey, upstream: ctl, fewKeys: true},
			{line: "get --prefix / --limit 10", upstream: ctl, fewKeys: true},
			{line: "txn", input: "\nget --prefix /registry/pods/\n\n\n", upstream: ctl, fewKeys: true, reads: pods},
			{line: "del --prefix /registry/ --dry-run", fewKeys: true},
			{line: "endpoint hashkv", upstream: ctl, fewKeys: true},
			{line: "check consistency"},
			{line: "health --sample 0", fewKeys: true},
			{line: "top -o json --count 1 --interval 1s", fewKeys: true},
			{line: "alarm recover --dry-run"},
			{line: "db info $DB"},
			{line: "db keys $DB"},
			{line: "db get $DB " + lastKey},
			{line: "db du $DB"},
			{line: "db du", reads: all},
			{line: "db diff $DB live", reads: all},
			{line: "hashkv $OUT/db", prepare: `cp "$DB" "$OUT/db"`, upstream: utl}, // upstream changes the file
			{line: "defrag --data-dir $OUT/data", prepare: restoreDB, upstream: utl},
			{line: "migrate --data-dir $OUT/data --target-version 3.6", prepare: restoreDB, upstream: utl},
			{line: "snapshot status $DB", upstream: utl},
			{line: "snapshot verify $DB"},
			{line: "snapshot restore $DB --data-dir $OUT/data", upstream: utl},
			{line: "snapshot save $OUT/db", upstream: ctl},
			{line: "snapshot save $OUT/ --compress zstd"},
			{line: "put " + lastKey + " red", upstream: ctl, fewKeys: true, changes: true},
			{line: "txn -w json", input: manyPuts(), upstream: ctl, fewKeys: true, changes: true},
			putBack,
		},
		smallLargeShape: mixed,
		largeSmallShape: mixed,
		tenantsShape:    pages,
		longNamesShape:  pages,
		tinyLargeShape: {
			{line: "get --prefix /", upstream: ctl, reads: all},
			{line: "secrets scan", codes: []int{3}, reads: all},
		},
		crdsShape: {
			{line: "kube get widgets7 first -n shop", fewKeys: true},
			{line: "kube get widgets7.group7.example.com -A", fewKeys: true},
			{line: "kube api-resources", reads: definitions},
			{line: "__complete kube get pod", prints: "pods", fewKeys: true},
		},
		planesShape: {
			{line: "kube get configmaps -A", listsAll: true},
			{line: "secrets scan", codes: []int{3}, reads: all},
		},
		deletionsShape + onOldEtcd: {
			{line: "del --prefix $FILLED", upstream: ctl, changes: true},
		},
		usersShape: {
			{line: "user list", upstream: ctl, fewKeys: true},
			{line: "user get admin --detail", upstream: ctl},
			{line: "user get admin --detail -o json"},
			{line: "role list", upstream: ctl, fewKeys: true},
			{line: "member list", upstream: ctl, fewKeys: true},
			{line: "alarm list", upstream: ctl, fewKeys: true},
			{line: "endpoint status --cluster", upstream: ctl, fewKeys: true},
			{line: "endpoint health --cluster", upstream: ctl, fewKeys: true},
			{line: "health --sample 0", fewKeys: true},
			{line: "check consistency", fewKeys: true},
		},
		segmentsShape: {
			{line: "snapshot list $REPO" + inStore},
			{line: "snapshot copy $REPO $OUT/" + inStore},
			{line: "snapshot restore ${REPO}@end --data-dir $OUT/data" + inStore},
			{line: "db history $REPO " + lastKey + inStore},
		},
		kubernetesShape: {
			{line: "kube get pods -A", reads: pods},
			{line: "kube get pods -A --from $DB"},
			{line: "kube get pods -A -o json"},
			{line: "kube get pods -A -o yaml"},
			{line: "kube get deployment web -n shop", fewKeys: true},
			{line: "kube describe deployment web -n shop", fewKeys: true},
			{line: "kube describe pods -n payments"},
			{line: "kube history deployment web -n shop", fewKeys: true},
			{line: "kube events -A"},
			{line: "kube api-resources"},
			{line: "kube du", reads: all},
			{line: "kube du --from $DB"},
			{line: "kube diff $DB live", reads: all},
			{line: "kube decode $OUT/dump", prepare: `"$CTL" get --prefix /registry/pods/payments/ -w json >"$OUT/dump"`},
			{line: "kube extract $OUT/files --from $DB -n payments pods"},
			{line: "kube writers --for 100ms", fewKeys: true},
			{line: "secrets scan", codes: []int{3}, reads: all},
			{line: "secrets scan $DB", codes: []int{3}},
			{line: "db du", reads: all},
			{line: "__complete get /registry/", prints: "/registry/pods/", fewKeys: true},
			{line: "__complete kube get -n shop deployment w", prints: "web", fewKeys: true},
			putBack,
		},
		directoriesShape: walks,
		flatShape:        walks,
		revisionsShape: {
			{line: "db history $DB $KEY"},
			{line: "db history live $KEY"},
			{line: "db du $DB"},
			{line: "kube history $KEY --from $DB"},
			{line: "kube history $KEY --from $DB --limit 5"},
			{line: "kube history $KEY --limit 5", fewKeys: true},
		},
		leasesShape: {
			{line: "lease list", upstream: ctl, fewKeys: true},
			{line: "lease list -o json"},
			{line: "lease timetolive $LEASE --keys", upstream: ctl, fewKeys: true},
			{line: "db put-back $DB --prefix /app/sessions/ --yes", prepare: `"$CTL" del --prefix /app/sessions/`, changes: true},
		},
		changesShape: {
			{line: "watch --prefix / --rev 1", upstream: ctl, ending: printsLastKey},
			{line: "watch --prefix / --rev 1 -w json", upstream: ctl, ending: printsLastKey},
			{line: "db wal $DATA"},
			{line: "db rank $DATA"},
			{line: "db info $DATA", codes: []int{4}},
			{line: "secrets scan $DATA", codes: []int{3}},
			{line: "snapshot rescue $DATA --to $OUT/db"},
			{line: "snapshot restore $DATA --data-dir $OUT/data"},
			{line: "snapshot archive $OUT/repo/ --once", prepare: copyLog, changes: true},
			{line: "snapshot restore ${REPO}@end --data-dir $OUT/data"},
			{line: "snapshot verify $CHAIN --chain --no-record"},
			{line: "snapshot copy $REPO $OUT/"},
			{line: "db history $REPO " + lastKey},
			{line: "db history $REPO /app/ --prefix"},
		},
		mirrorShape: {
			{
				line: "make-mirror --prefix / $MIRROR", prepare: `ETCDCTL_ENDPOINTS=$MIRROR "$CTL" del --prefix /`,
				upstream: ctl, ending: mirrorsLastKey, reads: all, changes: true,
			},
		},
		backupsShape: {
			{line: "snapshot list $REPO" + inStore},
			{line: "snapshot age $REPO" + inStore, fewKeys: true},
			{line: "snapshot show $REPO" + inStore, fewKeys: true},
			{line: "snapshot verify $REPO --no-record" + inStore, fewKeys: true},
			{line: "snapshot restore ${REPO}latest --data-dir $OUT/data" + inStore, fewKeys: true},
			{line: "snapshot copy $REPO $OUT/ latest" + inStore, fewKeys: true},
			{line: "db get ${REPO}latest " + lastKey + inStore, fewKeys: true},
			{line: "kube history deployment web -n shop --limit 1 --from $REPO" + inStore, fewKeys: true},
			{line: "snapshot prune $REPO --keep-last 24 --dry-run" + inStore},
			{line: "snapshot check-store $REPO" + inStore, fewKeys: true, changes: true},
			{line: "snapshot init $REPO --no-prune --dry-run" + inStore, fewKeys: true},
			{line: "snapshot delete $REPO $OLDEST --yes" + inStore, fewKeys: true, changes: true},
			{line: "snapshot save $REPO --allow-clear-text" + inStore, fewKeys: true, changes: true},
		},
		copiesShape: {
			{line: "snapshot verify $REPO --all --no-record" + inStore},
			{line: copyBackups + " --allow-clear-text"},
			{line: strings.Replace(copyBackups, "$TARGET", "$COMPLETE", 1) + " --allow-clear-text"},
			{line: strings.Replace(copyBackups, "$TARGET", "$FAILING", 1) + " --allow-clear-text --to-s3-retry-for=1s", codes: []int{1}, givesUp: time.Second},
		},
		releasesShape: {
			{line: "kube history configmap app -n shop --from $REPO" + inStore},
			{line: "kube history configmap app -n shop --limit 1 --from $REPO" + inStore, fewKeys: true},
			{line: "kube history configmap mistyped -n shop --from $REPO" + inStore, codes: []int{1}},
			{line: "db history $REPO /registry/configmaps/shop/app" + inStore},
		},
		logShape: {
			{line: "slowlog $LOG"},
			{line: "health --logs $LOG", codes: []int{4}},
		},
		zerosShape: {
			{line: "snapshot status $DB", codes: []int{3}},
			{line: "snapshot verify $DB", codes: []int{3}},
			{line: "snapshot restore $DB --data-dir $OUT/data", codes: []int{1, 3}},
			{line: "snapshot copy $DB $OUT/", codes: []int{1, 3}},
		},
	}
}

// unmeasured has the commands without a row, as patterns, each with its reason.
func unmeasured() map[string]string {
	return map[string]string{
		`completion|options|help|config .*|snapshot keygen`:                    "it reads no keys, databases or repositories",
		`(auth|user|role|member|downgrade) .*|alarm (list|disarm)|move-leader`: "it reads or changes only the settings of a cluster",
		`endpoint (health|status)|lease (grant|revoke|keep-alive)|lock|elect`:  "it sends a few requests that do not depend on the keys",
		`compaction|defrag-all`:             "etcd does the work; BenchmarkStall measures its effect",
		`check (perf|datascale)|disk check`: "it is a benchmark itself",
		`playground`:                        "its input is fixed",
		`job .*`:                            "it schedules or runs commands that have their own rows",
		`node .*|secrets encrypt`:           "it needs a node; make test-nodes times the recoveries",
	}
}

func TestEachCommandIsBenchmarkedOrExempt(t *testing.T) {
	t.Parallel()
	root := commands.Tree("etcdkit", &cli.Env{})
	measured := map[string]bool{}
	for _, rows := range speedRows() {
		for _, r := range rows {
			words := strings.Fields(r.line)
			if words[0] == "__complete" || !commandstest.CheckLine(t, words) {
				continue
			}
			cmd, _, _ := root.Find(words) // CheckLine has found it
			measured[app.PathOf(cmd)] = true
		}
	}
	var paths []string
	for _, cmd := range commandsBelow(root) {
		paths = append(paths, app.PathOf(cmd))
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return measured[path] })
	for pattern, reason := range unmeasured() {
		before := len(paths)
		paths = slices.DeleteFunc(paths, regexp.MustCompile(`^(`+pattern+`)$`).MatchString)
		if len(paths) == before || reason == "" {
			t.Errorf("the exemption %q needs a reason, and a command without a row", pattern)
		}
	}
	for _, path := range paths {
		t.Errorf("%s has no row in speedRows, and no reason in unmeasured", path)
	}
}
