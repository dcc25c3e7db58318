package job_test

import "testing"

func TestAnyJobRemovesAKilledDrill(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "cron", startEtcd(t))
	m.run(0, "cp old/etc/etcdkit/backup.key etc/etcdkit/; mkdir tmp own; etcdkit job set health\n"+
		`etcdkit job set verify; etcdkit job set own --kind verify -- --scratch "$R/own"`)
	for drill, directory := range map[string]string{
		"job run verify":                "var/cache/etcdkit/verify",
		"job run own":                   "own",
		"snapshot verify @main --drill": "tmp",
	} {
		// The drill is stopped while it has its database. One that ends before that is repeated.
		m.run(0, `export TMPDIR=$R/tmp
			has_database() { for file in `+directory+`/etcdkit-drill-*/*/member/snap/db; do test -e $file; done; }
			until has_database; do
				kill -CONT $pid 2>/dev/null || { etcdkit `+drill+` >/dev/null 2>&1 & pid=$!; }
				until has_database || ! kill -0 $pid 2>/dev/null; do sleep 0.01; done
				kill -STOP $pid 2>/dev/null || :
			done
			etcdkit job run health; has_database
			kill -9 $pid; wait $pid || :; has_database
			etcdkit job run health; test -z "$(ls `+directory+`)"`)
	}
}
