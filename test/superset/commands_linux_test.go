package superset

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/gendb"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

const dataDB = "data/member/snap/db"

// commands run a line with the program of a trial, and note its effect.
var commands = map[string]func(*trial){
	"get":        reads("get " + prefix + "000001"),
	"get-prefix": reads("get --prefix " + prefix),
	"get-stale":  reads("get --consistency=s --prefix " + prefix),
	"get-limit":  reads("get --limit=200 --order=DESCEND --prefix " + prefix),
	"get-stale-30-times": func(r *trial) { // each run may ask another member
		for range 30 {
			reads("get --consistency=s --prefix " + prefix)(r)
		}
	},
	"get-across-compaction": readsSlowly(func(r *trial) {
		time.Sleep(outage)
		_, err := r.admin.Compact(r.Context(), r.put("/other"), clientv3.WithCompactPhysical())
		r.must(err)
	}),
	"get-across-freeze": func(r *trial) {
		r.timeouts = nil
		readsSlowly(freeze)(r)
	},
	"watch": func(r *trial) {
		r.record.omitBodies()
		line := fmt.Sprintf("etcdctl watch --prefix %s --rev=%d", prefix, r.filledAt)
		r.runUntil(line, func(out string) bool { return strings.Contains(out, "PUT") })
		r.notef("an event")
	},

	"put":        writes("put "+prefix+"new v", ""),
	"del":        writes("del "+prefix+"000001", ""),
	"del-prefix": writes("del --prefix "+prefix+"00001", ""),
	"txn":        writes("txn", "\nput "+prefix+"new v\ndel "+prefix+"000001\n\n\n"),
	"lock": func(r *trial) {
		r.record.omitBodies()
		r.notef("held: %t", strings.HasSuffix(r.run("etcdctl lock "+prefix+"lock -- /bin/echo held"), "held\n"))
	},
	"lease": func(r *trial) {
		lease, err := r.admin.Grant(r.Context(), 600)
		r.must(err)
		r.record.omitBodies()
		r.run("etcdctl lease grant 600")
		r.run(fmt.Sprintf("etcdctl lease revoke %x", lease.ID))
		left, err := r.admin.TimeToLive(r.Context(), lease.ID)
		r.must(err)
		r.notef("revoked: %t", left.TTL < 0)
	},
	"mirror":            mirrors(0),
	"mirror-12-seconds": mirrors(12 * time.Second),

	"member-list": reads("member list"),
	"alarm-list":  succeeds("etcdctl alarm list"),
	"health":      succeeds("etcdctl endpoint health"),
	"status":      succeeds("etcdctl endpoint status"),
	"defrag":      succeeds("etcdctl defrag"),
	"compaction": func(r *trial) {
		r.record.omitBodies()
		r.run(fmt.Sprint("etcdctl compaction ", r.filledAt))
		_, err := r.admin.Get(r.Context(), prefix, clientv3.WithRev(r.filledAt-1))
		r.notef("an older revision: %v", err)
	},
	"add-learner":    addsMember(true),
	"add-voter":      addsMember(false),
	"remove-learner": removesMember(true),
	"remove-voter":   removesMember(false),

	"save":                   save,
	"save-over-fifo":         saveAfter(func(file string) error { return syscall.Mkfifo(file, 0o600) }),
	"save-over-symlink":      saveAfter(func(file string) error { return os.Symlink("other.db", file) }),
	"save-over-unknown-file": saveAfter(func(file string) error { return os.WriteFile(file, []byte("notes\n"), 0o600) }),
	"save-beside-json":       saveAfter(writeJSON),
	"snapshot-status": func(r *trial) {
		r.writeSample()
		r.notef("keys: %t", strings.Contains(r.run("etcdutl snapshot status -w json "+r.file), `"totalKey":100`))
	},
	"restore":             func(r *trial) { r.writeSample(); restore(r) },
	"restore-beside-json": func(r *trial) { r.writeSample(); r.must(writeJSON(r.path(r.file))); restore(r) },
	"defrag-dir":          changesDataDir("defrag"),
	"migrate":             changesDataDir("migrate --target-version=3.6"),
	"defrag-dir-with-less-room-than-its-size": defragInLittleRoom,
}

func succeeds(line string) func(*trial) {
	return func(r *trial) { r.run(line); r.notef("success") }
}

func reads(line string) func(*trial) {
	return func(r *trial) { r.noteOutput(r.run("etcdctl " + line)) }
}

func (r *trial) noteOutput(out string) {
	if out != "" {
		r.notef("%d lines, SHA-256 %x", strings.Count(out, "\n"), sha256.Sum256([]byte(out)))
	}
}

func writes(line, stdin string) func(*trial) {
	return func(r *trial) {
		r.runWith("etcdctl "+line, stdin)
		if after := r.keys(r.admin); after != r.before {
			r.notef("%s", after)
		}
	}
}

// readsSlowly is a script that reads the first line of a large range, and the others after something has happened.
func readsSlowly(meanwhile func(*trial)) func(*trial) {
	return func(r *trial) {
		etcdtest.Fill(r, r.admin, prefix, 4000, 4000)
		cmd := r.command(r.program, "etcdctl get --prefix "+prefix)
		pipe, err := cmd.StdoutPipe()
		r.must(err)
		r.must(cmd.Start())
		stdout := bufio.NewReader(pipe)
		_, _ = stdout.Peek(1) // the exit code shows a failure
		meanwhile(r)
		out, err := io.ReadAll(stdout)
		r.must(err)
		r.ended(cmd, cmd.Wait())
		r.noteOutput(string(out))
	}
}

// mirrors copies the keys, and follows a writer for some time.
func mirrors(beside time.Duration) func(*trial) {
	return func(r *trial) {
		to := oneMember(r.T)
		line := "etcdctl make-mirror --prefix=" + prefix + " --dest-prefix=" + prefix + " " + to.endpoints
		if r.destination != nil {
			line += " " + r.destination(to)
		}
		end := time.Now().Add(beside)
		r.runUntil(line, func(string) bool {
			if time.Now().Before(end) {
				r.put(prefix + "new")
				return false
			}
			return r.keys(to.admin) == r.keys(r.admin)
		})
		r.notef("%s", r.keys(to.admin))
	}
}

func addsMember(isLearner bool) func(*trial) {
	return func(r *trial) {
		r.record.omitBodies()
		r.awaitMemberChanges()
		r.run(fmt.Sprintf("etcdctl member add new --learner=%t --peer-urls=http://%s", isLearner, porttest.Reserve(r.owner)))
		if added := r.removeUnstarted(); added != "" {
			r.notef("%s", added)
		}
	}
}

func removesMember(isLearner bool) func(*trial) {
	return func(r *trial) {
		r.record.omitBodies()
		r.run(fmt.Sprintf("etcdctl member remove %x", r.addUnstarted(isLearner)))
		if r.removeUnstarted() == "" {
			r.notef("removed")
		}
	}
}

func save(r *trial) {
	r.run("etcdctl snapshot save " + r.file)
	r.noteDatabase(r.file)
}

func saveAfter(create func(file string) error) func(*trial) {
	return func(r *trial) { r.must(create(r.path(r.file))); save(r) }
}

func writeJSON(file string) error { return os.WriteFile(file+".json", []byte(`{"hash":1}`), 0o600) }

func restore(r *trial) {
	r.run("etcdutl snapshot restore --data-dir=data " + r.file)
	r.noteDatabase(dataDB)
}

func changesDataDir(line string) func(*trial) {
	return func(r *trial) {
		r.writeSample()
		r.prepare("etcdutl snapshot restore --data-dir=data " + r.file)
		if r.user != nil {
			r.must(os.Chown(r.path(dataDB), -1, 0)) // as after "chown -R etcd DIR"
		}
		r.run("etcdutl " + line + " --data-dir=data")
		r.noteDatabase(dataDB)
	}
}

func defragInLittleRoom(r *trial) {
	const size = 40 << 20
	r.writeSample()
	r.prepare("etcdutl snapshot restore --data-dir=data " + r.file)
	db, err := bolt.Open(r.path(dataDB), 0o600, nil)
	r.must(err)
	bucket := []byte("key")
	r.must(db.Update(func(tx *bolt.Tx) error { return tx.Bucket(bucket).Put(bucket, make([]byte, size)) }))
	r.must(db.Update(func(tx *bolt.Tx) error { return tx.Bucket(bucket).Delete(bucket) }))
	r.must(db.Close())
	r.disk.Leave(25 << 20)
	r.run("etcdutl defrag --data-dir=data")
	r.noteDatabase(dataDB)
	info, err := os.Stat(r.path(dataDB))
	r.must(err)
	r.notef("has shrunk: %t", info.Size() < size/2)
}

func (r *trial) writeSample() {
	r.must(gendb.Write(r.Context(), r.path(r.file), gendb.Options{Keys: 100, ValueBytes: 500}))
	r.must(os.Chmod(r.path(r.file), 0o644))
}

// noteDatabase notes the owner and the live keys of a file that the program has written.
func (r *trial) noteDatabase(name string) {
	if r.failure != "" {
		return
	}
	db, err := bolt.Open(r.path(name), 0, &bolt.Options{ReadOnly: true})
	r.must(err)
	defer db.Close()
	live := map[string]string{}
	r.must(db.View(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(revision, record []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(record, &kv)
			live[string(kv.Key)] = string(kv.Value)
			isDeletion, isBump := len(revision) > 17, len(record) == 0
			if isDeletion || isBump {
				delete(live, string(kv.Key))
			}
			return err
		})
	}))
	var stat syscall.Stat_t
	r.must(syscall.Lstat(r.path(name), &stat))
	r.notef("%s, owner %d", digest(live), stat.Uid)
}

func digest(keys map[string]string) string {
	return fmt.Sprintf("%d keys, SHA-256 %x", len(keys), sha256.Sum256(fmt.Appendf(nil, "%q", keys))) // fmt sorts a map
}
