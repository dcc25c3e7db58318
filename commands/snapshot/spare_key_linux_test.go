package snapshot_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestTheKeyBesideTheConfigurationDecrypts(t *testing.T) {
	t.Parallel()
	const key, drill = "etc/etcdkit/backup.key", "etcdkit snapshot verify @main/latest --drill"
	run := cronNode(t)
	save := "etcdkit snapshot save @main --endpoints " + etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	run(0, `umask 077; mkdir etc/etcdkit; etcdkit snapshot keygen right.key; etcdkit snapshot keygen other.key
		echo "repositories: {main: {url: $R/repo/, encryptTo: [$(grep -om1 'age1[a-z0-9]*' right.key)]}}" >etc/etcdkit/config.yaml; `+save)
	run(4, drill, "no secret key was given")

	for _, useless := range []string{"cp other.key", "echo garbled >", "mkfifo", "mkdir"} {
		run(0, useless+" "+key+"; "+save)
		run(4, "etcdkit snapshot verify @main/latest", "--level stored")
		run(0, "etcdkit snapshot restore @main/latest --dry-run")
		run(4, drill)
		run(0, "rm -r "+key)
	}

	run(0, "cp right.key "+key+"; "+drill+"; etcdkit snapshot verify @main --all --level decoded")
	run(0, "etcdkit snapshot restore @main/latest --dry-run -o json", key) // among the files that each node needs
	run(0, "etcdkit snapshot restore @main/latest --data-dir restored; test -d restored/member")
	run(4, drill+" --identity other.key", "another key")
}
