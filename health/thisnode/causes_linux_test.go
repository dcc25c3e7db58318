package thisnode

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// prelude has the member a, and b, which joins it. The output of "fail" is that of the test.
const prelude = `ip link set lo up; mount -t tmpfs none "$PWD"; cd "$PWD"; exec 3>&1 >&2
A="--name a --data-dir a"
B="--name b --data-dir b --listen-client-urls http://127.0.0.1:3379 --advertise-client-urls http://127.0.0.1:3379
  --listen-peer-urls http://127.0.0.1:3380 --initial-advertise-peer-urls http://127.0.0.1:3380
  --initial-cluster a=http://localhost:2380,b=http://127.0.0.1:3380"
JOIN="$B --initial-cluster-state existing"
ctl() { until "$CTL" --endpoints 127.0.0.1:${port:-2379} "$@"; do sleep .2; done; }
up() { "$SERVER" "$@" 2>>messages 3>&- & pid=$!; }
one() { up $A; ctl put key stored-value; }
two() { one; id=$(ctl member add b --learner --peer-urls http://127.0.0.1:3380 | awk '/^Member/{print $2}'); up $JOIN; port=3379 ctl get key --consistency s; }
down() { kill $pid; wait $pid || :; }
fail() { $as "$SERVER" "$@" >&3 2>&3 || :; }
`

// The causes that only some versions of etcd can begin.
const (
	tooManyLearners = "the data lists more learners than this etcd allows"
	hasV2Keys       = "the member has keys of the v2 API"
	hasOldRequests  = "etcd cannot decode a WAL entry, for example when 3.7.0 to 3.7.3 read an entry that 3.5 wrote"
)

// canHappen reports whether the accidents of a cause can begin with a server.
func canHappen(what string, server reference.Program) bool {
	switch what {
	case newerData().What:
		return server != reference.Etcd37
	case tooManyLearners:
		return server != reference.Etcd35
	case hasV2Keys:
		return server == reference.Etcd35
	}
	return true
}

// accidents has scripts for each cause.
var accidents = map[string][]string{
	"the disk is full":      {`mount -o remount,size=10m "$PWD"; fail $A`},
	"the disk is read-only": {`mount -o remount,ro "$PWD"; fail $A`},

	"etcd's user cannot open a file":                         {`mkdir -m 700 a; chown 1 a; as="setpriv --bounding-set -all" fail $A`},
	"another program uses etcd's port":                       {`one; fail`},
	"this node does not have the address in etcd's settings": {`fail --listen-peer-urls http://192.0.2.1:2380`},
	"this version of etcd does not know a flag":              {`fail --data-dri a`},
	"a setting is both a flag and a variable":                {`ETCD_NAME=b fail $A`},
	"the member was removed from its cluster":                {`two; down; ctl member remove $id; fail $JOIN`},
	"the member has lost its data":                           {`up $A --initial-cluster a=http://localhost:2380,b=http://127.0.0.1:3380; up $B; port=3379 ctl put k v; ctl get k; down; rm -r b; fail $B`},
	"the member has lost entries that it had confirmed":      {`two; down; rm -r b; fail $JOIN`},

	"--initial-cluster differs from the members of the cluster": {`one; fail $JOIN`},

	"the new member reaches no other member":                                  {`fail $JOIN`},
	"--initial-cluster does not fit the name or the peer URLs of this member": {`fail $B --name c`, `fail $A --initial-cluster a=http://127.0.0.1:9,a=http://localhost:2380`},
	"the WAL or the database is damaged":                                      {`one; down; sed -i s/stored-value/broken-value/ a/member/wal/*.wal; fail $A`, `one; down; seq 9999 >a/member/snap/db; fail $A`},
	"a certificate or its key is invalid":                                     {`echo >f; fail --listen-peer-urls https://127.0.0.1:2380 --peer-cert-file f --peer-key-file f`},
	"a file is missing":                                                       {`fail --config-file f`},
	"a setting is invalid":                                                    {`fail --heartbeat-interval 900`, `fail --snapshot-count x`},
	"etcd cannot match its peer URLs with --initial-cluster":                  {`fail $A --initial-cluster a=http://localhost:2380,a=http://localhost:2380`},
	"the member's data differs from that of another member": {`JOIN="$JOIN --snapshot-count 1" # without a raft snapshot, 3.5 knows no peers to ask
		two; until port=3379 ctl get key --consistency s | grep stored; do sleep .2; done; down
		sed -i s/stored-value/broken-value/g b/member/snap/db
		check=--experimental-initial-corrupt-check; "$SERVER" --version | grep -q 'Version: 3.5' || check=--feature-gates=InitialCorruptCheck=true
		fail $JOIN $check`},
	tooManyLearners: {`up $A --max-learners 2; for p in 1 2; do ctl member add l$p --learner --peer-urls http://127.0.0.1:$p; done; down; fail $A`},
	hasV2Keys: {`up $A --enable-v2 --snapshot-count 1; ctl put k v
		exec 4<>/dev/tcp/127.0.0.1/2379; printf 'PUT /v2/keys/old?value=v HTTP/1.0\r\n\r\n' >&4; cat <&4
		for i in 1 2 3 4; do ctl put k v; done; down; SERVER=$MIDDLE fail $A`, `up $A --enable-v2; ctl put k v
		exec 4<>/dev/tcp/127.0.0.1/2379; printf 'PUT /v2/keys/old?value=v HTTP/1.0\r\n\r\n' >&4; cat <&4; down; SERVER=$NEWEST fail $A`},
	// No reference server crashes like this, so the script prints the line of pbutil.MustUnmarshalMessage in 3.7.3.
	hasOldRequests:   {`echo 'panic: unmarshal should never fail (proto: cannot parse invalid wire-format data)' >&3`},
	newerData().What: {`SERVER=$NEWEST one; until ctl endpoint status -w json | grep 'storageVersion":"3.7'; do sleep .2; done; down; fail $A`},
}

func TestCausesOfARealEtcd(t *testing.T) {
	t.Parallel()
	testCauses(t, reference.Etcd37)
}

func TestLongCausesOfOlderVersions(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	for _, server := range reference.OlderServers() {
		t.Run(string(server), func(t *testing.T) { testCauses(t, server) })
	}
}

func testCauses(t *testing.T, server reference.Program) {
	for _, want := range Causes() {
		if accidents[want.What] == nil {
			t.Errorf("no accident for %q", want.What)
		}
		if !canHappen(want.What, server) {
			continue
		}
		for _, script := range accidents[want.What] {
			t.Run(want.What, func(t *testing.T) {
				t.Parallel()
				last := lastFailure([]etcdlog.Run{runAlone(t, server, script)}).text
				if got, _ := causeOf(last); got.What != want.What {
					t.Errorf("the cause of %q is %q", last, got.What)
				}
			})
		}
	}
}

func TestDamageWithoutAKnownMessage(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]string{
		"lost pages":       `dd if=/dev/zero of=a/member/snap/db bs=4096 seek=2 count=100 conv=notrunc`,
		"a wrong checksum": `for at in 40 4136; do echo x | dd of=a/member/snap/db bs=1 seek=$at conv=notrunc; done`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			last := lastFailure([]etcdlog.Run{runAlone(t, reference.Etcd37, "one; down; "+damage+"; fail $A")}).text
			if got, _ := causeOf(last); !strings.Contains(got.What, "damaged") {
				t.Errorf("the cause of %q is %q", last, got.What)
			}
		})
	}
}

func TestAnOrderlyStopIsNoFailure(t *testing.T) {
	t.Parallel()
	lines := runAlone(t, reference.Etcd37, "one; down; cat messages >&3")
	if got := lastFailure([]etcdlog.Run{lines}); got.text != "" || len(lines) == 0 {
		t.Errorf("%d lines, failure %q", len(lines), got.text)
	}
}

// runAlone runs a script with a network, a disk and processes of its own.
func runAlone(t *testing.T, server reference.Program, script string) (lines etcdlog.Run) {
	need.Networks(t)
	env := []string{
		"PATH=" + os.Getenv("PATH"), "SERVER=" + reference.Path(t, server),
		"NEWEST=" + reference.Path(t, reference.Etcd37), "CTL=" + reference.Path(t, reference.Etcdctl),
	}
	if strings.Contains(script, "$MIDDLE") { // the first tier builds no older etcd
		env = append(env, "MIDDLE="+reference.Path(t, reference.Etcd36))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-ec", prelude+script)
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), env, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.Output()
	if cmd.ProcessState == nil {
		need.Granted(t, need.Namespaces, err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	for text := range strings.Lines(string(out)) {
		lines = append(lines, etcdlog.Record{Text: text})
	}
	return lines
}
