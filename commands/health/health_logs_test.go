package health_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// logged returns a line of etcd, so many seconds after noon.
func logged(second int, level, text, fields string) string {
	return fmt.Sprintf(`{"level":%q,"ts":"2026-03-01T12:%02d:%02dZ","caller":"etcdserver/server.go:1","msg":%q%s}`+"\n", level, second/60, second%60, text, fields)
}

func writeLogs(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func wantOfLogs(t *testing.T, wantCode int, args []string, texts ...string) {
	t.Helper()
	code, out, errs := clitest.Kit(t, args...)
	if code != wantCode || !hasAll(strings.Join(strings.Fields(out+errs), " "), texts) {
		t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", args, code, wantCode, texts, out, errs)
	}
}

func TestWhatALogShows(t *testing.T) {
	t.Parallel()
	start := func(second int) string { return logged(second, "info", "starting an etcd server", `,"name":"m1"`) }
	ready := func(second int) string { return logged(second, "info", "ready to serve client requests", "") }
	elections := func(second, count, term int) string {
		return strings.Repeat(logged(second, "info", fmt.Sprint("a is starting a new election at term ", term), ""), count)
	}
	probes := func(second int, failure string) string {
		return strings.Repeat(logged(second, "warn", "prober detected unhealthy status", `,"remote-peer-id":"b","error":"`+failure+`"`), 3)
	}
	as := func(second int, id string) string {
		return logged(second, "info", "published", `,"local-member-id":"`+id+`"`)
	}
	fullDisk := logged(1, "fatal", "failed to save Raft hard state and entries", `,"error":"no space left on device"`)
	mismatch := logged(1, "warn", "request cluster ID mismatch", `,"remote-peer-cluster-id":"c1"`)
	const ends, isOver, nothing = "the log ends in this state", "is over before the log ends", "!next:"
	for name, tc := range map[string]struct {
		log   string
		code  int
		texts []string
	}{
		"a well member":               {start(0) + ready(1), 4, []string{"UNKNOWN", nothing}},
		"a fatal error":               {start(0) + fullDisk + "panic: later\n", 3, []string{"the disk is full", "2026-03-01 12:00:01 UTC, line 2 of", ends, "on m1, "}},
		"the lines of Windows":        {strings.ReplaceAll(start(0)+fullDisk, "\n", "\r\n"), 3, []string{"line 2 of"}},
		"an error that is repaired":   {start(0) + fullDisk + start(30) + ready(31), 4, []string{"the disk is full", isOver}},
		"a repair without a start":    {fullDisk + ready(31), 4, []string{"the disk is full", isOver}},
		"a panic without a start":     {fullDisk + as(30, "a") + "panic: freepages: failed\n", 3, []string{"the database is damaged", "!the disk is full"}},
		"two errors without a start":  {fullDisk + logged(30, "fatal", "discovery failed", `,"error":"bind: address already in use"`), 3, []string{"uses etcd's port", "!the disk is full"}},
		"two errors in a journal":     {"Mar 01 12:00:00 n etcd[7]: flag provided but not defined: -x\nMar 01 12:05:00 n etcd[8]: panic: freepages: failed\n", 3, []string{"the database is damaged", "!ended with: flag"}},
		"a wrong flag after an error": {fullDisk + "flag provided but not defined: -x\n", 3, []string{"does not know a flag", "!ended with: failed to save"}},
		"a start that is cut off":     {start(0) + fullDisk + start(30), 3, []string{"the disk is full", ends}},
		"a wrong flag":                {"Mar 01 12:00:00 n etcd[7]: flag provided but not defined: -x\n", 3, []string{"does not know a flag", "on the node of that log"}},
		"a unit that cannot run":      {"Mar 01 12:00:00 n systemd[1]: etcd.service: Main process exited, code=exited, status=203/EXEC\n", 3, []string{"cannot execute"}},
		"the panic of a neighbor":     {ready(0) + "Mar 01 12:00:00 n kubelet[7]: panic: x\n==> kube-proxy <==\npanic: y\n", 4, []string{nothing}},
		"a panic inside RKE2":         {start(0) + "Mar 01 12:00:00 n rke2[7]: panic: freepages: failed\n", 3, []string{"the database is damaged"}},
		"a stop":                      {ready(0) + logged(9, "info", "received signal; shutting down", `,"signal":"terminated"`), 4, []string{"a signal has stopped etcd"}},
		"peers that are down":         {ready(0) + probes(5, "connect: connection refused") + elections(6, 3, 2), 3, []string{"no quorum", "no etcd listens", ends}},
		"a wrong certificate":         {probes(5, "x509: certificate signed by unknown authority") + elections(6, 1, 2), 3, []string{"each other's certificates"}},
		"a split vote":                {ready(0) + elections(6, 2, 2), 4, []string{nothing}},
		"a quorum that is back":       {elections(6, 3, 2) + logged(9, "info", "raft.node: a elected leader b at term 3", ""), 4, []string{"found no leader", isOver}},
		"the first election":          {start(0) + elections(6, 9, 1) + ready(9), 4, []string{nothing}},
		"one peer is gone":            {ready(0) + probes(5, "i/o timeout"), 3, []string{"DEGRADED", "firewall"}},
		"that peer is back":           {probes(5, "i/o timeout") + logged(6, "info", "peer became active", `,"peer-id":"b"`), 4, []string{nothing}},
		"another cluster":             {mismatch, 3, []string{"ANOTHER CLUSTER, c1", ends}},
		"another cluster that ended":  {mismatch + ready(300), 4, []string{"ANOTHER CLUSTER", isOver}},
		"secrets in a message": {
			"panic: at https://u:hunter2@h: key:\"/openshift.io/oauth/accesstokens/hunter2\" value:\"hunter2\"\n", 3, []string{"oauth/accesstokens/<7 bytes>", "!hunter2"},
		},
		"a password with a space": {logged(0, "warn", "failed to verify flags", `,"error":"\"hunter2\" is not a valid flag"`), 3, []string{"not a valid flag", "!hunter2"}},
		"the prefix of kubectl":   {"[pod/etcd-m1/etcd] flag provided but not defined: -x\n", 3, []string{"does not know a flag"}},
		"a program":               {"\x7fELF\x00\nbad flag syntax: %s\n", 4, []string{"no message of etcd"}},
		"two members in one file": {start(0) + as(9, "a") + start(1) + as(9, "b"), 2, []string{"several members"}},
		"a member that rejoins":   {start(0) + as(9, "a") + start(20) + as(29, "b"), 4, []string{"UNKNOWN"}},
		"no log of etcd":          {"one\ntwo\n", 4, []string{"no message of etcd in 2 lines", "on a node of the cluster, run: etcdkit health", "!UNKNOWN"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantOfLogs(t, tc.code, []string{"health", "--logs", filepath.Join(writeLogs(t, map[string]string{"a.log": tc.log}), "a.log")}, tc.texts...)
		})
	}
}

func TestALogIsReadByItsKindOfEnding(t *testing.T) {
	t.Parallel()
	behind := func(prefix, log string) string {
		return prefix + strings.ReplaceAll(strings.TrimSuffix(log, "\n"), "\n", "\n"+prefix) + "\n"
	}
	journal := func(program, log string) string { return behind("Mar 01 12:00:00 n "+program+"[7]: ", log) }
	unit := func(text string) string { return journal("systemd", "etcd.service: "+text) }
	old := func(log string) string { return behind("2026-03-01 12:00:00.000100 ", log) }
	k3s := func(level, text string) string {
		return journal("k3s", fmt.Sprintf(`time="2026-03-01T12:00:00Z" level=%s msg=%q`, level, text))
	}
	crash := func(first, function string) string {
		return first + "\n\ngoroutine 1 [running]:\nruntime.throw(0x1)\n\t/go/panic.go:1 +0x1\n" + function + "(0x1)\n\ngoroutine 2 [running]:\ngo.etcd.io/bbolt.Open(0x1)\n"
	}
	unopened := func(failure string) string {
		return logged(1, "panic", "failed to open database", `,"error":"`+failure+`"`) + crash("panic: failed to open database", "go.etcd.io/etcd/server/v3/storage/backend.newBackend")
	}
	warned := func(second int, text, fields string) string { return logged(second, "warn", text, fields) }
	const bolt, isDamaged, killed = "go.etcd.io/bbolt.(*Tx).page", "probably damaged", "Main process exited, code=killed, status=9/KILL"
	const exited, quiet, isOver = "Main process exited, code=exited, status=1/FAILURE", "no problem lasts", "is over before"
	var (
		start     = logged(0, "info", "starting an etcd server", `,"name":"m1"`)
		temporary = logged(0, "info", "starting an etcd server", `,"data-dir":"/k3s/server/db/etcd-tmp"`)
		ready     = logged(0, "info", "ready to serve client requests", "")
		later     = logged(300, "info", "compact tree index", "")
		fault     = crash("fatal error: fault", bolt)
		expired   = warned(1, "rejected connection on client endpoint", `,"error":"x509: certificate has expired or is not yet valid"`)
		alarm     = warned(1, "alarm raised", `,"alarm":"NOSPACE"`)
		locked    = logged(10, "info", "db file is flocked by another process, or taking too long", "")
		once      = warned(1, "something is odd", `,"error":"at 10.0.0.1","request":"hunter2"`)
		odd       = strings.Repeat(once, 3)
		syncs     = warned(10, "slow fdatasync", `,"took":"6s"`) + warned(20, "slow fdatasync", `,"took":"6s"`)
	)
	for name, tc := range map[string]struct {
		log   string
		code  int
		texts []string
	}{
		"a crash in bbolt":        {start + fault, 3, []string{isDamaged, "next: check the data directory"}},
		"a crash in the WAL":      {crash("panic: runtime error: makeslice", "github.com/coreos/etcd/wal.(*decoder).decode"), 3, []string{isDamaged}},
		"a crash elsewhere":       {crash("panic: x", "go.etcd.io/etcd/server/v3/lease.New"), 3, []string{"panic: x", "!damaged"}},
		"no memory in bbolt":      {crash("fatal error: runtime: out of memory", bolt), 3, []string{"run out of memory", "!damaged"}},
		"a race in bbolt":         {crash("fatal error: concurrent map writes", bolt), 3, []string{"!damaged"}},
		"a signal in bbolt":       {start + crash("SIGQUIT: quit", bolt), 4, []string{"!damaged"}},
		"an unreadable database":  {unopened("checksum error"), 3, []string{isDamaged}},
		"an error of the system":  {unopened("invalid argument"), 3, []string{"invalid argument", "!damaged"}},
		"a failing disk":          {unopened("read /d/db: input/output error"), 3, []string{"dmesg", "!damaged"}},
		"a locked WAL":            {old("C | etcdserver: open wal error: fileutil: file already locked"), 3, []string{"has locked", "!damaged"}},
		"behind talosctl":         {behind("10.0.0.2: ", start+fault), 3, []string{isDamaged}},
		"behind stern":            {behind("etcd-m1 etcd ", start+fault), 3, []string{isDamaged}},
		"behind docker in a unit": {journal("docker", start+"x\n"+fault), 3, []string{isDamaged}},
		"inside k0s":              {journal("k0s", `time="2026-03-01 12:00:00" level=info msg="panic: freepages: x" component=etcd stream=stderr`), 3, []string{"is damaged"}},
		"a flag behind compose":   {"etcd-1  | flag provided but not defined: -x\n", 3, []string{"does not know a flag", "Read 1 line"}},
		"another service":         {behind("etcd-1  | ", ready) + behind("api-1   | ", fault), 4, []string{quiet}},
		"the bbolt of containerd": {journal("etcd", ready) + journal("containerd", fault), 4, []string{quiet}},

		"a fatal line of k3s":    {k3s("fatal", "Failed to reconcile with temporary etcd: walpb: crc mismatch"), 3, []string{"is damaged"}},
		"another one of k3s":     {journal("k3s", ready) + k3s("fatal", "flannel: permission denied"), 3, []string{"has ended with: flannel", "!etcd's user"}},
		"a shutdown of k3s":      {k3s("error", `Shutdown request received: "bad K10ab::server:hunter2"`), 3, []string{"has ended with: bad K10", "!hunter2"}},
		"k3s, from a web page":   {strings.ReplaceAll(k3s("fatal", "a wrong token"), " ", "\u00a0"), 3, []string{"has ended with: a wrong token"}},
		"a stop of k3s":          {journal("k3s", ready) + k3s("fatal", "context canceled"), 4, []string{quiet}},
		"k3s runs again":         {k3s("fatal", "a wrong token") + k3s("info", "k3s is up and running"), 4, []string{isOver}},
		"the temporary etcd":     {journal("k3s", temporary+unopened("checksum error")), 3, []string{isDamaged}},
		"a crash of etcd in k3s": {k3s("info", "Starting") + journal("k3s", fault), 3, []string{isDamaged}},
		"a crash of k3s itself":  {journal("k3s", ready) + k3s("info", "x") + journal("k3s", crash("panic: x", "k8s.io/kubelet.Run")), 4, []string{quiet}},
		"a new address of k3s":   {k3s("info", "Failed to test etcd connection: this server is not a member of the etcd cluster"), 3, []string{"another address"}},

		"text: a fatal line":    {old("C | etcdmain: mkdir /d: permission denied"), 3, []string{"cannot open a file", "!UTC"}},
		"text: it is repaired":  {old("C | etcdmain: permission denied\nI | etcdmain: etcd Version: 3.4.1\nI | embed: ready to serve client requests"), 4, []string{isOver}},
		"text: a downgrade":     {old("C | membership: cluster cannot be downgraded"), 3, []string{"a newer etcd"}},
		"k3s: an alarm":         {`time="2026-01-31T18:00:00Z" level=warning msg="Errors present on etcd cluster: memberID:1 alarm:NOSPACE "`, 3, []string{"reached its quota"}},
		"text: another program": {old("C | rookcmd: permission denied"), 4, []string{"possible cause", "!has ended"}},
		"text: slow syncs": {
			strings.Repeat(old("W | wal: sync duration of 4.1s, expected less than 1s"), 5), 3, []string{"likely cause: disk", "5 slow syncs", "!slowlog", "!UTC"},
		},
		"text: a removed member":  {old("E | etcdserver: the member has been permanently removed from the cluster\nI | rafthttp: stopped peer b"), 3, []string{"was removed"}},
		"text: another cluster":   {old("E | rafthttp: request cluster ID mismatch (got c1 want c2)"), 3, []string{"ANOTHER CLUSTER, c1"}},
		"text: a password":        {strings.Repeat(old(`W | etcdserver: request "header:<ID:1 > authenticate:<simple_token:hunter2`), 3), 4, []string{"slow", "!hunter2"}},
		"text: a variable":        {old("W | pkg/flags: unrecognized environment variable ETCD_CORRUPT_CHECK=true"), 4, []string{quiet}},
		"journal: the last line":  {journal("etcd", "listen tcp :2380: bind: address already in use"), 3, []string{"etcd's port"}},
		"journal: etcd goes on":   {journal("etcd", "cannot monitor (no such file or directory)\nlistening for peers"), 4, []string{quiet}},
		"journal: unknown ending": {journal("etcd", "something is odd") + unit(exited), 3, []string{"status=1/FAILURE, after: something is odd"}},
		"journal: a handshake":    {journal("etcd", "could not get cluster response: remote error: tls: bad certificate"), 4, []string{"!has ended"}},
		"text: a wrong list":      {old("I | etcdmain: --initial-cluster must include a=http://a:2380"), 3, []string{"does not fit"}},
		"text: a slow disk":       {old("W | wal: sync duration of 3s\nW | etcdserver: failed to send out heartbeat on time\nW | etcdserver: server is likely overloaded"), 4, []string{"etcd is slow; likely cause: disk", "3 s"}},
		"a start that has failed": {warned(1, "failed to start etcd", `,"error":"no space left on device"`), 3, []string{"the disk is full"}},
		"text: no quorum": {
			"raft2026/03/01 12:00:00 INFO: a is starting a new election at term 2\n" + old("W | rafthttp: health check for peer b could not connect: connection refused"),
			3,
			[]string{"no quorum", "no etcd listens"},
		},

		"a panic of a client": {"panic: etcdserver: mvcc: database space exceeded\n\ngoroutine 1 [running]:\nmain.main()\n", 3, []string{"alarm recover", "!etcd has ended"}},
		"a failed decryption": {
			`E0301 12:00:00.000000 1 cacher.go:478] cacher (secrets): unexpected ListAndWatch error: unable to transform key "/registry/secrets/a/b": no matching prefix found` + "\n",
			3,
			[]string{"cannot decrypt", "secrets scan"},
		},
		"a kill":                   {ready + unit(killed), 3, []string{"killed from outside"}},
		"a kill for memory":        {ready + unit(killed) + unit("Failed with result 'oom-kill'."), 3, []string{"run out of memory"}},
		"a kill of another unit":   {ready + journal("systemd", "etcd-backup.service: "+killed), 4, []string{quiet}},
		"a kill after a stop":      {logged(9, "info", "received signal; shutting down", "") + unit(killed), 4, []string{"a signal", "!" + quiet}},
		"an expired certificate":   {ready + expired, 3, []string{"a certificate has expired", "DEGRADED"}},
		"a renewed certificate":    {ready + expired + later, 4, []string{isOver, quiet}},
		"an alarm":                 {ready + alarm + later, 3, []string{"quota"}},
		"a disarmed alarm":         {alarm + warned(2, "alarm disarmed", `,"alarm":"NOSPACE"`), 4, []string{isOver}},
		"a locked database":        {start + locked, 3, []string{"has locked"}},
		"a database that is large": {start + locked + logged(20, "info", "opened backend db", ""), 4, []string{quiet, "!locked"}},
		"a warning to the end":     {ready + odd, 4, []string{"warned 3 times: something is odd: at 10.0.0.1", "!hunter2", "!" + quiet}},
		"a single warning":         {ready + once, 4, []string{"something is odd: at 10.0.0.1", "!hunter2", "!" + quiet}},
		"the commonest warning":    {ready + warned(1, "rare", "") + once + once, 4, []string{"something is odd", "!rare"}},
		"one failed probe":         {warned(1, "prober detected unhealthy status", `,"remote-peer-id":"b","error":"i/o timeout"`), 4, []string{"i/o timeout"}},
		"a warning beside a cause": {ready + once + syncs, 3, []string{"likely cause: disk", "!odd"}},
		"a slow disk":              {ready + syncs, 3, []string{"DEGRADED", "likely cause: disk", "2 slow syncs", "etcdkit disk check", "!harmless"}},
		"one slow sync":            {ready + warned(1, "slow fdatasync", `,"took":"1.1s"`), 4, []string{"likely cause: disk"}},
		"a disk that was slow":     {ready + syncs + later, 4, []string{quiet}},
		"a join of k3s": {
			k3s("fatal", "ETCD join failed: etcdserver: too many learner members in cluster"), 3, []string{"wait until that server has joined", "!--max-learners"},
		},
		"a warning that has ended": {ready + odd + later, 4, []string{quiet, "!odd"}},
		"a warning of the start":   {start + odd + ready, 4, []string{quiet, "!odd"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantOfLogs(t, tc.code, []string{"health", "--logs", filepath.Join(writeLogs(t, map[string]string{"a.log": tc.log}), "a.log")}, tc.texts...)
		})
	}
}

func TestKnownMessagesAreFoundInAnyText(t *testing.T) {
	t.Parallel()
	const (
		klog    = "W0302 08:00:01.000000       1 logging.go:55] "
		quota   = `{"level":"warn","ts":"2026-03-02T08:00:01.000Z","logger":"etcd-client","msg":"retrying of unary invoker failed","error":"mvcc: database space exceeded"}`
		expired = klog + `grpc: failed to connect to {Addr: "127.0.0.1:2379"} as hunter2. Err: x509: certificate has expired or is not yet valid`
		refused = klog + "dial tcp 127.0.0.1:2379: connect: connection refused\n"
	)
	ready := logged(0, "info", "ready to serve client requests", "")
	for name, tc := range map[string]struct {
		log   string
		code  int
		texts []string
	}{
		"a client":             {quota, 3, []string{"NOSPACE", "alarm recover", "UNHEALTHY"}},
		"the API server":       {expired, 3, []string{"a certificate has expired", "line 1 of", "!possible", "!hunter2"}},
		"kubeadm":              {"[etcd] Creating\nerror: listen tcp :6443: bind: address already in use", 4, []string{"possible cause: another program uses", "etcdkit health"}},
		"a port of etcd":       {"error: listen tcp :2380: bind: address already in use", 3, []string{"another program uses", "!possible"}},
		"a file of a client":   {"Error: open /pki/etcd/ca.crt: permission denied", 4, []string{"possible cause"}},
		"a common error":       {refused, 4, []string{"etcd is not running"}},
		"beside a cause":       {quota + "\n" + refused, 3, []string{"NOSPACE", "!not running"}},
		"long before the end":  {expired + strings.Repeat("\n"+klog+"fine", 60), 4, []string{"a certificate has expired", "does not show it"}},
		"among etcd's":         {ready + quota, 3, []string{"NOSPACE"}},
		"before etcd is ready": {refused + ready, 4, []string{"no problem lasts", "!next:"}},
		"a neighbor of etcd":   {ready + klog + "open /x: no such file or directory", 4, []string{"no problem lasts", "!next:"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantOfLogs(t, tc.code, []string{"health", "--logs", filepath.Join(writeLogs(t, map[string]string{"a.log": tc.log}), "a.log")}, tc.texts...)
		})
	}
	full := strings.TrimSpace(logged(1, "fatal", "failed to save Raft hard state and entries", `,"error":"no space left on device"`))
	for line, want := range map[string]string{quota: "NOSPACE", expired: "a certificate has expired", full: "the disk is full"} {
		for width := 20; width < len(line); width += 7 {
			for _, lineBreak := range []string{"\n", "\r\n>   "} {
				var wrapped string
				for part := range slices.Chunk([]byte(line), width) {
					wrapped += string(part) + lineBreak
				}
				_, out, _ := clitest.Kit(t, "health", "--logs", filepath.Join(writeLogs(t, map[string]string{"a.log": wrapped}), "a.log"))
				if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
					t.Errorf("%q is not found in\n%s\n%s", want, wrapped, out)
				}
			}
		}
	}
}

func TestAnArchiveOfSeveralLogsIsRefused(t *testing.T) {
	t.Parallel()
	line := logged(1, "warn", "slow fdatasync", `,"took":"2s"`)
	pack := func(names ...string) string {
		var packed bytes.Buffer
		w := tar.NewWriter(&packed)
		for _, name := range names {
			_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(len(line))}) // a buffer cannot fail
			_, _ = w.Write([]byte(line))
		}
		_ = w.Close()
		return packed.String()
	}
	var zipped bytes.Buffer
	w := zip.NewWriter(&zipped)
	_, _ = w.Create("m1.log")
	_ = w.Close()
	dir := writeLogs(t, map[string]string{"two.tar": pack("m1.log", "m2.log"), "one.tar": pack("._m1.log", "m1.log"), "a.zip": zipped.String()})
	for _, name := range []string{"two.tar", "a.zip"} {
		wantOfLogs(t, 4, []string{"health", "--logs", filepath.Join(dir, name)}, "unpack it")
		wantOfLogs(t, 4, []string{"slowlog", filepath.Join(dir, name)}, "unpack it")
	}
	wantOfLogs(t, 0, []string{"slowlog", filepath.Join(dir, "one.tar")}, "1 slow sync")
	wantOfLogs(t, 2, []string{"health", "--logs", dir, "--wait", "1m"}, "cannot be used with --wait")
}

// The logs are those of real servers, in the layout of a must-gather, with one run twice.
func TestABundleOfAClusterWithoutQuorum(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true, Flags: []string{"--log-level=info"}})
	m1, m2, m3 := servers.Members[0], servers.Members[1], servers.Members[2]
	well, second, third := m1.Log(), m2.Log(), m3.Log()
	m2.Kill()
	m3.Kill()
	etcdtest.Until(t, "elections without an answer", func(context.Context) bool {
		since := strings.TrimPrefix(m1.Log(), well)
		return strings.Count(since, "is starting a new election") >= 3 && strings.Contains(since, "connection refused")
	})
	lost := m1.Log()
	const pods = "namespaces/openshift-etcd/pods/"
	dir := writeLogs(t, map[string]string{
		pods + "etcd-a/etcd/etcd/logs/current.log":  lost,
		"nodes/a/copy.txt":                          lost,
		pods + "etcd-b/etcd/etcd/logs/previous.log": second,
		pods + "etcd-b/etcd/etcd/logs/current.log":  "flag provided but not defined: -x\nUsage:\n\n  etcd [flags]\n",
		pods + "etcd-c/etcd/etcd/logs/previous.log": "flag provided but not defined: -y\nUsage:\n\n  etcd [flags]\n",
		pods + "etcd-c/etcd/etcd/logs/current.log":  third,
		pods + "operator/logs/current.log":          `{"level":"fatal","ts":"2026-03-01T12:00:00Z","caller":"main.go:1","msg":"permission denied"}` + "\npanic: x\n",
	})
	code, out, _ := clitest.Kit(t, "health", "--logs", dir, "-o", "json")
	var report struct {
		Logs     []struct{ Name string }
		Problems []struct {
			Member, Code string
			Lasts        bool
		}
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err)
	}
	var lasting []string
	for _, p := range report.Problems {
		if p.Lasts {
			lasting = append(lasting, p.Member+" "+p.Code)
		}
	}
	slices.Sort(lasting)
	if got, want := strings.Join(lasting, ", "), m1.Name+" log-no-quorum, "+m2.Name+" log-failure"; code != 3 || got != want || len(report.Logs) != 3 {
		t.Errorf("exit code %d with %q, want 3 with %q, in three logs:\n%s", code, got, want, out)
	}
	wantOfLogs(t, 0, []string{"slowlog", dir}, "But the log of", "etcdkit health --logs", "!operator")
}
